// After a partial success, fills a dialog's fields with what remains to be done.
function fill() {
  for (const next of document.querySelectorAll(".form-errors data[data-next]")) {
    const field = next.closest("form").elements[next.dataset.next];
    field.value = next.value;
    next.remove();
    field.dispatchEvent(new Event("change", { bubbles: true }));
  }
}

document.addEventListener("htmx:afterSwap", fill);
fill();
