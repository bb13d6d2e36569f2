// The guests that the user may see, read from hidden elements of machines/_rows.html, which the live socket keeps current.
// The sending end is datacenter/machines/feed.py.
const PARTS = ["snapshot", "changes", "usage"];
const guests = new Map();
const listeners = new Set();
const parts = {};
const stale = new Set();
let clockOffset = 0;

// Calls `listener(guests, changed)` now, if the page has data, and after every update. `guests` maps IDs to guests, and
// `changed` is false if only CPU and memory usage changed. Returns a function that ends the subscription.
export function watchGuests(listener) {
  listeners.add(listener);
  for (const name of PARTS) stale.add(name);
  update();
  return () => listeners.delete(listener);
}

// Unix time by the node's clock, which a guest's times refer to.
export const now = () => Date.now() / 1000 + clockOffset;

document.addEventListener("quire:morphed", ({ target }) => {
  const name = PARTS.find((each) => target.id === `guest-${each}`);
  if (!name || !listeners.size) return;
  if (!stale.size) queueMicrotask(update);
  stale.add(name);
});

function update() {
  for (const name of stale) parts[name] = JSON.parse(document.getElementById(`guest-${name}`)?.textContent || "null");
  const { snapshot, changes, usage } = parts;
  if (snapshot && stale.has("snapshot")) clockOffset = snapshot.taken_s - Date.now() / 1000;
  const changed = stale.has("snapshot") || stale.has("changes");
  stale.clear();
  if (!snapshot) return;
  if (changed) {
    guests.clear();
    for (const guest of snapshot.guests) guests.set(guest.vmid, guest);
    // A large snapshot travels alone, ahead of its changes.
    if (changes?.taken_s === snapshot.taken_s) {
      for (const guest of changes.changed) guests.set(guest.vmid, guest);
      for (const vmid of changes.removed) guests.delete(vmid);
    }
  }
  for (const [vmid, cpu, mem] of usage ?? []) {
    const guest = guests.get(vmid);
    if (guest?.started_s) [guest.cpu, guest.mem] = [cpu, mem];
  }
  for (const listener of listeners) listener(guests, changed);
}
