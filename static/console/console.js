// The page of a console: opens its line, says how it stands, comes back by itself, and types what menus and dialogs say.
import { Ended, ended, open } from "./line.js";
import { t } from "../js/words.js";

const AGAIN_AFTER_MS = [1000, 2000, 4000, 8000, 15000];
const place = document.getElementById("console-place");
const state = document.getElementById("console-state");
const note = document.getElementById("console-note");
const menu = document.querySelector("[data-keys]");
const dialog = document.getElementById("console-typing");
const controls = document.querySelectorAll("[data-needs-line]");
const { kind, socket: path } = place.dataset;
const isShell = "shell" in place.dataset;

let viewer;
let tries = 0;
let waiting;

// --- the line ---

async function connect() {
  clearTimeout(waiting);
  say("connecting", t("Connecting…"));
  try {
    viewer ??= await import(`./${kind}.js`).catch(() => {
      throw new Ended(t("The console viewer is not installed on this node. Install npm and run script/setup."));
    });
    const socket = await open(path);
    socket.addEventListener("close", (event) => stop(isShell ? shellEnded(event) : ended(event)));
    viewer.attach(place, socket, start);
  } catch (reason) {
    stop(reason);
  }
}

// A new connection would be a new login, so only the user starts one.
function shellEnded(event) {
  const { message, signIn } = ended(event);
  return new Ended(event.code === 4410 ? t("The shell has ended.") : message, { signIn });
}

function start() {
  tries = 0;
  note.hidden = true;
  say("open", t("Connected"));
  if (!dialog.open && !menu.open) viewer.focus();
}

function stop(reason) {
  say("ended", t("Not connected"));
  note.querySelector("[data-reason]").textContent = reason.message;
  note.querySelector("[data-again-soon]").hidden = !reason.passes;
  note.querySelector("[data-connect]").hidden = Boolean(reason.signIn);
  note.querySelector("[data-sign-in]").hidden = !reason.signIn;
  note.hidden = false;
  if (reason.passes) waiting = setTimeout(connect, AGAIN_AFTER_MS[Math.min(tries++, AGAIN_AFTER_MS.length - 1)]);
}

function say(name, words) {
  document.body.dataset.line = name;
  if (state.textContent !== words) state.textContent = words;
  for (const each of controls) each.disabled = name !== "open";
}

note.querySelector("[data-connect]").addEventListener("click", connect);
note.querySelector("[data-sign-in]").addEventListener("click", () => top.location.reload());

// --- keys by menu ---

menu.addEventListener("click", (event) => {
  const key = event.target.closest("[data-press]");
  if (!key) return;
  viewer.press(key.dataset.press);
  closeMenu();
});
menu.addEventListener("keydown", (event) => {
  const keys = [...menu.querySelectorAll("[data-press]")];
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (event.key === "Escape") closeMenu();
  else if (step) {
    menu.open = true;
    const here = keys.indexOf(document.activeElement);
    keys.at(here < 0 && step < 0 ? -1 : (here + step) % keys.length).focus();
  } else return;
  event.preventDefault();
});
document.addEventListener("pointerdown", (event) => {
  if (!menu.contains(event.target)) menu.open = false;
});

function closeMenu() {
  menu.open = false;
  viewer?.focus();
}

// The machine gets every key; this one leads out of it.
addEventListener(
  "keydown",
  (event) => {
    if (event.code !== "KeyK" || !event.ctrlKey || !event.altKey) return;
    event.preventDefault();
    event.stopImmediatePropagation();
    menu.querySelector("summary").focus();
  },
  { capture: true },
);

// --- a text, typed ---

const text = dialog.querySelector("textarea");
const problem = dialog.querySelector("[data-problem]");

document.querySelector("[data-open-typing]").addEventListener("click", () => {
  problem.textContent = "";
  dialog.showModal();
});
dialog.querySelector("[data-close]").addEventListener("click", () => dialog.close());
dialog.addEventListener("close", () => viewer?.focus());
dialog.querySelector("form").addEventListener("submit", (event) => {
  event.preventDefault();
  problem.textContent = viewer.refusal(text.value);
  if (problem.textContent) return;
  viewer.type(text.value);
  text.value = "";
  dialog.close();
});

// --- the whole screen, where the machine also gets the keys that browsers keep ---

document.querySelector("[data-full-screen]").addEventListener("click", async () => {
  await place.requestFullscreen();
  await navigator.keyboard?.lock?.().catch(() => {});
  viewer?.focus();
});

connect();
