// The frame around the content: page changes, theme and other preferences, the task bar, and failed requests.
import { save } from "./preferences.js";
import { closeTree } from "./tree.js";
import { t } from "./words.js";

const page = document.documentElement;
const THEMES = { system: t("Theme: system"), light: t("Theme: light"), dark: t("Theme: dark") };
const ICONS = { system: "theme", light: "sun", dark: "moon" };

// A new page begins at its top and with its heading, for the eye and for a screen reader.
document.addEventListener("htmx:afterSwap", (event) => {
  if (event.target.id !== "content") return;
  event.target.scrollTop = 0;
  closeTree();
  if (!document.querySelector("dialog[open]")) event.target.focus({ preventScroll: true });
});

// --- colours ---

const themeButton = document.querySelector("[data-theme-button]");
showTheme();

themeButton.addEventListener("click", () => {
  const names = Object.keys(THEMES);
  chooseTheme(names[(names.indexOf(page.dataset.theme ?? "system") + 1) % names.length]);
});

export function chooseTheme(theme) {
  if (theme === "system") delete page.dataset.theme;
  else page.dataset.theme = theme;
  save("theme", theme);
  showTheme();
}

function showTheme() {
  const theme = page.dataset.theme ?? "system";
  const words = THEMES[theme];
  themeButton.title = words;
  themeButton.setAttribute("aria-label", words);
  themeButton.querySelector("use").setAttribute("href", `#i-${ICONS[theme]}`);
}

// --- how much there is on a page, and how times are told ---

const densityButton = document.querySelector("[data-density-button]");
const timesButton = document.querySelector("[data-times-button]");

densityButton.addEventListener("click", () => chooseDensity(page.dataset.density === "compact" ? "comfortable" : "compact"));
timesButton.addEventListener("click", () => chooseTimes(page.dataset.times === "exact" ? "relative" : "exact"));

export function chooseDensity(density) {
  page.dataset.density = density;
  save("density", density);
  showChoices();
}

export function chooseTimes(times) {
  page.dataset.times = times;
  save("times", times);
  showChoices();
  document.dispatchEvent(new Event("quire:times"));
}

function showChoices() {
  densityButton.setAttribute("aria-pressed", String(page.dataset.density === "compact"));
  timesButton.setAttribute("aria-pressed", String(page.dataset.times === "exact"));
}

showChoices();

// --- tasks and log at the foot ---

const drawerButton = document.querySelector("[data-toggle-drawer]");
const drawerTabs = [...document.querySelectorAll("[data-drawer-tab]")];
showDrawer(page.dataset.drawer === "open");
drawerButton.addEventListener("click", toggleDrawer);

export function toggleDrawer() {
  showDrawer(page.dataset.drawer === "closed");
  save("drawer", page.dataset.drawer);
}

function showDrawer(open) {
  page.dataset.drawer = open ? "open" : "closed";
  drawerButton.setAttribute("aria-expanded", String(open));
  drawerButton.setAttribute("aria-label", open ? t("Hide tasks and log") : t("Show tasks and log"));
}

for (const tab of drawerTabs) {
  tab.addEventListener("click", () => chooseDrawerTab(tab));
  tab.addEventListener("keydown", (event) => {
    if (event.key !== "ArrowLeft" && event.key !== "ArrowRight") return;
    const other = drawerTabs.find((each) => each !== tab);
    chooseDrawerTab(other);
    other.focus();
  });
}

// The log is only there while it is looked at: then the page is told when there is more of it.
function chooseDrawerTab(chosen) {
  for (const tab of drawerTabs) {
    const pane = document.getElementById(tab.getAttribute("aria-controls"));
    pane.hidden = tab !== chosen;
    tab.setAttribute("aria-selected", String(tab === chosen));
    tab.tabIndex = tab === chosen ? 0 : -1;
  }
  const log = document.getElementById("drawer-log");
  if (log.hidden) log.replaceChildren();
  else htmx.trigger(log, "quire:show-log");
  if (page.dataset.drawer === "closed") toggleDrawer();
}

// --- what went wrong with a request that shows no errors of its own ---

const failureBar = document.getElementById("failure-bar");
document.querySelector("[data-close-failure]").addEventListener("click", () => (failureBar.hidden = true));

