// Search, filters, order and groups of the guest table. `query` is a URLSearchParams; nothing here touches the page.
const collator = new Intl.Collator(document.documentElement.lang, { numeric: true, sensitivity: "base" });
const STATUS_ORDER = ["running", "paused", "suspended", "io-error", "hibernated", "stopped", "template", "unknown"];

export const memoryShare = (guest) => (guest.started_s && guest.maxmem ? (guest.mem ?? 0) / guest.maxmem : undefined);
export const cpuShare = (guest) => (guest.started_s ? (guest.cpu ?? 0) : undefined);
export const byName = collator.compare;

// The values of a guest that each filter matches.
export const FILTERS = {
  status: (guest) => [guest.status, guest.lock && "locked"],
  type: (guest) => [guest.type],
  node: (guest) => [guest.node],
  pool: (guest) => [guest.pool],
  tag: (guest) => guest.tags ?? [],
  ha: (guest) => [guest.ha ? "yes" : "no"],
  backup: (guest) => [!guest.backup_s && "never", guest.backup_status?.replace("drill-", "")],
};

const SORT_KEYS = new Map(
  Object.entries({
    name: (guest) => guest.name,
    id: (guest) => guest.vmid,
    type: (guest) => guest.type,
    status: (guest) => STATUS_ORDER.indexOf(guest.status) * 1e10 + (guest.started_s ?? 0),
    node: (guest) => guest.node,
    cpu: cpuShare,
    memory: memoryShare,
    ip: (guest) => guest.addresses?.[0],
    uptime: (guest) => guest.started_s && -guest.started_s,
    ha: (guest) => Number(!guest.ha),
    backup: (guest) => guest.backup_s ?? 0,
    tags: (guest) => guest.tags?.join(" "),
    pool: (guest) => guest.pool,
    cpus: (guest) => guest.cpus,
    maxmem: (guest) => guest.maxmem,
    maxdisk: (guest) => guest.maxdisk,
  }),
);

// ?sort=cpu, or ?sort=-cpu for descending.
export function orderOf(query) {
  const text = query.get("sort") ?? "";
  const key = text.replace(/^-/, "");
  return SORT_KEYS.has(key) ? { key, descending: text !== key } : { key: "name", descending: false };
}

// Guests without a value come last in both directions.
export function sorted(guests, query) {
  const { key, descending } = orderOf(query);
  const compare = (one, other) => {
    if (one === undefined || other === undefined) return (one === undefined) - (other === undefined);
    return (typeof one === "number" ? one - other : collator.compare(one, other)) * (descending ? -1 : 1);
  };
  return guests
    .map((guest) => [SORT_KEYS.get(key)(guest), guest])
    .sort((one, other) => compare(one[0], other[0]) || one[1].vmid - other[1].vmid)
    .map(([, guest]) => guest);
}

const searchTexts = new WeakMap();

function searchText(guest) {
  if (!searchTexts.has(guest)) {
    searchTexts.set(guest, [guest.name, guest.vmid, guest.node, guest.pool, guest.addresses, guest.tags].flat().join(" ").toLowerCase());
  }
  return searchTexts.get(guest);
}

export function matcher(query) {
  const words = (query.get("q") ?? "").toLowerCase().split(/\s+/).filter(Boolean);
  const filters = Object.entries(FILTERS).flatMap(([name, values]) => (query.get(name) ? [[values, query.get(name)]] : []));
  return (guest) => words.every((word) => searchText(guest).includes(word)) && filters.every(([values, wanted]) => values(guest).includes(wanted));
}

// The table's rows: guests, and with ?group= a { group, count } before the guests of each group.
export function grouped(guests, query, labels) {
  const field = query.get("group");
  if (!["node", "status", "type", "pool"].includes(field)) return guests;
  const groups = new Map();
  for (const guest of guests) {
    const name = field === "status" || field === "type" ? labels[guest[field]] : (guest[field] ?? labels.none);
    if (!groups.has(name)) groups.set(name, []);
    groups.get(name).push(guest);
  }
  return [...groups.keys()].sort(byName).flatMap((group) => [{ group, count: groups.get(group).length }, ...groups.get(group)]);
}
