// The command palette (Ctrl+K or /): pages, guests, nodes, storages and their actions, found by a few letters.
import { chooseDensity, chooseTheme, chooseTimes, toggleDrawer } from "./shell.js";
import { t } from "./words.js";

const SHOWN_MAX = 40;
let dialog, field, list;
let local = []; // commands of the current page
let indexed = []; // from the server: datacenter/shell/search.py
let loading = null;
let found = [];
let chosen = 0;
let before = null;

// The palette and the list of keys come from the server, for they speak the visitor's language.
const arrived = htmx.ajax("GET", "/datacenter/palette", { target: "#palette-slot" }).then(() => {
  dialog = document.getElementById("palette");
  field = dialog.querySelector("input");
  list = dialog.querySelector("[role=listbox]");
  dialog.addEventListener("click", (event) => event.target === dialog && dialog.close());
  dialog.addEventListener("close", () => {
    if (document.activeElement === document.body) before?.focus({ preventScroll: true }); // else it is elsewhere already
  });
  field.addEventListener("input", search);
  field.addEventListener("keydown", onKey);
  list.addEventListener("click", (event) => {
    const option = event.target.closest("[role=option]");
    if (option) run(found[Number(option.dataset.number)]);
  });
});

export async function openPalette() {
  await arrived;
  if (!dialog || document.querySelector("dialog[open]")) return;
  before = document.activeElement;
  field.value = "";
  local = pageCommands();
  loading ??= loadIndex().finally(() => {
    loading = null;
    const selected = chosen && found[chosen]?.name;
    search();
    choose(Math.max(0, found.findIndex(({ name }) => name === selected)));
  });
  dialog.showModal();
  search();
}

export async function openKeys() {
  await arrived;
  document.getElementById("keys")?.showModal();
}

async function onKey(event) {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step) {
    event.preventDefault();
    choose((chosen + step + found.length) % Math.max(found.length, 1));
  } else if (event.key === "Enter") {
    event.preventDefault();
    await loading;
    if (dialog.open && found[chosen]) run(found[chosen]);
  }
}

// A lower rank is listed first among equally good matches.
const command = (name, kind, icon, go, rank = 0, keywords = "") => ({ name, kind, icon, go, rank, text: `${name} ${kind} ${keywords}`.toLowerCase() });
const label = (element) => element.textContent.trim().replace(/\s+/g, " ");

function pageCommands() {
  const pages = [...document.querySelectorAll("#palette-pages a")];
  const known = new Set(pages.map(({ href }) => href));
  const sections = [...document.querySelectorAll("#sections a")].filter(({ href }) => !known.has(href));
  const buttons = [...document.querySelectorAll("#content :is([data-dialog], .button):not(:disabled, [popovertarget], tbody *)")].filter(
    (button) => label(button) && (button.offsetParent || button.closest(".menu-popover")),
  );
  const preferences = [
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
  return [
    ...sections.map((link) => command(label(link), link.closest("nav").ariaLabel, ["file"], () => link.click())),
    ...pages.map((link) => command(label(link), t("Datacenter"), ["file"], () => link.click())),
    ...buttons.map((button) => command(label(button), t("Action"), ["right"], () => button.click())),
    ...preferences.map(([name, icon, go]) => command(name, t("Setting"), [icon], go, 1)),
  ];
}

// If the index cannot be loaded, the previous one and the page's own commands remain.
async function loadIndex() {
  const response = await fetch(dialog.dataset.index).catch(() => null);
  const index = response?.ok && (await response.json().catch(() => null));
  if (!index) return;
  indexed = index.dialogs.map(([name, url]) => command(name, t("Action"), ["plus"], () => openDialog(url)));
  for (const { name, note, keywords, icon, url, commands } of index.resources) {
    indexed.push(command(name, note, icon, () => visit(url), 0, keywords));
    for (const { label, path, is_dialog: isDialog } of commands.map((number) => index.commands[number])) {
      indexed.push(command(`${name}: ${label}`, note, icon, () => (isDialog ? openDialog : visit)(url + path), 2, keywords));
    }
  }
}

function openDialog(url) {
  htmx.ajax("GET", url, { source: "#dialog-slot" });
}

// A boosted link gets history and titles right.
function visit(url) {
  const link = document.getElementById("palette-link");
  link.setAttribute("href", url);
  htmx.process(link);
  link.click();
}

// Every word must occur. Whole words rank before beginnings of words, and those before other matches.
function search() {
  const words = field.value.toLowerCase().replaceAll(":", " ").split(/\s+/).filter(Boolean);
  const score = ({ name }) => {
    const text = ` ${name.toLowerCase().replace(":", "")} `;
    return words.reduce((sum, word) => sum + (text.includes(` ${word} `) ? 0 : text.includes(` ${word}`) ? 1 : 2), 0);
  };
  found = [...local, ...indexed]
    .filter(({ text }) => words.every((word) => text.includes(word)))
    .map((each) => ({ ...each, score: score(each) }))
    .sort((one, other) => one.rank - other.rank || one.score - other.score)
    .slice(0, SHOWN_MAX);
  list.replaceChildren(...found.map(option));
  dialog.querySelector("[data-palette-none]").hidden = found.length > 0 || Boolean(loading);
  choose(0);
}

function option({ name, kind, icon: [symbol, mark] }, number) {
  const element = document.importNode(dialog.querySelector("template").content.firstElementChild, true);
  const [icon, nameText, kindText] = element.children;
  element.id = `palette-${number}`;
  element.dataset.number = number;
  icon.firstElementChild.setAttribute("href", `#i-${symbol}`);
  if (mark) {
    icon.classList.add("resource-icon", `is-${mark}`);
    icon.lastElementChild.setAttribute("href", `#m-${mark}`);
  }
  nameText.textContent = name;
  kindText.textContent = kind;
  return element;
}

function choose(number) {
  chosen = number;
  for (const option of list.children) option.setAttribute("aria-selected", String(Number(option.dataset.number) === chosen));
  if (found[chosen]) field.setAttribute("aria-activedescendant", `palette-${chosen}`);
  else field.removeAttribute("aria-activedescendant");
  list.children[chosen]?.scrollIntoView({ block: "nearest" });
}

function run(command) {
  before = null;
  dialog.close();
  command.go();
}
