// Draws the chart panel (templates/charts/_panel.html) with uPlot, which is fetched only for a page that has one.
// Dragging zooms, a double click resets, and all charts share one cursor. New samples extend the right edge.
const VENDOR = new URL("../vendor/", import.meta.url);
const MINUTES_MIN = 5; // with less history than this, the panel opens on the last five minutes
const RECENT_S = 300;
const SPAN_S_MIN = 20;
const GAP_S = 10; // samples further apart are not joined
const BEAT_MS = 1900;
const RELOAD_MS = 60000;

const language = document.documentElement.lang;
const formats = [0, 1, 2].map((digits) => new Intl.NumberFormat(language, { maximumFractionDigits: digits }));
const number = (value, digits) => formats[digits].format(value);
function bytes(value) {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(value, 1)) / 10));
  return `${number(value / 1024 ** power, power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB"][power]}`;
}
const BINARY = Array.from({ length: 60 }, (_, power) => 2 ** power);
// The axis reaches at least `low`, so that an idle system does not look busy, and at most `high`.
const UNITS = {
  share: { show: (value) => `${number(value * 100, 1)} %`, low: 0.1, high: 1 },
  percent: { show: (value) => `${number(value, 1)} %`, low: 1, high: 100 },
  number: { show: (value) => number(value, 2), low: 1 },
  bytes: { show: bytes, low: 1024, axis: { incrs: BINARY } },
  rate: { show: (value) => `${bytes(value)}/s`, low: 1024, axis: { incrs: BINARY } },
};

let view = null; // the panel on the page
let library = null;

// uPlot would stretch a single sample over years.
function timeRange({ data: [times] }, low, high) {
  const last = times.at(-1);
  return high === last || times.length === 1 ? [Math.min(low, last - SPAN_S_MIN), last] : [low, high];
}

class View {
  rows = [];
  plots = [];
  frame = "";
  loadedAt = 0;
  requests = 0;

  constructor(panel) {
    this.panel = panel;
    this.note = panel.querySelector("[data-charts-note]");
    this.resizing = new ResizeObserver(() => {
      for (const { plot, place } of this.plots) plot.setSize(sizeOf(place));
    });
    this.resizing.observe(panel);
  }

  // Without a timeframe, the hour is shown if there is enough of it.
  async load(frame) {
    const request = ++this.requests;
    this.loadedAt = Infinity;
    try {
      library ??= loadLibrary();
      let [rows] = await Promise.all([this.fetch(frame || "hour"), library]);
      if (!frame && rows.filter(hasData).length < MINUTES_MIN) {
        const recent = await this.fetch("recent").catch(() => null); // a node of release 0.2.0 refuses it
        if (recent) [frame, rows] = ["recent", recent];
      }
      if (request !== this.requests) return;
      frame ||= "hour";
      const isNew = this.frame !== frame;
      this.frame = frame;
      this.rows = frame === "recent" ? rows.filter(hasData) : rows;
      for (const button of this.panel.querySelectorAll("[data-frame]")) button.ariaPressed = button.dataset.frame === frame;
      this.draw(isNew);
    } catch {
      if (request === this.requests) this.say(this.panel.dataset[(await library) ? "failed" : "missing"]);
    } finally {
      if (request === this.requests) this.loadedAt = Date.now();
    }
  }

  async fetch(frame) {
    const response = await fetch(`${this.panel.dataset.charts}?timeframe=${frame}`, { signal: AbortSignal.timeout(30000) });
    if (!response.ok) throw new Error(response.statusText);
    return (await response.json()).data;
  }

  // After each pushed message. Samples of nodes arrive in the message; a guest's are fetched, with the user's permissions.
  update() {
    if (document.hidden) return;
    const isRecent = this.frame === "recent";
    const age = Date.now() - this.loadedAt;
    const isFetched = isRecent && this.panel.dataset.subject === "guest";
    if (age > (isFetched || !this.frame ? BEAT_MS : RELOAD_MS) && ["", "recent", "hour"].includes(this.frame)) return this.load(this.frame);
    const row = JSON.parse(document.getElementById("chart-sample")?.dataset.row || "null");
    const last = this.rows.at(-1);
    if (!row || !hasData(row) || row.time < (last?.time ?? 0) + 1) return;
    if (isRecent) this.rows = [...this.rows.filter(({ time }) => time > row.time - RECENT_S), row];
    else if (this.frame === "hour") this.rows.splice(-1, 1, row);
    else return;
    this.draw(false);
  }

  draw(resetZoom) {
    const first = this.rows.findIndex(hasData);
    this.say(first < 0 ? this.panel.dataset.empty : "");
    const rows = this.rows.slice(Math.max(0, first));
    this.shown = this.frame === "recent" ? withGaps(rows) : rows;
    const times = this.shown.map(({ time }) => time);
    if (!this.plots.length) this.plots = [...this.panel.querySelectorAll("[data-chart]")].map((place) => this.create(place));
    for (const { plot, keys } of this.plots) {
      const [{ min, max }, before] = [plot.scales.x, plot.data[0]];
      const isZoomed = !resetZoom && before.length > 1 && (min > before[0] || max < before.at(-1));
      plot.setData([times, ...keys.map(({ dataset }) => this.shown.map((row) => row[dataset.field] ?? null))], !isZoomed);
    }
    this.showValues(this.plots[0].plot.cursor.idx);
  }

