// Shows the last failure on a guest's page, unless this user dismissed it in this browser.
const KEY = `quire.dismissed-failures.${document.getElementById("notices").dataset.user}`;
const KEPT_MAX = 200;
let dismissed = [];

function update() {
  const banner = document.getElementById("guest-failure");
  if (banner) banner.hidden = dismissed.includes(banner.dataset.task);
}

function dismiss(...tasks) {
  dismissed.push(...tasks);
  try {
    dismissed = [...JSON.parse(localStorage.getItem(KEY) ?? "[]"), ...tasks].slice(-KEPT_MAX);
    localStorage.setItem(KEY, JSON.stringify(dismissed));
  } catch {
    // Without storage the banner returns after a reload.
  }
  update();
}

document.addEventListener("click", ({ target }) => {
  if (!target.closest("#guest-failure button")) return;
  dismiss(target.closest("#guest-failure").dataset.task);
  document.getElementById("content").focus({ preventScroll: true });
});
for (const name of ["quire:morphed", "htmx:afterSwap", "htmx:historyRestore"]) document.addEventListener(name, update);
dismiss();
