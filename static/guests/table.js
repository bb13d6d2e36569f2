// <guest-table>: the table of guests with its toolbar and bulk bar. All guests are in memory, and only the rows near the
// viewport are on the page. Search, filters, order and columns live in the URL. See docs/decisions/web-ui.md.
import { FILTERS, byName, grouped, matcher, orderOf, sorted } from "./query.js";
import { createRow, fillRow, fillUsage, setAttribute, setText } from "./row.js";
import { watchGuests } from "./store.js";

const OVERSCAN = 6; // rows above and below the viewport
const NEW_ROWS_MAX = 3; // in one frame of a search: a whole screen of new rows would delay the next key
const FIRST_ROWS_MAX = 12; // in one frame after the page has loaded
const NAME_REM = 8; // the least width of the name
// These columns grow with their longest text: the text, the space around it and the greatest width, in rem.
const GROWING = { name: [(guest) => guest.name, 2.5, 13], node: [(guest) => guest.node, 1, 8], ip: [(guest) => guest.addresses?.[0], 1, 8.5] };
const CONTROLS_REM = 4.5; // the checkbox and the menu button
const PHONE_COLUMNS = ["id", "status", "node", "ip"];
const DESCENDING_FIRST = ["cpu", "memory", "uptime", "cpus", "maxmem", "maxdisk"];
const URL_DELAY_MS = 200; // browsers limit how often the URL may change
const CLOCK_MS = 30000; // uptimes and ages of backups
const phone = matchMedia("(max-width: 700px)");

const ruler = document.createElement("canvas").getContext("2d");
const keyOf = (item) => item.vmid ?? `group ${item.group}`;

// "100.105-180": reverse proxies limit the length of a dialog's URL.
function asRanges(ids) {
  const ranges = [];
  for (const id of ids.sort((one, other) => one - other)) {
    if (ranges.at(-1)?.at(-1) === id - 1) ranges.at(-1)[1] = id;
    else ranges.push([id]);
  }
  return ranges.map((range) => range.join("-")).join(".");
}

function measure(text, element, weight = 500) {
  const { fontSize, fontFamily } = getComputedStyle(element);
  ruler.font = `${weight} ${fontSize} ${fontFamily}`;
  return ruler.measureText(text).width;
}

class GuestTable extends HTMLElement {
  #query;
  #labels;
  #guests = []; // in the chosen order
  #matching = [];
  #items = []; // the matching guests, and the headings of their groups
  #rows = new Map(); // key of an item -> its row on the page
  #selected = new Set();
  #lastSelected = null; // where a range begins
  #columns = [];
  #laidOutFor; // the longest texts that the columns were sized for
  #filled = new WeakMap(); // row -> the guest and the selection that it displays
  #listening;
  #urlTimer;
  #newRowsMax = FIRST_ROWS_MAX;
  #nextFrame;
  #frameTimer;

  #one = (selector) => this.querySelector(selector);
  #all = (selector) => [...this.querySelectorAll(selector)];

