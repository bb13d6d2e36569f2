// Keeps the header's Help link on the current page, and copies it into every dialog. A link carries only the URL of its
// page or dialog; the server finds the manual's section (datacenter/help/topics.py).
const pageLink = document.getElementById("help");
const sources = new WeakMap();

function pointAt(link, url) {
  link.search = new URLSearchParams({ path: new URL(url, location.href).pathname });
}

function update() {
  pointAt(pageLink, location.href);
  for (const title of document.querySelectorAll("dialog[open] .dialog-head:not(:has(.help-link)) > h2")) {
    if (title.closest("#again-slot")) continue; // the manual needs a session too
    const dialog = title.closest("dialog");
    const link = pageLink.cloneNode(true);
    link.removeAttribute("id");
    link.style.marginLeft = "auto";
    // The list of shortcuts comes with the palette, possibly before this script.
    pointAt(link, dialog.id === "keys" ? "/datacenter/palette" : sources.get(dialog) || location.href);
    // The link exists only while the dialog is open, so it never takes the initial focus.
    title.after(link);
    dialog.addEventListener("close", () => link.remove(), { once: true });
  }
}

function recordSource({ target, detail }) {
  for (const dialog of [target, ...target.querySelectorAll("dialog")]) {
    if (dialog.matches("dialog") && !sources.has(dialog)) sources.set(dialog, detail.xhr?.responseURL);
  }
}

if (pageLink) {
  document.addEventListener("htmx:afterSwap", recordSource, true); // before dialogs.js opens the dialog
  for (const name of ["htmx:afterSwap", "htmx:historyRestore", "focusin"]) document.addEventListener(name, update);
  update();
}
