// The guests that the user may see, kept current over the live socket. The sending end is datacenter/machines/stream.py.
const guests = new Map();
const listeners = new Set();
let loaded = false;
let clockOffset = 0;

// Calls `listener(guests, changed)` after every update: `guests` maps IDs to guests, and `changed` is false if only CPU
// and memory usage changed. Returns a function that ends the subscription.
export function watchGuests(listener) {
  listeners.add(listener);
  if (listeners.size === 1) subscribe(true);
  else if (loaded) listener(guests, true);
  return () => listeners.delete(listener) && !listeners.size && subscribe(false);
}

// Unix time by the node's clock, which the times in a guest refer to.
export const now = () => Date.now() / 1000 + clockOffset;

export function setClock(nodeTime) {
  clockOffset = nodeTime - Date.now() / 1000;
}

function subscribe(wanted) {
  loaded = false;
  document.dispatchEvent(new CustomEvent("quire:send", { detail: { guests: wanted } }));
}

document.addEventListener("htmx:wsOpen", () => listeners.size && subscribe(true));

document.addEventListener("quire:data", ({ detail }) => {
  if (!detail.guests) return;
  const { all, changed = [], usage = [], removed = [] } = detail.guests;
  if (!all && !loaded) return; // left over from an earlier subscription
  if (all) guests.clear();
  loaded = true;
  setClock(detail.now_s);
  for (const guest of all ?? changed) guests.set(guest.vmid, guest);
  for (const [vmid, cpu, mem] of usage) Object.assign(guests.get(vmid), { cpu, mem });
  for (const vmid of removed) guests.delete(vmid);
  for (const listener of listeners) listener(guests, Boolean(all || changed.length || removed.length));
});
