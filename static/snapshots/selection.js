// Keeps "Select all" and "Delete selected" in step with the checkboxes of the snapshot list.

function update(event) {
  const all = document.getElementById("snapshots-all");
  if (!all) return;
  const boxes = [...document.querySelectorAll("#snapshot-list [name=snapshot]:enabled")];
  if (event?.target === all) for (const box of boxes) box.checked = all.checked;
  const count = boxes.filter((box) => box.checked).length;
  all.checked = count > 0 && count === boxes.length;
  all.indeterminate = count > 0 && count < boxes.length;
  document.getElementById("snapshots-delete").disabled = count === 0;
}

document.addEventListener("change", update);
document.addEventListener("quire:morphed", () => update());
update();
