// The dialog that changes a host interface: selects nodes, and shows the errors of the check next to their fields.
const nodeBoxes = (form) => [...form.querySelectorAll("[name=nodes]")];

// Only the selected nodes need an address.
function showAddresses(form) {
  for (const { value, checked } of nodeBoxes(form)) {
    for (const name of [`cidr-${value}`, `cidr6-${value}`]) form.elements[name]?.closest(".field").classList.toggle("net-unselected", !checked);
  }
}

function prepare() {
  const template = document.querySelector("[data-node-toggle]");
  if (!template) return;
  const form = template.closest("form");
  const boxes = nodeBoxes(form);
  if (boxes.length > 3) boxes[0].closest(".choices").after(template.content);
  template.remove();
  showAddresses(form);
}

// Unlike a refused submission, a check neither moves the focus nor marks a field that is merely empty.
function showErrors(results) {
  const form = results.closest("form");
  const errors = new Map([...results.querySelectorAll("[data-check-error]")].map((each) => [each.dataset.checkError, each.textContent]));
  for (const slot of form.querySelectorAll("[data-error-for]")) {
    const text = errors.get(slot.dataset.errorFor) ?? "";
    if (!text && !("fromCheck" in slot.dataset)) continue;
    slot.textContent = text;
    slot.toggleAttribute("data-from-check", Boolean(text));
    const field = form.querySelector(`[aria-describedby~="${slot.id}"]`);
    if (text) field?.setAttribute("aria-invalid", "true");
    else field?.removeAttribute("aria-invalid");
  }
}

document.addEventListener("htmx:afterSwap", ({ target }) => (target.matches("[data-check]") ? showErrors(target) : prepare()));
document.addEventListener("input", ({ target }) => target.closest(".net-change") && showAddresses(target.form));
document.addEventListener("click", ({ target }) => {
  if (!target.matches("[data-all-nodes]")) return;
  const boxes = nodeBoxes(target.form);
  const checked = !boxes.every((box) => box.checked);
  for (const box of boxes) box.checked = checked;
  boxes[0].dispatchEvent(new Event("input", { bubbles: true }));
});
prepare();