  create(place) {
    const keys = [...place.parentElement.querySelectorAll("[data-field]")];
    const unit = UNITS[place.dataset.unit];
    const style = getComputedStyle(place);
    const axis = { stroke: style.color, ticks: { show: false }, font: `11px ${style.fontFamily}` };
    const options = {
      ...sizeOf(place),
      legend: { show: false },
      padding: [8, 16, 0, 0],
      cursor: { sync: { key: "panel" }, y: false, drag: { x: true, y: false } },
      hooks: { setCursor: [({ cursor }) => this.showValues(cursor.idx)] },
      scales: {
        x: { range: timeRange },
        y: { range: (_, _low, high) => [0, Math.min(Math.max(high * 1.08, unit.low), unit.high ?? Infinity)] },
      },
      axes: [
        { ...axis, size: 22, gap: 2, space: 72, grid: { show: false }, values: (_, ticks, _axis, _space, step) => ticks.map((tick) => tickLabel(tick, step)) },
        { ...axis, size: 68, space: 24, ...unit.axis, grid: { stroke: style.outlineColor, width: 1 }, values: (_, ticks) => ticks.map(unit.show) },
      ],
      series: [
        {},
        ...keys.map((key, index) => {
          const stroke = getComputedStyle(key).outlineColor;
          return { stroke, width: 1.5, fill: index ? undefined : style.caretColor, points: { show: false, size: 4, fill: stroke, filter: isolated } };
        }),
      ],
    };
    return { place, keys, unit, plot: new uPlot(options, [[], ...keys.map(() => [])], place) };
  }

  // The values under the cursor, otherwise the newest.
  showValues(index) {
    const pointed = this.shown[index];
    const row = pointed ?? this.shown.findLast(hasData) ?? {};
    write(this.panel.querySelector("[data-charts-time]"), pointed ? new Date(row.time * 1000).toLocaleString("sv") : "");
    for (const { keys, unit } of this.plots) {
      for (const key of keys) write(key.lastElementChild, key.dataset.field in row ? unit.show(row[key.dataset.field]) : "–");
    }
  }

  say(text) {
    this.note.hidden = !text;
    this.panel.classList.toggle("has-no-data", Boolean(text));
    write(this.note, text);
  }

  clear() {
    for (const { plot } of this.plots.splice(0)) plot.destroy();
  }

  close() {
    this.requests++;
    this.resizing.disconnect();
    this.clear();
  }
}

const hasData = (row) => Object.keys(row).length > 1;
const sizeOf = (place) => ({ width: place.clientWidth, height: place.clientHeight });
const write = (element, text) => {
  if (element.textContent !== text) element.textContent = text;
};
const withGaps = (rows) => rows.flatMap((row, index) => (row.time - rows[index - 1]?.time > GAP_S ? [{ time: row.time - 1 }, row] : row));

// A value without neighbours has no line, so it gets a dot.
function isolated({ data }, series) {
  const values = data[series];
  return values.flatMap((value, index) => (value !== null && values[index - 1] == null && values[index + 1] == null ? index : []));
}

function tickLabel(time, step) {
  const [date, clock] = new Date(time * 1000).toLocaleString("sv").split(" ");
  return step >= 86400 ? date.slice(5) : clock.slice(0, step < 60 ? 8 : 5);
}

// Resolves to whether uPlot could be loaded.
function loadLibrary() {
  const style = Object.assign(document.createElement("link"), { rel: "stylesheet", href: new URL("uplot.css", VENDOR) });
  const script = Object.assign(document.createElement("script"), { src: new URL("uplot.js", VENDOR) });
  document.head.append(style, script);
  const loaded = (element) => new Promise((done) => Object.assign(element, { onload: () => done(true), onerror: () => done(false) }));
  return Promise.all([style, script].map(loaded)).then((results) => results.every(Boolean));
}

export function attach() {
  const panel = document.querySelector("[data-charts]");
  if (panel === (view?.panel ?? null)) return;
  view?.close();
  view = panel && new View(panel);
  view?.load("");
}

// A canvas keeps the colours it was drawn with.
function repaint() {
  if (!view?.plots.length) return;
  view.clear();
  view.draw(true);
}

document.addEventListener("htmx:wsAfterMessage", () => view?.update());
document.addEventListener("click", ({ target }) => {
  const button = target.closest("[data-frame]");
  if (button) view?.load(button.dataset.frame);
});
new MutationObserver(repaint).observe(document.documentElement, { attributeFilter: ["data-theme"] });
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", repaint);
