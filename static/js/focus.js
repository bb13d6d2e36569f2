// The focus outlives what it was in: when a change puts a part of the page anew, it goes to the same control there.
// What is the same control is told by its id, or by what it does within the nearest part that is still there.
const DOES = ["hx-get", "hx-post", "hx-delete", "href", "name", "value", "for", "aria-label", "popovertarget"];

export function placeOf(control) {
  const around = [];
  for (let part = control.parentElement?.closest("[id]"); part; part = part.parentElement?.closest("[id]")) around.push(part.id);
  return { control, around, did: does(control) };
}

// The control itself, or its equivalent if it was replaced, or null. Morphing may also reuse a control without an id
// for a neighbour, and Enter must not then act on another object.
export function foundAgain({ control, around, did }) {
  if (control.isConnected && (control.id || does(control) === did)) return control;
  if (control.id) return document.getElementById(control.id);
  const part = around.map((id) => document.getElementById(id)).find(Boolean) ?? document;
  return [...part.querySelectorAll(control.localName)].find((other) => does(other) === did) ?? (control.isConnected ? control : null);
}

function does(control) {
  const told = DOES.map((name) => control.getAttribute(name));
  return told.some(Boolean) ? told.join("\n") : control.textContent.trim().slice(0, 200);
}

let place = null;
for (const name of ["htmx:wsBeforeMessage", "htmx:beforeSwap"]) {
  document.addEventListener(name, () => {
    const at = document.activeElement;
    if (at && at !== document.body) place = placeOf(at);
  });
}
for (const name of ["htmx:wsAfterMessage", "htmx:afterSwap"]) {
  document.addEventListener(name, () => {
    if (place && [document.body, place.control].includes(document.activeElement)) {
      const control = foundAgain(place);
      if (!control) return; // a guest that moves may return with a later update
      if (control !== document.activeElement) control.focus({ preventScroll: true });
    }
    place = null;
  });
}
for (const name of ["pointerdown", "keydown"]) document.addEventListener(name, () => (place = null), true);
