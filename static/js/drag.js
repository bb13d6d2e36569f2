// Dragging a guest ([data-on][data-vmid]) onto another node ([data-takes]) opens the migration dialog with that target.
// The tree and the Summary's map both use it.
let dragged = null;

function targetOf(event) {
  const node = dragged && event.target.closest?.("[data-takes]");
  return node && node.dataset.takes !== dragged.on ? node : null;
}

function highlight(node) {
  const marked = document.querySelector(".is-target");
  if (marked !== node) marked?.classList.remove("is-target");
  node?.classList.add("is-target");
}

document.addEventListener("dragstart", (event) => {
  const guest = event.target.closest?.("[data-on]");
  dragged = guest && { ...guest.dataset };
  // Firefox and Safari start no drag without data.
  if (guest && !event.dataTransfer.types.length) event.dataTransfer.setData("text/plain", dragged.vmid);
});
document.addEventListener("dragover", (event) => {
  highlight(targetOf(event));
  if (targetOf(event)) event.preventDefault();
});
document.addEventListener("drop", (event) => {
  const target = targetOf(event)?.dataset.takes;
  if (!target) return;
  event.preventDefault();
  const { vmid, on } = dragged;
  highlight((dragged = null));
  htmx.ajax("GET", `/machines/${vmid}/life/migrate`, { source: "#dialog-slot", values: { node: on, vmid, target } });
});
document.addEventListener("dragend", () => highlight((dragged = null)));
