// Stores the notifications that responses announce (datacenter/tasks/receipts.py), for each user and across reloads.
// notices/panel.js displays them, and is loaded only when there are any.
import { load, save } from "./preferences.js";

const KEPT_MAX = 100;
const panel = document.getElementById("notices");
const key = `notices.${panel.dataset.user}`;
let unsaved = "[]"; // for a browser without storage

const store = {
  read: () => JSON.parse(load(key) ?? unsaved),
  write(notices) {
    unsaved = JSON.stringify(notices.slice(0, KEPT_MAX));
    save(key, unsaved);
    show();
  },
};
const show = () => import(panel.dataset.panel).then((module) => module.show(store)).catch(console.warn);

function add(notice) {
  const id = notice.receipt ?? notice.title;
  store.write([{ id, pending: "receipt" in notice, ...notice }, ...store.read().filter((each) => each.id !== id)]);
}

// htmx's later events do not reach the document if the button has been removed.
document.addEventListener("htmx:beforeSend", ({ detail: { xhr } }) =>
  xhr.addEventListener("load", () => {
    const notice = xhr.getResponseHeader("Quire-Notice");
    if (notice) add(JSON.parse(notice));
  }),
);
document.addEventListener("quire:task-started", ({ detail }) => add({ receipt: detail }));
addEventListener("storage", (event) => event.key?.endsWith(key) && show());
if (store.read().length) show();

// The task bar is the same for all users, so the guests' names arrive separately (datacenter/tasks/live.py).
document.getElementById("drawer").addEventListener("quire:morphed", () => {
  const names = JSON.parse(document.getElementById("task-names").dataset.names ?? "{}");
  for (const place of document.querySelectorAll("[data-name-of]")) {
    const name = names[place.dataset.nameOf];
    place.textContent = name ? ` (${name})` : "";
  }
});
