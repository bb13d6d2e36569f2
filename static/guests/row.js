// Fills a row of the guest table (the template in machines/_rows.html). Only what differs is written to the page.
import { cpuShare, memoryShare } from "./query.js";
import { now } from "./store.js";

const { lang } = document.documentElement;
// Creating a format takes milliseconds, and many tables never use one.
const lazy = (create, value) => () => (value ??= create());
const relative = lazy(() => new Intl.RelativeTimeFormat(lang, { style: "short" }));
const decimal = lazy(() => new Intl.NumberFormat(lang, { maximumFractionDigits: 1 }));
const dateTime = lazy(() => new Intl.DateTimeFormat("sv", { dateStyle: "short", timeStyle: "short" }));
const UNITS = [[86400, "day", "d"], [3600, "hour", "h"], [60, "minute", "min"]];

// As resource_icon and bar in datacenter/templatetags/ draw them.
const MARKS = { running: "running", paused: "paused", suspended: "paused", hibernated: "paused", "io-error": "error", unknown: "unknown" };
const barLevel = (share) => (share >= 0.95 ? "bad" : share >= 0.85 ? "warning" : "good");
const STATUS_LEVELS = { running: "good", paused: "warning", suspended: "warning", "io-error": "bad" };
const HA_OFF = ["disabled", "ignored"];
const HA_ERROR = ["error", "fence", "recovery", "freeze"];
const BACKUP_ICONS = { proven: ["check", "good"], failed: ["offline", "bad"], "drill-failed": ["offline", "bad"] };

export function setText(element, text) {
  // Changing the text node costs less than replacing it, which makes the browser match :has() rules again.
  if (!element.firstChild) element.textContent = text;
  else if (element.firstChild.data !== String(text)) element.firstChild.data = text;
}

export function setAttribute(element, name, value) {
  if (element.getAttribute(name) === (value || null)) return;
  if (value) element.setAttribute(name, value);
  else element.removeAttribute(name);
}

function setTruncated(element, text, title = text) {
  setText(element, text ?? "");
  setAttribute(element, "title", title);
}

function setIcon(svg, name, level, label) {
  setAttribute(svg, "class", name ? `icon guest-level-${level}` : "guest-absent");
  setAttribute(svg, "aria-label", label);
  setAttribute(svg.firstElementChild, "href", name && `#i-${name}`);
}

function setMeter(cell, share, title) {
  const meter = cell.firstElementChild;
  setAttribute(meter, "class", share === undefined ? "guest-absent" : "meter");
  if (share === undefined) return;
  const percent = Math.round(share * 100);
  setAttribute(meter.firstElementChild, "class", `bar-gauge fill-${barLevel(share)}`);
  setAttribute(meter.firstElementChild.firstElementChild, "width", String(Math.min(percent, 100)));
  setText(meter.lastElementChild, `${percent} %`);
  setAttribute(meter, "title", title);
}

function elapsed(since) {
  const seconds = Math.max(0, now() - since);
  const [length, unit, symbol] = UNITS.find(([each]) => seconds >= each) ?? UNITS.at(-1);
  return { count: Math.floor(seconds / length), unit, symbol };
}

function uptime({ started_s }) {
  if (!started_s) return "";
  const { count, symbol } = elapsed(started_s);
  return `${count || "< 1"} ${symbol}`;
}

