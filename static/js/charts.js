// Loads the charts' script for pages that have a chart panel. On a phone that waits until the panel is scrolled into view.
const SCRIPT = new URL("../charts/panel.js", import.meta.url);
let script = null;

async function attach() {
  observer.disconnect();
  script ??= import(SCRIPT);
  (await script).attach();
}

const observer = new IntersectionObserver((entries) => entries.some((entry) => entry.isIntersecting) && attach());

function watch() {
  const panel = document.querySelector("[data-charts]");
  observer.disconnect();
  if (script || (panel && matchMedia("(width > 700px)").matches)) attach();
  else if (panel) observer.observe(panel);
}

document.addEventListener("htmx:afterSwap", watch);
document.addEventListener("htmx:historyRestore", watch);
watch();
