// The command palette's results: loads the index (datacenter/shell/search.py), ranks it, and runs the chosen entry.
const SHOWN_MAX = 40;
const dialog = document.getElementById("palette");
const field = dialog.querySelector("input");
const list = dialog.querySelector("[role=listbox]");
let local = []; // commands of the current page
let indexed = []; // pages, resources and create actions
let nested = []; // the sections and actions of each resource
let loading = false;
let found = [];
let chosen = 0;

field.addEventListener("input", search);
field.addEventListener("keydown", (event) => {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (!step) return;
  event.preventDefault();
  choose((chosen + step + found.length) % Math.max(found.length, 1));
});
list.addEventListener("click", (event) => {
  const option = event.target.closest("[role=option]");
  if (option) run(Number(option.dataset.number));
});

// Resolves when the results are complete.
export async function start(settings) {
  local = pageCommands(settings);
  loading = true;
  search();
  await loadIndex();
  loading = false;
  const selected = chosen && found[chosen]?.text;
  search();
  choose(Math.max(0, found.findIndex(({ text }) => text === selected)));
}

export function run(number = chosen) {
  if (!dialog.open || !found[number]) return;
  dialog.close("chosen");
  found[number].go();
}

const spaced = (text) => ` ${text.toLowerCase().replaceAll(": ", " ")} `;
const command = (name, kind, icon, go, keywords = "") => ({ name, kind, icon, go, text: spaced(`${name} ${kind} ${keywords}`) });
const label = (element) => element.textContent.trim().replace(/\s+/g, " ");

function pageCommands(settings) {
  const all = (selector) => [...document.querySelectorAll(selector)];
  const clicking = (element, kind, icon) => command(label(element) || element.ariaLabel, kind, [icon], () => element.click(), element.dataset.keywords);
  const pages = all("#palette-pages a");
  const sections = all("#sections a").filter(({ href }) => !pages.some((page) => page.href === href));
  const buttons = all("#content :is([data-dialog], [data-immediate], .button):not(:disabled, [popovertarget], tbody *)").filter(
    (button) => label(button) && (button.offsetParent || button.closest(".menu-popover")),
  );
  return [
    ...sections.map((link) => clicking(link, link.closest("nav").ariaLabel, "file")),
    ...pages.map((link) => clicking(link, dialog.dataset.datacenter, "file")),
    ...[...buttons, ...all(".header [data-keywords]")].map((button) => clicking(button, dialog.dataset.action, "right")),
    ...settings.map(([name, icon, go]) => command(name, dialog.dataset.setting, [icon], go)),
  ];
}

// If the index cannot be loaded, the previous one and the page's own commands remain.
async function loadIndex() {
  const response = await fetch(dialog.dataset.index, { signal: AbortSignal.timeout(30000) }).catch(() => null);
  const index = response?.ok && (await response.json().catch(() => null));
  if (!index) return;
  indexed = index.entries.map(({ name, note, icon, url, dialog, keywords }) =>
    command(name, note, icon, () => (url ? visit(url, dialog) : openDialog(dialog)), keywords),
  );
  nested = index.entries.filter((entry) => "menu" in entry).map((entry) => ({ ...entry, commands: index.menus[entry.menu] }));
}

// A thousand guests have some 30,000 commands, so only those that match are built.
function nestedMatches(words) {
  return nested.flatMap(({ name, note, icon, url, keywords = "", commands }) => {
    const own = spaced(`${name} ${note} ${keywords}`);
    const rest = words.filter((word) => !own.includes(word));
    const matches = commands.filter((each) => rest.every((word) => `${each.label} ${each.keywords ?? ""}`.toLowerCase().includes(word)));
    return matches.map(({ label, path, is_dialog: isDialog }) =>
      command(`${name}: ${label}`, note, icon, () => (isDialog ? openDialog : visit)(path.startsWith("/") ? path : `${url}/${path}`), keywords),
    );
  });
}

function openDialog(url) {
  htmx.ajax("GET", url, { source: "#dialog-slot" });
}

// A boosted link gets history and titles right.
function visit(url, thenOpen = "") {
  const link = document.getElementById("palette-link");
  link.setAttribute("href", url);
  link.dataset.thenOpen = thenOpen;
  htmx.process(link);
  link.click();
}

// Whole words count more than parts of words, and a name counts more than keywords.
function ranked(commands, words) {
  const score = ({ name, text }) => {
    const own = spaced(name);
    const cost = (word) => [own.includes(` ${word} `), text.includes(` ${word} `), own.includes(` ${word}`), text.includes(` ${word}`), true].indexOf(true);
    return own.trim() === words.join(" ") ? -1 : words.reduce((sum, word) => sum + cost(word), 0);
  };
  return commands.map((each) => [score(each), each]).sort(([one], [other]) => one - other).map(([, each]) => each);
}

// Every word must occur. A single word lists resources before their commands.
function search() {
  const words = spaced(`${field.value} `).split(/\s+/).filter(Boolean);
  const matches = [...local, ...indexed].filter(({ text }) => words.every((word) => text.includes(word)));
  const direct = [...new Map(matches.map((each) => [`${each.name}\n${each.kind}`, each])).values()];
  const commands = direct.length < SHOWN_MAX ? nestedMatches(words) : [];
  const groups = words.length > 1 ? [[...direct, ...commands]] : [direct, commands];
  found = groups.flatMap((group) => ranked(group, words)).slice(0, SHOWN_MAX);
  list.replaceChildren(...found.map(option));
  dialog.querySelector("[data-palette-none]").hidden = found.length > 0 || loading;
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
