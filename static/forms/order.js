// A sortable list in a dialog: drag an item, use its buttons, or press Alt with the up or down arrow.
// The form submits the checked items in document order.

export function begin(dialog) {
  const list = dialog.querySelector("[data-order]");
  if (!list) return;
  let dragged = null;

  list.addEventListener("click", ({ target }) => {
    const button = target.closest("[data-move]");
    if (button) step(button.closest("li"), button.dataset.move === "up");
  });
  list.addEventListener("keydown", (event) => {
    if (!event.altKey || !["ArrowUp", "ArrowDown"].includes(event.key)) return;
    event.preventDefault();
    step(event.target.closest("li"), event.key === "ArrowUp");
  });
  list.addEventListener("dragstart", (event) => {
    dragged = event.target.closest("li");
    event.dataTransfer.effectAllowed = "move";
    event.dataTransfer.setData("text/x-order", ""); // Firefox starts no drag without data
  });
  list.addEventListener("dragover", (event) => {
    const over = event.target.closest("li");
    if (!dragged || !over) return;
    event.preventDefault();
    if (over === dragged) return;
    if (over.compareDocumentPosition(dragged) & Node.DOCUMENT_POSITION_FOLLOWING) over.before(dragged);
    else over.after(dragged);
  });
  list.addEventListener("drop", (event) => event.preventDefault());
  list.addEventListener("dragend", () => (dragged = null));
  list.dataset.order = "ready";

  // The neighbour moves, not the item, so that the focus stays where it is.
  function step(item, isUp) {
    const neighbour = isUp ? item.previousElementSibling : item.nextElementSibling;
    if (!neighbour) return;
    if (isUp) item.after(neighbour);
    else item.before(neighbour);
    const items = [...list.children];
    const position = `${items.indexOf(item) + 1}/${items.length}`;
    dialog.querySelector("[data-order-status]").textContent = `${item.querySelector("input").value}: ${position}`;
  }
}
