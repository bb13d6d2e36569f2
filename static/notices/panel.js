// Displays the notifications above the task bar, and polls those whose tasks still run (datacenter/tasks/results.py).
// A success disappears by itself. A warning or a failure stays until it is dismissed.
const POLL_MS = 1000;
const REQUEST_MS = 20000;
const SUCCESS_MS = 8000;
const ICONS = { running: "running", good: "online", warning: "warning", bad: "offline" };

const panel = document.getElementById("notices");
const words = panel.dataset;
const rows = new Map(); // by ID
const polled = new Set();
const expiring = new Set();
let store;

const dismissAll = element("button", "button button-small notices-clear", words.dismissAll);
dismissAll.addEventListener("click", () => dismiss([...rows.keys()]));

await new Promise((done) => {
  const href = new URL("notices.css", import.meta.url);
  document.head.append(Object.assign(element("link"), { rel: "stylesheet", href, onload: done, onerror: done }));
});

export function show(source) {
  store = source;
  const notices = store.read();
  const visible = notices.filter((notice) => notice.title && !notice.hidden && !isOver(notice));
  for (const [id, row] of rows) {
    if (visible.some((notice) => notice.id === id)) continue;
    row.remove();
    rows.delete(id);
  }
  visible.reverse().forEach(display);
  if (rows.size < 3) dismissAll.remove();
  else if (!dismissAll.isConnected) panel.append(dismissAll);
  for (const { id, pending, level } of notices) {
    if (pending) once(polled, id, poll);
    else if (level === "good") once(expiring, id, expire);
  }
}

// --- state ---

const find = (id) => store.read().find((notice) => notice.id === id);
const remove = (id) => store.write(store.read().filter((notice) => notice.id !== id));
const isOver = ({ id, until }) => until < Date.now() && !rows.has(id);
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

function once(running, id, work) {
  if (running.has(id)) return;
  running.add(id);
  work(id).finally(() => running.delete(id));
}

async function poll(id) {
  for (let delay = 125; find(id)?.pending; delay = Math.min(2 * delay, POLL_MS)) {
    // An open task window shows the same, and a request that fails is repeated.
    if (document.querySelector(".dialog-task")?.dataset.upid !== id) await refresh(id).catch(() => {});
    await pause(delay);
  }
}

async function refresh(id) {
  const options = { headers: { "HX-Request": "true" }, signal: AbortSignal.timeout(REQUEST_MS) };
  const response = await fetch(`/tasks/${encodeURIComponent(id)}/result`, options);
  if (response.status === 404) remove(id);
  if (!response.ok) return;
  const result = await response.json();
  if (!result.pending && result.level !== "good") result.hidden = false;
  store.write(store.read().map((notice) => (notice.id === id && notice.pending ? { ...notice, ...result } : notice)));
}

// The deadline is stored, so that a reload does not restart it.
async function expire(id) {
  const until = Math.min(find(id)?.until ?? Infinity, Date.now() + SUCCESS_MS);
  store.write(store.read().map((notice) => (notice.id === id ? { ...notice, until } : notice)));
  await pause(until - Date.now());
  while (rows.get(id)?.matches(":hover, :focus-within")) await pause(SUCCESS_MS);
  remove(id);
}

// A running task is only hidden, so that its failure is still reported.
function dismiss(ids) {
  const kept = store.read().filter(({ id, pending }) => pending || !ids.includes(id));
  store.write(kept.map((notice) => (ids.includes(notice.id) ? { ...notice, hidden: true } : notice)));
  document.getElementById("content").focus({ preventScroll: true });
}

// The user has seen the result in the task's window.
document.addEventListener(
  "close",
  ({ target }) => {
    const id = target.dataset.upid;
    if (id && store && find(id)?.pending && !target.querySelector("[data-level=running]")) remove(id);
  },
  true,
);

// --- rendering ---

function display(notice) {
  const fresh = render(notice);
  const row = rows.get(notice.id) ?? fresh;
  const isNews = row === fresh || row.className !== fresh.className;
  if (row === fresh) {
    rows.set(notice.id, row);
    row.addEventListener("click", ({ target }) => target.closest(".notice-dismiss") && dismiss([notice.id]));
    panel.prepend(row);
  } else Idiomorph.morph(row, fresh);
  htmx.process(row);
  if (isNews) row.scrollIntoView({ block: "nearest" });
}

function render({ level, title, details, pending, progress, log, open }) {
  const lines = details.map(({ text, log }) => element("p", "notice-detail", text, " ", log ? logLink(log) : ""));
  if (level === "running") for (const line of lines) line.setAttribute("aria-live", "off");
  const bar = withAttributes(element("progress", "task-progress"), { value: progress, "aria-label": title });
  const guest = withAttributes(element("a", "", words.guest), { href: open, "hx-boost": "true", "hx-target": "#content" });
  const close = element("button", "icon-button notice-dismiss", icon("close"));
  return element(
    "div",
    `notice level-${level}`,
    icon(ICONS[level]),
    element("div", "notice-text", element("strong", "", title), ...lines),
    element("div", "notice-links", pending && progress ? bar : "", log ? logLink(log) : "", open ? guest : ""),
    withAttributes(close, { "aria-label": words.dismiss }),
  );
}

function logLink(href) {
  return withAttributes(element("a", "nowrap", words.log), { href, "hx-get": href, "hx-target": "#dialog-slot", "data-dialog": "" });
}

function icon(name) {
  const svg = (tag, attributes) => withAttributes(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes);
  const image = svg("svg", { class: `icon icon-${name}`, "aria-hidden": "true" });
  image.append(svg("use", { href: `#i-${name}` }));
  return image;
}

function element(tag, className = "", ...children) {
  const created = Object.assign(document.createElement(tag), { className });
  created.append(...children);
  return created;
}

function withAttributes(target, attributes) {
  for (const [name, value] of Object.entries(attributes)) target.setAttribute(name, value);
  return target;
}
