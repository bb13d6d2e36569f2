// Loads page-specific scripts on demand: an element names its script with data-module="URL".
const load = () => Promise.all([...document.querySelectorAll("[data-module]")].map(({ dataset }) => import(dataset.module)));

document.addEventListener("htmx:afterSwap", load);
document.addEventListener("htmx:historyRestore", load);
export const firstModules = load();
