// Sorts tables by their {% sort_header %} columns. A cell sorts by its data-value, or else by its text.
// A table with data-sort-param keeps the order in that query parameter: ?sort=name, or ?sort=-name for descending.
let collator; // created on first use, which takes a while
const SORTABLE = "table[data-sortable]";
const orders = new WeakMap(); // table -> "key" or "-key"

function orderOf(table) {
  const { sortParam, sortable } = table.dataset;
  return orders.get(table) ?? (sortParam && new URLSearchParams(location.search).get(sortParam)) ?? sortable;
}

function sort(table, order) {
  const descending = order.startsWith("-");
  const header = table.querySelector(`[data-sort="${CSS.escape(order.replace(/^-/, ""))}"]`)?.closest("th");
  if (!header) return;
  collator ??= new Intl.Collator(document.documentElement.lang, { numeric: true, sensitivity: "base" });
  table.querySelector("[aria-sort]")?.removeAttribute("aria-sort");
  header.setAttribute("aria-sort", descending ? "descending" : "ascending");
  for (const body of table.tBodies) {
    const rows = [...body.rows].filter((row) => row.cells.length === header.parentElement.cells.length);
    const values = new Map(rows.map((row) => [row, valueOf(row.cells[header.cellIndex])]));
    const sorted = rows.toSorted((one, other) => compare(values.get(one), values.get(other), descending));
    if (sorted.some((row, index) => row !== rows[index])) body.append(...sorted);
  }
}

function valueOf(cell) {
  const text = (cell.dataset.value ?? cell.textContent).trim().replace(/^–$/, "");
  return text && Number.isFinite(Number(text)) ? Number(text) : text;
}

// Empty cells come last in both directions.
function compare(one, other, descending) {
  if (one === "" || other === "") return (one === "") - (other === "");
  const order = typeof one === "number" && typeof other === "number" ? one - other : collator.compare(one, other);
  return descending ? -order : order;
}

document.addEventListener("click", ({ target }) => {
  const button = target.closest(`${SORTABLE} [data-sort]`);
  if (!button) return;
  const table = button.closest("table");
  const order = `${button.closest("th").getAttribute("aria-sort") === "ascending" ? "-" : ""}${button.dataset.sort}`;
  orders.set(table, order);
  sort(table, order);
  if (!table.dataset.sortParam) return;
  const url = new URL(location);
  url.searchParams.set(table.dataset.sortParam, order);
  history.replaceState(history.state, "", url);
});

const tablesIn = (root) => (root.matches?.(SORTABLE) ? [root] : [...root.querySelectorAll(SORTABLE)]);

// An update is sorted before it is applied, so that rows on the page stay where they are.
document.addEventListener("quire:before-morph", ({ target, detail }) => {
  const shown = tablesIn(target);
  tablesIn(detail.update).forEach((table, index) => {
    const current = table.id ? shown.find(({ id }) => id === table.id) : shown[index];
    sort(table, orderOf(current ?? table) || table.dataset.sortable);
  });
});

function sortNew() {
  for (const table of tablesIn(document)) {
    if (!table.querySelector("[aria-sort]")) sort(table, orderOf(table) || table.dataset.sortable);
  }
}
document.addEventListener("htmx:afterSettle", sortNew);
sortNew();