function size(bytes) {
  if (!bytes) return "";
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return `${decimal().format(bytes / 1024 ** power)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

function tagElement(name) {
  const tag = Object.assign(document.createElement("quire-tag"), { className: "badge", textContent: name });
  tag.setAttribute("name", name);
  return tag;
}

const CELLS = {
  name(cell, guest, labels) {
    const [icon, name] = cell.firstElementChild.children;
    const mark = guest.lock ? "busy" : MARKS[guest.status];
    setAttribute(icon, "class", `icon resource-icon is-${mark ?? "plain"}`);
    setAttribute(icon, "aria-label", labels[guest.type]);
    setAttribute(icon.firstElementChild, "href", `#i-${guest.template ? "template" : guest.type === "lxc" ? "container" : "vm"}`);
    setAttribute(icon.lastElementChild, "href", mark && `#m-${mark}`);
    setTruncated(name, guest.name);
  },
  id: (cell, guest) => setText(cell, guest.vmid),
  type: (cell, guest, labels) => setText(cell, labels[guest.type]),
  status(cell, guest, labels) {
    const [word, detail] = cell.children;
    setText(word, labels[guest.status]);
    setAttribute(word, "class", `guest-level-${STATUS_LEVELS[guest.status] ?? "plain"}`);
    setText(detail, guest.lock ?? (cell.parentElement.querySelector("[data-column=uptime]").hidden ? uptime(guest) : ""));
    setAttribute(cell, "title", guest.lock && `${labels.locked} (${guest.lock})`);
  },
  node: (cell, guest) => setTruncated(cell, guest.node),
  cpu: (cell, guest) => setMeter(cell, cpuShare(guest), `${guest.cpus} vCPU`),
  memory: (cell, guest) => setMeter(cell, memoryShare(guest), `${size(guest.mem) || 0} / ${size(guest.maxmem)}`),
  ip: (cell, { addresses = [] }) => setTruncated(cell, addresses[0], addresses.join("\n")),
  uptime: (cell, guest) => setText(cell, uptime(guest)),
  ha(cell, { ha }, labels) {
    const [icon, level, label] = HA_ERROR.includes(ha) ? ["warning", "bad", "ha-error"] : HA_OFF.includes(ha) ? ["paused", "plain", "ha-off"] : ["shield", "good", "ha"];
    setIcon(cell.firstElementChild, ha && icon, level, ha && labels[label]);
    setAttribute(cell, "title", ha && labels[label]);
  },
  backup(cell, { backup_s, backup_status }, labels) {
    const [text, icon] = cell.children;
    const label = labels[`backup-${backup_status}`];
    const { count, unit } = elapsed(backup_s ?? 0);
    setText(text, backup_s ? relative().format(-Math.max(count, 1), unit) : backup_status === "excused" ? label : labels.never);
    setAttribute(text, "class", !backup_s && `guest-level-${backup_status === "excused" ? "plain" : "warning"}`);
    setIcon(icon, ...(BACKUP_ICONS[backup_status] ?? ["", ""]), label);
    setAttribute(cell, "title", [backup_s && dateTime().format(backup_s * 1000), label].filter(Boolean).join(" · "));
  },
  tags(cell, { tags = [] }) {
    if (cell.title === tags.join(", ")) return;
    cell.title = tags.join(", ");
    cell.replaceChildren(...tags.map(tagElement));
  },
  pool: (cell, guest) => setTruncated(cell, guest.pool),
  cpus: (cell, guest) => setText(cell, guest.cpus ?? ""),
  maxmem: (cell, guest) => setText(cell, size(guest.maxmem)),
  maxdisk: (cell, guest) => setText(cell, size(guest.maxdisk)),
};

export function createRow(template, { vmid }) {
  const row = document.importNode(template, true);
  row.id = `guest-row-${vmid}`;
  row.dataset.guest = vmid;
  row.dataset.contextMenu = row.querySelector("button").dataset.menuUrl = `/menus/guests/${vmid}`;
  row.querySelector("a").setAttribute("href", `/machines/${vmid}`);
  return row;
}

export function fillUsage(row, guest, labels) {
  for (const cell of row.querySelectorAll(":is([data-column=cpu], [data-column=memory]):not([hidden])")) CELLS[cell.dataset.column](cell, guest, labels);
}

export function fillRow(row, guest, labels, selected) {
  const name = () => `${guest.name} (${guest.vmid})`;
  const checkbox = row.firstElementChild.firstElementChild;
  checkbox.checked = selected;
  setAttribute(checkbox, "aria-label", labels.select.replace("{name}", name));
  setAttribute(row.lastElementChild.firstElementChild, "aria-label", labels.actions.replace("{name}", name));
  for (const cell of row.cells) if (!cell.hidden) CELLS[cell.dataset.column]?.(cell, guest, labels);
}
