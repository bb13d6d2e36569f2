// Times: [data-since] shows how long ago, [data-clock] shows the moment, both in the reader's own zone and with the
// other of the two in the title; [data-left] counts down to the moment. Only the words move with the clock; what happened
// is pushed.
import { t } from "./words.js";

const EVERY_MS = 1000;

function lasted(seconds) {
  const whole = Math.max(0, Math.floor(seconds));
  if (whole < 60) return `${whole} s`;
  if (whole < 3600) return `${Math.floor(whole / 60)} min`;
  if (whole < 86400) return `${Math.floor(whole / 3600)} h ${Math.floor((whole % 3600) / 60)} min`;
  return `${Math.floor(whole / 86400)} d ${Math.floor((whole % 86400) / 3600)} h`;
}

function clock(moment) {
  const today = new Date().toDateString() === moment.toDateString();
  const time = moment.toTimeString().slice(0, 8);
  return today ? time : `${moment.toLocaleDateString("sv")} ${time}`;
}

function show() {
  for (const place of document.querySelectorAll("time[data-since], time[data-clock], time[data-left]")) {
    const moment = new Date(place.dateTime);
    const left = "left" in place.dataset;
    const exact = "clock" in place.dataset || (!left && document.documentElement.dataset.times === "exact");
    const away = (Date.now() - moment) / 1000;
    const seconds = place.dataset.left === "seconds" && `${Math.max(0, Math.floor(-away))} s`;
    const words = seconds || (exact ? clock(moment) : lasted(left ? -away : away));
    if (place.textContent !== words) place.textContent = words;
  }
}

// Both at once for the pointer: exact, and how long ago or ahead.
document.addEventListener("pointerover", (event) => {
  const place = event.target.closest?.("time[data-since], time[data-clock]");
  if (!place) return;
  const moment = new Date(place.dateTime);
  const away = (Date.now() - moment) / 1000;
  const words = away < 0 ? t("{time}, in {ago}") : t("{time}, {ago} ago");
  place.title = words.replace("{time}", moment.toLocaleString("sv")).replace("{ago}", lasted(Math.abs(away)));
});

show();
setInterval(show, EVERY_MS);
document.addEventListener("quire:times", show);
document.addEventListener("htmx:afterSettle", show);
document.addEventListener("htmx:wsAfterMessage", show);

// The server reads and writes date inputs in UTC. They are edited in the browser's zone, which [data-zone] names.
let zone;
function localize() {
  for (const place of document.querySelectorAll("[data-zone]")) {
    if (!zone && getComputedStyle(place).display === "none") continue; // spares a phone the time zone data
    zone ??= Intl.DateTimeFormat().resolvedOptions().timeZone;
    if (place.textContent !== zone) place.textContent = zone;
  }
  for (const input of document.querySelectorAll("[type=datetime-local]")) {
    if ("initial" in input) continue;
    const moment = new Date(`${input.defaultValue}Z`);
    if (input.defaultValue) input.valueAsNumber = moment - moment.getTimezoneOffset() * 60000;
    input.initial = input.value;
  }
}

document.addEventListener("htmx:configRequest", ({ detail: { parameters, verb } }) => {
  for (const { name, value, initial, defaultValue, validity } of document.querySelectorAll("[type=datetime-local]")) {
    // An incomplete date has an empty value, which means "never" or "now". The server refuses this one instead.
    if (verb === "post" && validity.badInput && parameters[name] === "") parameters[name] = "-";
    if (!value || parameters[name] !== value) continue;
    // An unchanged time is not converted, because the hour in which daylight saving time ends occurs twice.
    parameters[name] = value === initial ? defaultValue : (new Date(value).toJSON()?.slice(0, value.length) ?? value);
  }
});

setTimeout(localize); // in a task of its own, because loading the time zone data is slow
addEventListener("resize", localize);
document.addEventListener("htmx:afterSwap", localize);
document.addEventListener("htmx:historyRestore", localize);
