// Offers known tags below a text field. A click adds or removes one, and typing the start of a tag narrows the offer.
const SHOWN_MAX = 16;
const attached = new WeakSet();

export async function attach(input) {
  if (attached.has(input)) return;
  attached.add(input);
  const response = await fetch("/menus/tags", { signal: AbortSignal.timeout(30000) }).catch(() => null);
  const offer = response?.ok && (await response.json().catch(() => null));
  if (offer?.tags?.length) show(input, offer); // otherwise the field still takes text
}

function show(input, { label, tags, case_sensitive: caseSensitive }) {
  const key = (tag) => (caseSensitive ? tag : tag.toLowerCase());
  const entered = () => input.value.split(/[\s,;]+/).filter(Boolean);
  const has = (tag) => entered().map(key).includes(key(tag));
  const picker = Object.assign(document.createElement("div"), { className: "tag-picker", role: "toolbar", ariaLabel: label });
  let prefix = ""; // the unfinished last word, which a click completes

  function list() {
    picker.replaceChildren(...tags.filter((tag) => key(tag).startsWith(prefix)).slice(0, SHOWN_MAX).map(button));
    mark(picker.firstChild);
  }

  function mark(tabStop) {
    for (const each of picker.children) Object.assign(each, { ariaPressed: has(each.value), tabIndex: each === tabStop ? 0 : -1 });
  }

  input.addEventListener("input", () => {
    const word = key(input.value.split(/[\s,;]/).at(-1));
    const completions = tags.map(key).filter((tag) => tag.startsWith(word));
    prefix = completions.length && !completions.includes(word) ? word : "";
    list();
  });
  picker.addEventListener("click", ({ target }) => {
    const clicked = target.closest("button");
    if (!clicked) return;
    const others = (prefix ? entered().slice(0, -1) : entered()).filter((tag) => key(tag) !== key(clicked.value));
    input.value = (has(clicked.value) && !prefix ? others : [...others, clicked.value]).join(", ");
    input.dispatchEvent(new Event("change", { bubbles: true }));
    if (!prefix) return mark(clicked);
    prefix = "";
    list();
    input.focus();
  });
  picker.addEventListener("keydown", ({ key: pressed, target }) => {
    const next = { ArrowLeft: target.previousSibling, ArrowRight: target.nextSibling }[pressed];
    if (!next) return;
    mark(next);
    next.focus();
  });
  list();
  input.after(picker);
}

function button(name) {
  const tag = Object.assign(document.createElement("quire-tag"), { className: "badge", textContent: name });
  const element = Object.assign(document.createElement("button"), { type: "button", value: name, translate: false });
  tag.setAttribute("name", name);
  element.append(tag);
  return element;
}
