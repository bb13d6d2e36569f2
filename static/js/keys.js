// The keyboard map: single keys and "g" with a second one, never while something is typed. `?` shows them all.
import { toggleDrawer } from "./shell.js";

const SECOND_WITHIN_MS = 1500;
const PLACES = { s: "/datacenter/summary", g: "/datacenter/machines", c: "/datacenter/cluster", f: "/datacenter/config", a: "/datacenter/api" };
const palette = async () => (await import("./palette.js")).openPalette();
const showKeys = async () => (await import("./palette.js")).openKeys();
let firstAt = -Infinity;

document.addEventListener("keydown", (event) => {
  if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === "k") {
    event.preventDefault();
    palette();
    return;
  }
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open], :popover-open")) return;
  if (event.target.closest("input, textarea, select, [contenteditable]")) return;
  if (handled(event)) event.preventDefault();
});

// `timeStamp` is when the key was pressed. A busy page may handle the event much later.
function handled({ key, timeStamp }) {
  const second = timeStamp - firstAt < SECOND_WITHIN_MS;
  firstAt = -Infinity;
  if (second) return goTo(key);
  if (key === "g") firstAt = timeStamp;
  else if (key === "/") palette();
  else if (key === "?") showKeys();
  else if (key === "t") toggleDrawer();
  else if (key === "[" || key === "]") return nextTab(key === "]" ? 1 : -1);
  else return false;
  return true;
}

function goTo(key) {
  const link =
    key === "n"
      ? document.querySelector("#tree-list a[data-nav^='/nodes/']")
      : document.querySelector(`#palette-pages a[href="${PLACES[key] ?? "-"}"]`);
  link?.click();
  return Boolean(link);
}

function nextTab(step) {
  const tabs = [...document.querySelectorAll("#sections a")];
  const here = tabs.findIndex((tab) => tab.hasAttribute("aria-current"));
  tabs[(here + step + tabs.length) % tabs.length]?.click();
  return tabs.length > 0;
}

document.addEventListener("click", (event) => {
  if (event.target.closest("[data-open-palette]")) palette();
  if (event.target.closest("[data-open-keys]")) showKeys();
});