  connectedCallback() {
    this.#labels = JSON.parse(this.dataset.labels);
    this.#query = new URLSearchParams(location.search);
    if (this.#one("[name=q]").value) this.#query.set("q", this.#one("[name=q]").value); // typed before this script ran
    if (this.dataset.node) this.#query.delete("node");
    this.#listening = new AbortController();
    const { signal } = this.#listening;
    this.addEventListener("input", ({ target }) => this.#onInput(target), { signal });
    this.addEventListener("click", (event) => this.#onClick(event), { signal });
    this.addEventListener("keydown", (event) => this.#onKey(event), { signal });
    document.addEventListener("scroll", ({ target }) => target.contains(this) && this.#draw(false), { signal, capture: true });
    addEventListener("resize", () => this.#layOut(), { signal });
    const observer = new ResizeObserver(() => this.#layOut());
    observer.observe(this.#one(".guest-toolbar"));
    const clock = setInterval(() => this.#redraw(), CLOCK_MS);
    const unwatch = watchGuests((guests, changed) => this.#onGuests(guests, changed));
    signal.addEventListener("abort", () => {
      observer.disconnect();
      clearInterval(clock);
      clearTimeout(this.#urlTimer);
      this.#cancelNextFrame();
      unwatch();
    });
    this.#showQuery();
  }

  disconnectedCallback() {
    this.#listening.abort();
  }

  // --- data ---

  #onGuests(guests, changed) {
    // An order by usage would move rows away from under the pointer every two seconds.
    const reorders = ["cpu", "memory"].includes(orderOf(this.#query).key) && !this.#isInUse();
    if (!changed && !reorders) {
      for (const [vmid, row] of this.#rows) if (guests.has(vmid)) fillUsage(row, guests.get(vmid), this.#labels);
      return;
    }
    const { node } = this.dataset;
    // Starting from the previous order makes sorting nearly linear.
    const listed = [...new Set([...this.#guests.map(keyOf), ...guests.keys()])].map((vmid) => guests.get(vmid));
    this.#guests = sorted(listed.filter((guest) => guest && (!node || guest.node === node)), this.#query);
    if (changed) this.#offerFilters();
    // A guest that stops matching stays in the list while the user is working with it.
    const active = Number(this.#activeRow()?.dataset.guest);
    this.#filter((guest) => this.#selected.has(guest.vmid) || guest.vmid === active);
    if (changed && !this.#isInUse() && this.#laidOutFor !== this.#longestTexts()) this.#layOut();
  }

  #isInUse() {
    const body = this.#one("tbody");
    return (matchMedia("(hover)").matches && body.matches(":hover")) || body.querySelector(":focus-visible, [aria-expanded=true]");
  }

  #activeRow() {
    return this.#one("tbody [aria-expanded=true], tbody :focus")?.closest("tr");
  }

  // Bulk actions apply only to guests that are in the list.
  #filter(keeps = () => false) {
    const matches = matcher(this.#query);
    this.#matching = this.#guests.filter((guest) => matches(guest) || keeps(guest));
    this.#selected = new Set(this.#matching.map(keyOf).filter((vmid) => this.#selected.has(vmid)));
    this.#items = grouped(this.#matching, this.#query, this.#labels);
    const [shown, total] = [this.#matching.length, this.#guests.length];
    setText(this.#one("[data-total]"), total);
    setText(this.#one("[data-count]"), shown === total ? "" : this.#labels.count.replace("{shown}", shown).replace("{total}", total));
    this.#one("[data-scroll]").hidden = !shown;
    this.#one("[data-no-guests]").hidden = total > 0;
    this.#one("[data-no-match]").hidden = shown > 0 || !total;
    this.#one("table").ariaRowCount = this.#items.length + 1;
    this.#showSelection();
  }

  // --- the query ---

  #setQuery(values) {
    for (const [name, value] of Object.entries(values)) {
      if (value) this.#query.set(name, value);
      else this.#query.delete(name);
    }
    clearTimeout(this.#urlTimer);
    if ("q" in values) this.#newRowsMax = NEW_ROWS_MAX;
    if ("q" in values) this.#urlTimer = setTimeout(() => this.#saveQuery(), URL_DELAY_MS);
    else this.#saveQuery();
    this.#showQuery();
    if ("columns" in values) return this.#layOut();
    if ("sort" in values) this.#guests = sorted(this.#guests, this.#query);
    this.#filter((guest) => ("sort" in values || "group" in values) && this.#selected.has(guest.vmid));
  }

  #saveQuery() {
    const url = new URL(location);
    url.search = String(this.#query).replaceAll("%2C", ",");
    history.replaceState(history.state, "", url);
  }

  #showQuery() {
    for (const control of this.#all("[data-query]")) {
      const value = this.#query.get(control.name) ?? "";
      if (control.value !== value) control.value = value;
    }
    const { key, descending } = orderOf(this.#query);
    for (const header of this.#all("thead [data-column]")) {
      setAttribute(header, "aria-sort", header.dataset.column === key && (descending ? "descending" : "ascending"));
    }
    const template = this.#one("[data-chips] template");
    const active = this.#all("[data-filter]").filter(({ name }) => this.#query.get(name));
    template.parentElement.replaceChildren(template, ...active.map((select) => this.#chip(template, select)));
  }

  #chip(template, select) {
    const chip = template.content.firstElementChild.cloneNode(true);
    const text = `${select.labels[0].textContent}: ${select.selectedOptions[0]?.text ?? this.#query.get(select.name)}`;
    chip.firstElementChild.textContent = text;
    chip.ariaLabel = this.#labels["remove-filter"].replace("{name}", () => text);
    chip.dataset.removeFilter = select.name;
    return chip;
  }

  #offerFilters() {
    for (const select of this.#all("[data-from-guests]")) {
      const current = this.#query.get(select.name) ?? "";
      const found = new Set([current]);
      const valuesOf = FILTERS[select.name];
      for (const guest of this.#guests) for (const value of valuesOf(guest)) found.add(value);
      const values = [...found].filter(Boolean).sort(byName);
      if (String(values) === String([...select.options].slice(1).map(({ value }) => value))) continue;
      select.replaceChildren(select.options[0], ...values.map((value) => new Option(value, value)));
      select.value = current;
    }
  }

  // --- columns ---

  // Without ?columns=, as many of the default columns as fit.
  #layOut() {
    this.#laidOutFor = this.#longestTexts();
    const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
    const nameWidth = Math.max(NAME_REM, this.#textWidth("name", rem));
    const room = this.#one(".guest-rows").clientWidth / rem - nameWidth - CONTROLS_REM;
    const headers = this.#all("thead [data-width]");
    const labelWidth = (header) => measure(header.textContent, header) / rem + 1;
    const widths = new Map(headers.map((header) => [header, Math.max(header.dataset.width, labelWidth(header), this.#textWidth(header.dataset.column, rem))]));
    const widthOf = (some) => some.reduce((sum, header) => sum + widths.get(header), 0);
    const wanted = phone.matches ? PHONE_COLUMNS : this.#query.get("columns")?.split(",");
    const shown = headers.filter(({ dataset }) => (wanted ? wanted.includes(dataset.column) : dataset.priority > 0));
    shown.sort((one, other) => one.dataset.priority - other.dataset.priority);
    while (!wanted && shown.length > 1 && widthOf(shown) > room) shown.pop();
    const spare = room - widthOf(shown);
    const stretch = 1 + Math.max(0, spare / 2 / (widthOf(shown) || 1)); // the name gets the other half
    this.#columns = headers.filter((header) => shown.includes(header)).map(({ dataset }) => dataset.column);
    for (const header of headers) header.style.width = `${widths.get(header) * stretch}rem`;
    const scrolls = spare < 0 && !phone.matches;
    this.#one("[data-scroll]").classList.toggle("table-scroll", scrolls);
    this.#one("table").style.minWidth = scrolls ? `${widthOf(shown) + nameWidth + CONTROLS_REM}rem` : "";
    for (const box of this.#all("[data-column-toggle]")) box.checked = this.#columns.includes(box.value);
    for (const row of [this.#one("thead tr"), this.#one("[data-row]").content.firstElementChild, ...this.#rows.values()]) {
      for (const cell of row.querySelectorAll("[data-column]:not([data-column=name])")) cell.hidden = !this.#columns.includes(cell.dataset.column);
    }
    this.#redraw();
  }

  #longest(textOf) {
    return this.#guests.map((guest) => textOf(guest) ?? "").reduce((one, other) => (other.length > one.length ? other : one), "");
  }

  #longestTexts() {
    return Object.values(GROWING).map(([textOf]) => this.#longest(textOf)).join();
  }

  #textWidth(column, rem) {
    if (!GROWING[column]) return 0;
    const [textOf, padding, most] = GROWING[column];
    const longest = this.#longest(textOf);
    return Math.min(most, measure(longest, this.#one("table"), column === "name" ? 550 : 400) / rem + padding);
  }

  // --- rows ---

  #redraw() {
    this.#filled = new WeakMap();
    this.#draw();
  }

  // Spacers stand in for the rows outside the viewport. With `refill` false, only new rows are filled.
  #draw(refill = true) {
    if (!this.#columns.length && !this.#query.has("columns")) return; // not laid out yet
    const body = this.#one("tbody");
    const height = body.querySelector("[data-guest]")?.getBoundingClientRect().height || 32;
    const count = this.#items.length;
    const start = Math.floor(-body.getBoundingClientRect().top / height) - OVERSCAN; // negative until the list is scrolled
    const visible = Math.max(OVERSCAN, Math.ceil(innerHeight / height) + 2 * OVERSCAN + Math.min(0, start));
    const first = Math.max(0, Math.min(start, count - visible));
    const indexes = this.#forThisFrame(Array.from({ length: Math.min(visible, count - first) }, (_, offset) => first + offset));
    // The row with the focus or an open menu stays on the page wherever it belongs.
    const active = this.#activeRow();
    const activeIndex = active ? this.#items.findIndex(({ vmid }) => vmid === Number(active.dataset.guest)) : -1;
    if (activeIndex >= 0 && activeIndex < first) indexes.unshift(activeIndex);
    if (activeIndex > indexes.at(-1)) indexes.push(activeIndex);
    const above = first - (indexes[0] < first);
    body.firstElementChild.style.height = `${above * height}px`;
    body.lastElementChild.style.height = `${(count - above - indexes.length) * height}px`;
    const before = this.#rows;
    this.#rows = new Map(indexes.map((index) => [keyOf(this.#items[index]), this.#row(index, before, refill)]));
    for (const [key, row] of before) if (!this.#rows.has(key)) row.remove();
    this.#arrange(body, active);
    for (const [key, row] of this.#rows) if (!before.has(key)) htmx.process(row);
    if (active && !active.isConnected) this.#one("[data-scroll]").focus({ preventScroll: true });
  }

  // The leading indexes that need at most #newRowsMax new rows. The others follow in the next frames.
  #forThisFrame(indexes) {
    const firstTooMany = indexes.filter((index) => !this.#rows.has(keyOf(this.#items[index])))[this.#newRowsMax];
    this.#cancelNextFrame();
    if (firstTooMany === undefined) {
      if (indexes.length) this.#newRowsMax = Infinity;
      return indexes;
    }
    // An animation frame's callback runs before this frame is painted, and its timer afterwards.
    this.#nextFrame = requestAnimationFrame(() => (this.#frameTimer = setTimeout(() => this.#draw(false))));
    return indexes.filter((index) => index < firstTooMany);
  }

  #cancelNextFrame() {
    cancelAnimationFrame(this.#nextFrame);
    clearTimeout(this.#frameTimer);
  }

  #row(index, known, refill) {
    const item = this.#items[index];
    let row = known.get(keyOf(item));
    if (row && !refill) return row;
    if (item.vmid) {
      row ??= createRow(this.#one("[data-row]").content.firstElementChild, item);
      const [filled, selected] = [this.#filled.get(row), this.#selected.has(item.vmid)];
      if (filled?.item === item && filled.selected === selected) fillUsage(row, item, this.#labels);
      else fillRow(row, item, this.#labels, selected);
      this.#filled.set(row, { item, selected });
    } else {
      row ??= this.#one("[data-group-row]").content.firstElementChild.cloneNode(true);
      row.firstElementChild.colSpan = this.#columns.length + 3;
      setText(row.querySelector("b"), item.group);
      setText(row.querySelector("span"), item.count);
    }
    setAttribute(row, "aria-rowindex", String(index + 2));
    return row;
  }

  // Moving an element takes the focus from it, so the other rows move around the active one.
  #arrange(body, active) {
    let previous = body.firstElementChild;
    for (const row of this.#rows.values()) {
      if (row !== active && previous.nextElementSibling !== row) previous.after(row);
      previous = row;
    }
  }

  // --- selection ---

  #select(vmid, checked, asRange) {
    const ids = this.#items.map((item) => item.vmid).filter(Boolean);
    const ends = [ids.indexOf(vmid), ids.indexOf(asRange && ids.includes(this.#lastSelected) ? this.#lastSelected : vmid)];
    for (const each of ids.slice(Math.min(...ends), Math.max(...ends) + 1)) this.#selected[checked ? "add" : "delete"](each);
    this.#lastSelected = vmid;
    this.#showSelection();
  }

  #selectAll(checked) {
    this.#selected = new Set(checked ? this.#matching.map(keyOf) : []);
    this.#showSelection();
  }

  #showSelection() {
    const selected = this.#matching.filter(({ vmid }) => this.#selected.has(vmid));
    const statuses = new Set(selected.filter(({ lock }) => !lock).map(({ status }) => status));
    const isAll = selected.length > 0 && selected.length === this.#matching.length;
    Object.assign(this.#one("[data-select-all]"), { checked: isAll, indeterminate: selected.length > 0 && !isAll });
    this.#one("[data-bulk-bar]").hidden = !selected.length;
    this.#one("[name=vmids]").value = asRanges(selected.map(keyOf));
    setText(this.#one("[data-selected-count]"), this.#labels.selected.replace("{count}", selected.length));
    for (const button of this.#all("[data-statuses]")) {
      // Disabling a button would take the focus from it.
      button.disabled = button !== document.activeElement && !button.dataset.statuses.split(" ").some((each) => statuses.has(each));
    }
    this.#draw();
  }

  // --- events ---

  #onInput(target) {
    if (target.matches("[data-query]")) this.#setQuery({ [target.name]: target.value });
    if (target.matches("[data-select-all]")) this.#selectAll(target.checked);
    if (target.matches("[data-column-toggle]")) {
      this.#setQuery({ columns: ["name", ...this.#all("[data-column-toggle]:checked").map(({ value }) => value)].join(",") });
    }
  }

  #onClick({ target, shiftKey }) {
    if (target.matches("tbody input")) return this.#select(Number(target.closest("tr").dataset.guest), target.checked, shiftKey);
    const data = target.closest("button")?.dataset ?? {};
    if (data.sort) {
      const { key, descending } = orderOf(this.#query);
      this.#setQuery({ sort: `${(key === data.sort ? !descending : DESCENDING_FIRST.includes(data.sort)) ? "-" : ""}${data.sort}` });
    } else if ("resetColumns" in data) this.#setQuery({ columns: "" });
    else if ("clearSelection" in data) {
      this.#selectAll(false);
      this.#one("[data-select-all]").focus({ preventScroll: true });
    } else if (data.removeFilter || "clearFilters" in data) {
      const names = data.removeFilter ? [data.removeFilter] : ["q", ...Object.keys(FILTERS)];
      this.#setQuery(Object.fromEntries(names.map((name) => [name, ""])));
      this.#one("#guest-filter-button").focus();
    }
  }

  // The arrow keys move to the same control in the next row.
  #onKey(event) {
    const cell = event.target.closest("[data-guest] > *");
    const step = { ArrowDown: "nextElementSibling", ArrowUp: "previousElementSibling" }[event.key];
    if (!cell || !step || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    this.#draw(false); // a repeating key can outrun scroll events
    let row = cell.parentElement[step];
    while (row && !row.dataset.guest) row = row[step];
    row?.cells[cell.cellIndex].firstElementChild.focus();
  }
}

customElements.define("guest-table", GuestTable);
