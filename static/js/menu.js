// Dropdown and context menus. Both are popovers, so the browser handles Escape, outside clicks and clipping; this module
// positions them, moves the focus with the arrow keys, and loads the menus that are rendered on demand.
const ITEMS = ".menu-item:is(a, button):not(:disabled), .menu-item input:not(:disabled)";
const GAP = 4;
const contextMenu = document.getElementById("context-menu");
let context = null; // for the context menu: { trigger, point }
let requests = 0;

// The control that opened the menu around an element.
export function menuTrigger(element) {
  const menu = element.closest(".menu-popover");
  return menu && (menu === contextMenu ? context?.trigger : document.getElementById(`${menu.id}-button`));
}

const itemsOf = (menu) => [...menu.querySelectorAll(ITEMS)].filter((item) => item.checkVisibility());

document.addEventListener(
  "beforetoggle",
  ({ target: menu, newState }) => {
    if (!menu.matches?.(".menu-popover")) return;
    const trigger = menuTrigger(menu);
    if (trigger?.hasAttribute("data-menu-url")) trigger.setAttribute("aria-expanded", String(newState === "open"));
    if (newState === "open") requestAnimationFrame(() => menu.matches(":popover-open") && enter(menu));
  },
  true,
);

function enter(menu) {
  place(menu);
  if (!menu.contains(document.activeElement)) itemsOf(menu)[0]?.focus({ preventScroll: true });
}

// Below the trigger or the pointer if there is room, otherwise above; never outside the window.
function place(menu) {
  const point = menu === contextMenu && context.point;
  const anchor = point ? new DOMRect(point.x, point.y, 0, 0) : menuTrigger(menu).getBoundingClientRect();
  const { offsetWidth: width, offsetHeight: height } = menu;
  const left = anchor.left + width + GAP > innerWidth ? anchor.right - width : anchor.left;
  const top = anchor.bottom + height + 2 * GAP > innerHeight ? anchor.top - height - GAP : anchor.bottom + GAP;
  menu.style.left = `${Math.max(GAP, Math.min(left, innerWidth - width - GAP))}px`;
  menu.style.top = `${Math.max(GAP, top)}px`;
}

function close(menu) {
  const trigger = menuTrigger(menu);
  menu.hidePopover();
  trigger?.focus({ preventScroll: true });
}

document.addEventListener("keydown", (event) => {
  const menu = document.querySelector(".menu-popover:popover-open");
  if (!menu) {
    if (event.key !== "ArrowDown" || !event.target.matches("[popovertarget]")) return;
    event.preventDefault();
    return event.target.click();
  }
  if (event.key === "Tab" && !menu.querySelector("input, select")) return close(menu);
  if (event.key !== "Escape" && event.target.matches("select, input:not([type=checkbox], [type=radio])")) return;
  const items = itemsOf(menu);
  const at = items.indexOf(document.activeElement);
  const next = { ArrowDown: (at + 1) % items.length, ArrowUp: Math.max(at, 0) - 1, Home: 0, End: -1 }[event.key];
  if (event.key === "Escape") close(menu);
  else if (next !== undefined) items.at(next)?.focus();
  else if (/^\S$/.test(event.key) && !event.ctrlKey && !event.metaKey && !event.altKey) {
    const rotated = [...items.slice(at + 1), ...items.slice(0, at + 1)];
    rotated.find((item) => item.closest(".menu-item").textContent.trim().toLowerCase().startsWith(event.key.toLowerCase()))?.focus();
  } else return;
  event.preventDefault();
  event.stopImmediatePropagation();
});

document.addEventListener("click", (event) => {
  const item = event.target.closest(".menu-popover .menu-item:is(a, button):not([data-keep-open])");
  if (item) return close(item.closest(".menu-popover"));
  const button = event.target.closest("[data-menu-url]");
  if (button && button !== pressedWhileOpen) openContextMenu(button.dataset.menuUrl, button);
  pressedWhileOpen = null;
});

// The press that dismisses a menu must not open it again.
let pressedWhileOpen = null;
document.addEventListener("pointerdown", ({ target }) => (pressedWhileOpen = target.closest?.("[data-menu-url][aria-expanded=true]")), true);

// Also fired by the Menu key and Shift+F10. Shift with the right button opens the browser's own menu.
document.addEventListener("contextmenu", (event) => {
  const element = event.target.closest?.("[data-context-menu]");
  const byMouse = event.button === 2;
  if (!element || (byMouse && event.shiftKey)) return;
  event.preventDefault();
  const trigger = event.target.closest("a, button, [tabindex='0']") ?? element.querySelector("a, button") ?? element;
  const released = event.buttons & 2 && new Promise((resolve) => addEventListener("pointerup", () => setTimeout(resolve), { once: true }));
  openContextMenu(element.dataset.contextMenu, trigger, byMouse && { x: event.clientX, y: event.clientY }, released);
});

// Linux and macOS fire contextmenu on the press, and the release would dismiss a menu that is already open.
async function openContextMenu(url, trigger, point, released) {
  const request = ++requests;
  contextMenu.hidePopover();
  htmx.trigger(contextMenu, "htmx:abort");
  contextMenu.replaceChildren();
  await Promise.all([htmx.ajax("GET", url, { source: contextMenu, target: contextMenu, swap: "innerHTML" }).catch(() => {}), released]);
  if (request !== requests || !contextMenu.childElementCount || !trigger.isConnected) return;
  context = { trigger, point };
  contextMenu.showPopover();
  enter(contextMenu);
}

addEventListener("resize", () => document.querySelectorAll(".menu-popover:popover-open").forEach(place));
