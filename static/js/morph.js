// Applies live updates in place with Idiomorph, so that focus, open menus, selections and scroll positions survive.
// Pushed fragments always go through here; requests opt in with hx-swap="morph" or hx-swap-oob="morph".
const BROWSER_STATE = new Set(["style", "open", "aria-sort"]); // set by the user or by scripts, never by an update
const REQUEST_ATTRIBUTE = /^(hx-|href$|action$)/;
const loadsItself = (element) => /(^|,)\s*load\b/.test(element.getAttribute("hx-trigger") ?? "");

export function morph(element, update) {
  element.dispatchEvent(new CustomEvent("quire:before-morph", { bubbles: true, detail: { update } }));
  const changed = new Set();
  const reloaded = new Map();
  const parent = element.parentNode;
  Idiomorph.morph(element, update, {
    callbacks: {
      beforeNodeMorphed(old, fresh) {
        if (old.nodeType !== Node.ELEMENT_NODE) return true;
        if (old !== element && old.hasAttribute("data-morph-skip")) return false;
        if (old.localName === "time" && old.dateTime === fresh.dateTime) return false; // times.js maintains its text
        // These are replaced: htmx fires a load trigger only once, and would send a pending request with the new attributes.
        if (loadsItself(old) || loadsItself(fresh)) return !reloaded.set(old, fresh);
        if (old.isEqualNode(fresh)) return false;
        if (old.classList.contains("htmx-request")) fresh.classList.add("htmx-request");
        return true;
      },
      beforeAttributeUpdated(name, node) {
        if (isBrowserState(name, node)) return false;
        if (REQUEST_ATTRIBUTE.test(name) && node instanceof HTMLElement) changed.add(node);
        return true;
      },
      afterNodeAdded: (node) => node.nodeType === Node.ELEMENT_NODE && changed.add(node),
    },
  });
  for (const [old, fresh] of reloaded) {
    const copy = document.importNode(fresh, true);
    old.replaceWith(copy);
    changed.add(copy);
  }
  for (const node of changed) if (node.isConnected) htmx.process(node);
  (element.isConnected ? element : parent).dispatchEvent(new Event("quire:morphed", { bubbles: true }));
}

function isBrowserState(name, node) {
  if (BROWSER_STATE.has(name) || node.dataset?.morphKeep?.split(" ").includes(name)) return true;
  if (name === "aria-current") return node.hasAttribute("data-nav");
  if (name === "aria-expanded") return node.hasAttribute("data-menu-url");
  if (name === "checked" || name === "selected") return true;
  return name === "value" && node.matches("textarea, input:not([type=hidden], [type=checkbox], [type=radio], [readonly])");
}

htmx.defineExtension("quire-morph", {
  isInlineSwap: (style) => style === "morph",
  handleSwap(style, target, fragment) {
    if (style !== "morph") return false;
    if (fragment.firstElementChild) morph(target, fragment.firstElementChild);
    return true;
  },
});

// htmx looks for extensions among the requesting element's ancestors, and an update may have removed that element.
document.addEventListener("htmx:beforeSwap", ({ detail }) => {
  const { elt } = detail.requestConfig;
  if (!elt.isConnected) elt.setAttribute("hx-ext", "quire-morph");
});
