// Reorders firewall rules: drag a rule's handle, or press an arrow key on it. A rule stays in its node's or group's list.
const HANDLE = "[data-reorder]";
const STEPS = { ArrowUp: -1, ArrowDown: 1 };
const RELOAD_MS_MAX = 2000;

let dragged = null;
let sent = null; // the last move: until the table shows it, another one would be refused for its old digest

const ruleOf = (handle) => JSON.parse(handle.dataset.rule);
const isSameList = (one, other) => one.node === other.node && one.group === other.group;

async function move(rule, target) {
  if (sent?.digest === rule.digest && Date.now() < sent.until) return;
  sent = { digest: rule.digest, until: Date.now() + RELOAD_MS_MAX };
  // Rows keep their elements by position, so the target's handle becomes that of the moved rule.
  target.addEventListener("htmx:afterRequest", ({ detail }) => detail.xhr.status === 200 && target.focus(), { once: true });
  const values = { ...rule, to: ruleOf(target).pos };
  await htmx.ajax("POST", target.dataset.reorder, { source: target, target: "#dialog-slot", values }).catch(() => {});
}

function targetIn(row, rule) {
  const handle = rule && row?.querySelector(HANDLE);
  return handle && isSameList(rule, ruleOf(handle)) && ruleOf(handle).pos !== rule.pos ? handle : null;
}

function mark(target) {
  document.querySelector("tr[data-drop]")?.removeAttribute("data-drop");
  if (target) target.closest("tr").dataset.drop = ruleOf(target).pos < dragged.pos ? "before" : "after";
}

document.addEventListener("keydown", (event) => {
  if (!(event.key in STEPS) || !event.target.matches(HANDLE)) return;
  event.preventDefault();
  const row = event.target.closest("tr");
  const rule = ruleOf(event.target);
  const target = targetIn(row.parentElement.rows[row.sectionRowIndex + STEPS[event.key]], rule);
  if (target) move(rule, target);
});
document.addEventListener("dragstart", ({ target, dataTransfer }) => {
  dragged = target.matches?.(HANDLE) ? ruleOf(target) : null;
  if (!dragged) return;
  dataTransfer.setData("text/plain", dragged.pos); // Firefox and Safari start no drag without data
  dataTransfer.setDragImage(target.closest("tr"), 16, 16);
});
document.addEventListener("dragover", (event) => {
  const target = targetIn(event.target.closest?.("tr"), dragged);
  mark(target);
  if (target) event.preventDefault();
});
document.addEventListener("drop", (event) => {
  const target = targetIn(event.target.closest?.("tr"), dragged);
  if (!target) return;
  event.preventDefault();
  move(dragged, target);
});
document.addEventListener("dragend", () => {
  mark(null);
  dragged = null;
});
