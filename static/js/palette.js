// Opens the command palette (Ctrl+K or /) and the list of shortcuts. The search itself loads on first use.
import { chooseDensity, chooseTheme, chooseTimes, toggleDrawer } from "./shell.js";
import { t } from "./words.js";

const RESULTS = new URL("../palette/results.js", import.meta.url);
const SETTINGS = [
  [t("Theme: light"), "sun", () => chooseTheme("light")],
  [t("Theme: dark"), "moon", () => chooseTheme("dark")],
  [t("Theme: system"), "theme", () => chooseTheme("system")],
  [t("Layout: comfortable"), "density", () => chooseDensity("comfortable")],
  [t("Layout: compact"), "density", () => chooseDensity("compact")],
  [t("Times: relative"), "clock", () => chooseTimes("relative")],
  [t("Times: absolute"), "clock", () => chooseTimes("exact")],
  [t("Show or hide tasks and log"), "tasks", toggleDrawer],
  [t("Keyboard shortcuts"), "keyboard", openKeys],
];
let dialog, before, results;

// Fetched ahead, so that no key is lost when the palette opens.
const arrived = htmx.ajax("GET", "/datacenter/palette", { target: "#palette-slot" }).then(() => {
  dialog = document.getElementById("palette");
  dialog.addEventListener("click", (event) => event.target === dialog && dialog.close());
  dialog.addEventListener("close", () => {
    if (!dialog.returnValue && document.activeElement === document.body) before?.focus({ preventScroll: true });
  });
  dialog.addEventListener("keydown", async (event) => {
    if (event.key !== "Enter") return;
    event.preventDefault();
    (await results).run();
  });
});

export async function openPalette() {
  await arrived;
  if (!dialog || document.querySelector("dialog[open]")) return;
  before = document.activeElement;
  dialog.querySelector("input").value = "";
  dialog.returnValue = "";
  dialog.showModal();
  results = import(RESULTS).then((module) => module.start(SETTINGS).then(() => module));
}

export async function openKeys() {
  await arrived;
  document.getElementById("keys")?.showModal();
}
