// Applies the theme that the user chose in the web UI, and shows the results of MkDocs' search worker.
const RESULTS_MAX = 50;

try {
  document.documentElement.dataset.theme = localStorage.getItem("quire.theme") ?? "";
} catch {
  // Without storage, the system's theme applies.
}

document.addEventListener("DOMContentLoaded", () => {
  for (const scrollable of document.querySelectorAll("pre, table")) scrollable.tabIndex = 0;
  const list = document.getElementById("search-results");
  const text = new URLSearchParams(location.search).get("q")?.trim();
  if (list && text) search(text, list, document.getElementById("search-status"));
});

function search(text, list, status) {
  document.querySelector("[name=q]").value = text;
  if (location.protocol === "file:") {
    status.textContent = "To search, open the manual with Help in the web UI.";
    return;
  }
  status.textContent = "Searching…";
  const query = text.replace(/[:^~+*\\-]/g, " ").trim(); // lunr's operators, which also occur in options and volume IDs
  const worker = new Worker("search/worker.js");
  worker.onerror = () => {
    status.textContent = "The search failed. Reload the page.";
  };
  worker.onmessage = ({ data }) => {
    if (data.allowSearch) worker.postMessage({ query: query || "?" });
    if (!data.results) return;
    const results = data.results.filter((result) => result.location.includes("#")); // whole pages repeat their sections
    list.replaceChildren(...results.slice(0, RESULTS_MAX).map(resultItem));
    status.textContent = `${results.length ? "Best matches" : "No results"} for “${text}”`;
    worker.terminate();
  };
  worker.postMessage({ init: true });
}

function resultItem({ location, title, summary }) {
  const element = (name, properties) => Object.assign(document.createElement(name), properties);
  const item = element("li");
  item.append(
    element("a", { href: location, textContent: title }),
    element("small", { textContent: location.split(".html")[0] }),
    element("p", { textContent: summary && `${summary}…` }),
  );
  return item;
}
