// Dialogs arrive as fragments in a slot: one with [data-open] is shown as soon as it is there, and gone once closed.
import { foundAgain, placeOf } from "./focus.js";
import { menuTrigger } from "./menu.js";

let opener = null;

document.addEventListener("click", (event) => {
  const button = event.target.closest("[data-dialog], [data-immediate]");
  if (button) opener = placeOf(menuTrigger(button) ?? button);
  if (event.target.closest("[data-close]")) event.target.closest("dialog")?.close();
});

document.addEventListener("htmx:afterSwap", (event) => {
  for (const dialog of event.target.querySelectorAll?.("dialog[data-open]") ?? []) open(dialog);
});

// A link with data-then-open leads to a page and opens a dialog of that page.
document.addEventListener("htmx:afterSettle", ({ target, detail }) => {
  const url = target.id === "content" && detail.requestConfig?.elt.dataset.thenOpen;
  if (url) htmx.ajax("GET", url, { source: "#dialog-slot" });
});

export function open(dialog) {
  dialog.removeAttribute("data-open");
  dialog.addEventListener("close", () => {
    dialog.remove();
    returnFocus();
  });
  // A dialog that must be answered stays until it is.
  if (dialog.hasAttribute("data-keep")) dialog.addEventListener("cancel", (event) => event.preventDefault());
  dialog.showModal();
  // What only one dialog needs comes with it.
  if (dialog.dataset.script) import(dialog.dataset.script).then(({ begin }) => begin(dialog));
}

// The response to a saved dialog empties the slot, which fires no close event.
document.addEventListener("htmx:oobBeforeSwap", ({ target }) => target.id === "dialog-slot" && queueMicrotask(returnFocus));

function returnFocus() {
  if (document.querySelector("dialog[open]")) return;
  // The close event comes a frame late: a control that has the focus by then keeps it.
  if (!document.activeElement.matches("body, #content")) return;
  const back = opener && foundAgain(opener);
  (back && !back.disabled ? back : document.getElementById("content"))?.focus({ preventScroll: true });
}