// "Not responding" is over once the page is live again. Any other failure stays.
let wasUnreachable = false;
const clearUnreachable = () => (failureBar.hidden ||= wasUnreachable);
document.addEventListener("htmx:wsOpen", clearUnreachable);
document.addEventListener("quire:morphed", ({ target }) => target.matches("#live-flow:not(.is-paused)") && clearUnreachable());

const askedAgain = new WeakSet();

for (const name of ["htmx:responseError", "htmx:sendError", "htmx:timeout"]) {
  document.addEventListener(name, (event) => {
    if (event.detail.xhr?.status === 401) return; // session.js
    if (name === "htmx:sendError" && asksAgain(event.detail)) return;
    wasUnreachable = [0, 502, 503, 504].includes(event.detail.xhr?.status);
    showFailure(failureWords(event.detail.xhr), event.detail.elt?.closest?.("dialog[open]")?.querySelector(".form-errors"));
  });
}
// Hidden elements ask by themselves, when the socket says that there is news.
document.addEventListener("htmx:beforeRequest", ({ detail }) => (failureBar.hidden ||= !detail.elt.hidden));

document.addEventListener("htmx:beforeSwap", ({ detail }) => {
  const { elt } = detail.requestConfig;
  // The socket says that the daemon is away, and has them ask again once it is back.
  if (elt.hidden && detail.xhr.status === 503) detail.isError = false;
  // An answer that is older or newer than the page is dropped: the change between the two asks anew.
  if (elt.getAttribute("hx-swap") === "none" && (!elt.isConnected || (elt.hidden && !hasPlaces(detail.xhr)))) detail.shouldSwap = false;
});

// A response for a page that the user has left is dropped. Its target is detached, so the event does not bubble.
document.addEventListener("htmx:beforeSend", ({ detail: { target, requestConfig, xhr } }) => {
  if (requestConfig.verb !== "get") return;
  const drop = ({ detail }) => {
    if (detail.xhr !== xhr) return;
    target.removeEventListener("htmx:beforeSwap", drop);
    if (!target.isConnected) detail.shouldSwap = detail.isError = false;
  };
  target.addEventListener("htmx:beforeSwap", drop);
  for (const name of ["error", "abort", "timeout"]) xhr.addEventListener(name, () => target.removeEventListener("htmx:beforeSwap", drop));
});

const parsed = (answer) => new DOMParser().parseFromString(answer?.responseText ?? "", "text/html");
const hasPlaces = (answer) => [...parsed(answer).querySelectorAll("[id][hx-swap-oob]")].every(({ id }) => document.getElementById(id));

// What a dialog asked for is said in the dialog, which covers the bar.
function showFailure(words, errors) {
  if (errors) {
    const sentence = document.createElement("p");
    sentence.className = "form-error";
    sentence.textContent = words;
    errors.replaceChildren(sentence);
    return;
  }
  failureBar.querySelector("[data-failure]").textContent = words;
  failureBar.hidden = false;
}

// A question that got lost on its way, as when a network changes, is asked once more; what changes something is not.
function asksAgain({ elt, requestConfig }) {
  if (requestConfig.verb !== "get" || !elt.isConnected || askedAgain.has(elt)) return false;
  askedAgain.add(elt);
  setTimeout(() => askedAgain.delete(elt), 5000);
  setTimeout(() => htmx.trigger(elt, "click"), 250);
  return true;
}

// An error's fragment says it in words; it is read as text, never put into the page.
function failureWords(answer) {
  return parsed(answer).querySelector(".note")?.textContent.trim() || t("This node is not responding. Try again in a moment.");
}

// On a narrow screen the section menu scrolls sideways: keep the current section in view.
function showTab() {
  for (const tabs of document.querySelectorAll("#sections, #content .subtabs")) {
    const shown = tabs.querySelector("[aria-current]");
    if (shown && tabs.scrollWidth > tabs.clientWidth) tabs.scrollLeft = shown.offsetLeft - tabs.offsetLeft - (tabs.clientWidth - shown.offsetWidth) / 2;
  }
}

new ResizeObserver(showTab).observe(document.getElementById("content")); // also runs at once, without forcing a layout
document.addEventListener("htmx:afterSettle", (event) => event.target.id === "content" && showTab());
