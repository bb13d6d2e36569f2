// Tables whose rows are walked by keys: one row is in the tab order, the arrow keys, Home and End move from there.
document.addEventListener("keydown", (event) => {
  const row = event.target.closest?.("[data-rows] tbody tr");
  if (!row || event.target !== row || event.altKey || event.ctrlKey || event.metaKey) return;
  const next = {
    ArrowDown: row.nextElementSibling,
    ArrowUp: row.previousElementSibling,
    Home: row.parentElement.firstElementChild,
    End: row.parentElement.lastElementChild,
  }[event.key];
  if (!next) return;
  event.preventDefault();
  for (const other of row.parentElement.querySelectorAll("[tabindex='0']")) other.tabIndex = -1;
  next.tabIndex = 0;
  next.focus();
});

// The search box above a long list hides the rows that lack one of its words, also after the list was updated.
function search() {
  const box = document.querySelector("[data-find]");
  if (!box) return;
  const words = box.value.toLowerCase().split(/\s+/).filter(Boolean);
  const rows = [...document.querySelectorAll("#shown tbody tr")];
  for (const row of rows) row.hidden = !words.every((word) => row.textContent.toLowerCase().includes(word));
  document.querySelector("[data-found]").textContent = words.length ? `${rows.filter((row) => !row.hidden).length} / ${rows.length}` : "";
}

document.addEventListener("input", (event) => event.target.matches?.("[data-find]") && search());
document.addEventListener("htmx:afterSwap", search);
search(); // for what was typed before this script ran
