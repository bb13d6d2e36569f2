// The Summary's map of guests on nodes: sizes and colours its blocks, and moves the focus with the arrow keys.
// The content security policy forbids style attributes, so the widths are set here. Dragging is in js/drag.js.
const LOAD_FROM = [15, 50, 85]; // percent, as in the legend
const ROW = 1000;

function paint() {
  const loads = JSON.parse(document.getElementById("map-loads")?.dataset.loads ?? "null");
  if (!loads) return;
  for (const track of document.querySelectorAll(".map-track")) {
    let total = 0;
    for (const block of track.children) {
      total += Number(block.dataset.width);
      setProperty(block, "--width", block.dataset.width);
      if (block.dataset.vmid) colour(block, loads[block.dataset.vmid] ?? 0);
    }
    setProperty(track, "--rest", Math.max(0, ROW - total));
    setProperty(track, "--count", track.children.length || 1);
    if (!track.querySelector("[tabindex='0']")) track.querySelector(".map-guest")?.setAttribute("tabindex", "0");
  }
}

function colour(block, load) {
  const { vmid, memory, status } = block.dataset;
  const level = String(LOAD_FROM.filter((from) => load >= from).length);
  const title = `${block.firstChild.textContent} (${vmid}) · ${memory}${status === "running" ? ` · CPU ${load} %` : ""}`;
  if (block.dataset.load !== level) block.dataset.load = level;
  if (block.title !== title) block.title = title;
}

function setProperty(element, name, value) {
  if (element.style.getPropertyValue(name) !== String(value)) element.style.setProperty(name, value);
}

let isDue = false;
function paintSoon() {
  if (isDue) return;
  isDue = true;
  requestAnimationFrame(() => {
    isDue = false;
    paint();
  });
}

document.addEventListener("quire:morphed", ({ target }) => target.closest?.("#map-slot") && paintSoon());
document.addEventListener("htmx:afterSwap", paintSoon);
document.addEventListener("htmx:historyRestore", paintSoon);

// Each row is one tab stop.
document.addEventListener("keydown", (event) => {
  const block = event.target.closest?.(".map-guest");
  if (!block || event.ctrlKey || event.metaKey || event.altKey) return;
  const blocks = [...block.parentElement.querySelectorAll(".map-guest")];
  const at = blocks.indexOf(block);
  const next = blocks.at({ ArrowRight: (at + 1) % blocks.length, ArrowLeft: at - 1, Home: 0, End: -1 }[event.key] ?? at);
  if (event.key === "Enter" || event.key === " ") block.click();
  else if (next === block) return;
  event.preventDefault();
  for (const each of blocks) each.tabIndex = each === next ? 0 : -1;
  next.focus();
});

paint();
