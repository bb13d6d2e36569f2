// The disk selection of templates/ceph/_disks.html.
const disksIn = (root) => [...root.querySelectorAll("[data-disks-of]:not([hidden]) [data-path]")];
const selectedIn = (root) => disksIn(root).filter((disk) => disk.checked);
const scopeOf = (box) => box.closest("[data-disks-of], [data-disks]");

export function watchDisks(form) {
  const picker = form.querySelector("[data-disks]");
  if (!picker) return;
  picker.addEventListener("change", ({ target }) => {
    if (target.matches("[data-all]")) for (const disk of disksIn(scopeOf(target))) disk.checked = target.checked;
    picker.querySelector(".field-error").replaceChildren();
  });
  // Selecting a node shows other disks, after this event has reached forms.js.
  form.addEventListener("change", () => setTimeout(update, 0, picker));
  update(picker);
}

export function hasRequiredDisks(step) {
  const picker = step.querySelector("[data-disks]");
  if (!picker) return true;
  update(picker);
  const error = picker.querySelector("[data-required]");
  if (!error || selectedIn(picker).length) return true;
  error.textContent = error.dataset.required;
  picker.querySelector("[aria-describedby]")?.focus();
  return false;
}

function update(picker) {
  const output = picker.querySelector("output");
  if (!output) return; // radio buttons submit themselves
  for (const box of picker.querySelectorAll("[data-all]")) {
    const count = selectedIn(scopeOf(box)).length;
    box.checked = count > 0 && count === disksIn(scopeOf(box)).length;
    box.indeterminate = count > 0 && !box.checked;
  }
  const selected = selectedIn(picker);
  picker.querySelector("[type=hidden]").value = selected.map((disk) => disk.value).join();
  output.value = output.dataset.text.replace("{disks}", selected.length).replace("{nodes}", new Set(selected.map(scopeOf)).size);
}
