// <quire-tag name="prod"> is a coloured tag. Its colours are set here, because pages may not have style attributes.
// The cluster's tag style arrives with the tree (datacenter/shell/live.py).
const PICKER = new URL("../tags/picker.js", import.meta.url);
const source = document.getElementById("tag-style");
let style = null;

// The same result as in Proxmox VE, so that tags keep their colours after a move.
function automatic(name) {
  const hash = [...`${name}prox`].reduce((sum, letter) => (sum * 31 + letter.charCodeAt(0)) | 0, 0);
  return [0, 8, 16].map((shift) => Math.round(((hash >> shift) & 255) * 0.7 + 76.5));
}

// Whichever of black and white has the higher contrast, by WCAG's luminance.
function readableOn(rgb) {
  const [red, green, blue] = rgb.map((value) => ((value / 255 + 0.055) / 1.055) ** 2.4);
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue > 0.179 ? "000" : "fff";
}

function paint(tag) {
  if (!style) return;
  const name = style.case_sensitive ? tag.getAttribute("name") : tag.getAttribute("name").toLowerCase();
  const [, background, text] = style.colors.find(([each]) => each === name) ?? [];
  const rgb = background?.match(/../g).map((pair) => parseInt(pair, 16)) ?? automatic(name);
  tag.style.cssText = `background: rgb(${rgb}); color: #${text || readableOn(rgb)}`;
}

function readStyle() {
  style = JSON.parse(source.textContent || "null");
  document.querySelectorAll("quire-tag").forEach(paint);
}

customElements.define(
  "quire-tag",
  class extends HTMLElement {
    static observedAttributes = ["name"];
    attributeChangedCallback() {
      paint(this);
    }
  },
);
source.addEventListener("quire:morphed", readStyle);
readStyle();

document.addEventListener("htmx:afterSwap", async () => {
  for (const input of document.querySelectorAll("dialog input:is([name=tags], [data-tag-picker]):not([type=hidden], [type=checkbox])")) {
    (await import(PICKER)).attach(input);
  }
});
