// The user's display preferences, stored in this browser. head.js applies them before the first paint.
export function save(name, value) {
  try {
    localStorage.setItem(`quire.${name}`, value);
  } catch {
    // Without storage the preference lasts until the page is reloaded.
  }
}

export function load(name) {
  try {
    return localStorage.getItem(`quire.${name}`);
  } catch {
    return null;
  }
}
