// The resource tree: its view, open branches, keyboard navigation, width, and the overlay on small screens.
// The server renders only open branches (datacenter/shell/tree.py), so every choice here changes the subscription.
import { subscribe } from "./live.js";
import { load, save } from "./preferences.js";

const page = document.documentElement;
const tree = document.getElementById("tree");

// --- the current page ---

function markCurrent() {
  const path = location.pathname;
  for (const link of tree.querySelectorAll("[data-nav]")) {
    const current = link.dataset.nav.split(" ").some((start) => path === start || (start !== "/" && path.startsWith(`${start}/`)));
    if (current === link.hasAttribute("aria-current")) continue;
    if (current) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  }
}

markCurrent();
tree.addEventListener("quire:morphed", markCurrent);
for (const name of ["htmx:pushedIntoHistory", "htmx:historyRestore"]) document.addEventListener(name, markCurrent);

// Selecting another resource of the same kind keeps the section. Guests differ in their sections, so the server decides.
tree.addEventListener("htmx:configRequest", ({ detail }) => {
  const [, resource, section] = /^(\/(?:machines|nodes|storage\/[^/]+)\/[^/]+)(\/[^/]+)$/.exec(location.pathname) ?? [];
  const { nav, vmid } = detail.elt.dataset;
  if (!section || nav === resource || nav?.split("/")[1] !== resource.split("/")[1]) return;
  detail.path = (vmid ? `/menus/guests/${vmid}` : nav) + section;
});

// --- view and branches ---

const TOGGLED_MAX = 100;
let toggled = load("branches")?.match(/[+-][0-9a-f]{8}/g) ?? [];

function showChoices() {
  const view = page.dataset.view === "folder" ? "folder" : "server";
  for (const button of tree.querySelectorAll("[data-tree-view]")) button.setAttribute("aria-pressed", String(button.dataset.treeView === view));
  tree.dataset.live = `tree/${[view, ...toggled]}`;
  subscribe();
}

function setOpen(toggle, open) {
  const key = toggle.dataset.branch;
  toggle.setAttribute("aria-expanded", String(open));
  toggled = [...toggled.filter((each) => each.slice(1) !== key), `${open ? "+" : "-"}${key}`].slice(-TOGGLED_MAX);
  save("branches", toggled);
  showChoices();
}

const isOpen = (toggle) => toggle.getAttribute("aria-expanded") === "true";

// An update may have been rendered before the user's last choice.
tree.addEventListener("quire:before-morph", ({ detail }) => {
  for (const choice of toggled) detail.update.querySelector(`[data-branch="${choice.slice(1)}"]`)?.setAttribute("aria-expanded", String(choice[0] === "+"));
});

tree.addEventListener("click", ({ target }) => {
  const toggle = target.closest("[data-branch]");
  const view = target.closest("[data-tree-view]")?.dataset.treeView;
  if (toggle) setOpen(toggle, !isOpen(toggle));
  if (!view) return;
  save("view", (page.dataset.view = view));
  showChoices();
});
showChoices();

tree.addEventListener("keydown", (event) => {
  const item = event.target.closest(".tree-item");
  if (!item || event.altKey || event.ctrlKey || event.metaKey) return;
  const items = [...tree.querySelectorAll(".tree-item")].filter((each) => each.offsetParent);
  const at = items.indexOf(item);
  const toggle = item.parentElement.matches(".tree-row") && item.parentElement.querySelector("[data-branch]");
  if (toggle && event.key === (isOpen(toggle) ? "ArrowLeft" : "ArrowRight")) setOpen(toggle, !isOpen(toggle));
  else {
    const next = {
      ArrowDown: items[at + 1],
      ArrowUp: items[at - 1],
      ArrowRight: toggle && items[at + 1],
      ArrowLeft: item.closest(".tree-items")?.parentElement.querySelector(".tree-item") ?? items[0],
      Home: items[0],
      End: items.at(-1),
    }[event.key];
    if (!next) return;
    next.focus();
  }
  event.preventDefault();
});

// --- the ⋯ button: one for the whole tree, shown beside the item under the pointer ---

const menuButton = document.importNode(document.getElementById("tree-menu-button").content.firstElementChild, true);
const scroller = tree.querySelector(".tree-scroll");
menuButton.hidden = true;
scroller.append(menuButton);

function showMenuButton(item) {
  if (menuButton.getAttribute("aria-expanded") === "true") return;
  menuButton.hidden = !item;
  if (!item) return;
  menuButton.dataset.menuUrl = item.dataset.contextMenu;
  menuButton.style.top = `${item.getBoundingClientRect().top - scroller.getBoundingClientRect().top + scroller.scrollTop}px`;
}

scroller.addEventListener("pointerover", ({ target }) => menuButton.contains(target) || showMenuButton(target.closest("[data-context-menu]")));
scroller.addEventListener("pointerleave", () => menuButton === document.activeElement || showMenuButton(null));

// --- width ---

const resizer = tree.querySelector(".tree-resizer");
const KEY_STEP = 16;

function resize(width) {
  const pixels = Math.round(Math.min(Math.max(width, resizer.ariaValueMin), resizer.ariaValueMax));
  page.style.setProperty("--tree", `${pixels}px`);
  resizer.ariaValueNow = pixels;
  save("tree-width", pixels);
}

resizer.ariaValueNow = load("tree-width") ?? resizer.ariaValueNow;
resizer.addEventListener("pointerdown", (event) => {
  event.preventDefault(); // dragging would select text
  resizer.setPointerCapture(event.pointerId);
});
resizer.addEventListener("pointermove", ({ pointerId, clientX }) => resizer.hasPointerCapture(pointerId) && resize(clientX));
resizer.addEventListener("keydown", ({ key }) => {
  const step = { ArrowLeft: -KEY_STEP, ArrowRight: KEY_STEP }[key];
  if (step) resize(tree.offsetWidth + step);
});

// --- on small screens the tree opens over the page ---

const treeButton = document.querySelector("[data-open-tree]");

treeButton.addEventListener("click", () => (page.dataset.tree === "open" ? closeTree() : openTree()));
document.querySelector("[data-close-tree]").addEventListener("click", closeTree);
document.addEventListener("keydown", (event) => event.key === "Escape" && !event.target.closest("dialog") && closeTree());

function openTree() {
  page.dataset.tree = "open";
  treeButton.setAttribute("aria-expanded", "true");
  tree.querySelector("a").focus();
}

export function closeTree() {
  if (page.dataset.tree !== "open") return;
  delete page.dataset.tree;
  treeButton.setAttribute("aria-expanded", "false");
  treeButton.focus();
}
