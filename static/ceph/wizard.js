// The steps of templates/ceph/_wizard.html. All steps stay in one form, so going back or an error loses no input.
// The form can be submitted only from a review of its current input that found no errors.
import { hasRequiredDisks, watchDisks } from "./disks.js";

export function begin(dialog) {
  const form = dialog.querySelector("form");
  const steps = [...form.querySelectorAll("[data-step]")];
  const names = [...form.querySelectorAll(".ceph-steps li")];
  const [back, forward, review, recheck] = ["back", "forward", "review", "recheck"].map((name) => form.querySelector(`[data-${name}]`));
  const submit = form.querySelector("[type=submit]");
  let current = 0;

  function show(index) {
    current = index;
    for (const [each, step] of steps.entries()) {
      step.hidden = each !== index;
      names[each].ariaCurrent = each === index ? "step" : null;
    }
    back.hidden = index === 0;
    forward.hidden = index === steps.length - 1;
    submit.hidden = !forward.hidden;
    submit.disabled = true;
    review.replaceChildren();
    steps[index].focus();
    form.querySelector(".dialog-body").scrollTop = 0;
    if (forward.hidden) requestReview();
  }

  function requestReview() {
    for (const slot of form.querySelectorAll(".form-errors, .field-error")) slot.replaceChildren();
    for (const field of form.querySelectorAll("[aria-invalid]")) field.removeAttribute("aria-invalid");
    htmx.trigger(review, "review");
  }

  // By now forms.js has moved the errors to their fields, which may be in an earlier step.
  function onResponse({ target }) {
    if (target === review) submit.disabled = submit.hidden || !review.querySelector("[data-reviewed=ok]");
    const invalid = steps.findIndex((step) => step.querySelector(".field-error:not(:empty)"));
    if (!target.matches(".form-errors") || invalid < 0) return;
    show(invalid);
    steps[invalid].querySelector("[aria-invalid=true]")?.focus();
  }

  for (const [index, step] of steps.entries()) Object.assign(step, { tabIndex: -1, role: "group", ariaLabel: names[index].textContent });
  back.addEventListener("click", () => show(current - 1));
  forward.addEventListener("click", () => hasRequiredDisks(steps[current]) && show(current + 1));
  recheck.addEventListener("click", () => show(current));
  form.addEventListener("htmx:afterSettle", onResponse);
  form.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || forward.hidden || !event.target.matches("input, [data-step]")) return;
    event.preventDefault();
    forward.click();
  });
  watchDisks(form);
  forward.disabled = false;
  forward.removeAttribute("data-asking");
}
