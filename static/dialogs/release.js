// The dialog that uploads a release through the API, and then opens the task that verifies it.
const UPLOAD_MS = 3_600_000;
const BYTES_MAX = 512 << 20; // the node closes the connection of a larger upload, and a browser then shows no reason

export function begin(dialog) {
  const form = dialog.querySelector("form");
  const button = form.querySelector("[type=submit]");
  const progress = form.querySelector("progress");
  const request = new XMLHttpRequest(); // fetch does not report an upload's progress
  const fail = (textContent) => {
    const error = Object.assign(document.createElement("p"), { className: "form-error", textContent });
    form.querySelector(".form-errors").replaceChildren(error);
    [button.disabled, progress.hidden] = [false, true];
    form.elements.filename.focus();
  };
  request.upload.onprogress = ({ loaded, total }) => (progress.value = loaded / total);
  request.onerror = request.ontimeout = () => fail(form.dataset.lost);
  request.onload = () => {
    const { status, response } = request;
    if (status === 200) htmx.ajax("GET", `/tasks/${encodeURIComponent(response.data)}`, { source: "#dialog-slot" });
    else fail(status === 413 ? form.dataset.large : (response?.message ?? `HTTP ${status}`));
  };
  dialog.addEventListener("close", () => request.abort());
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    const size = form.elements.filename.files[0]?.size;
    if (!size || size > BYTES_MAX) return fail(size ? form.dataset.large : form.dataset.empty);
    form.querySelector(".form-errors").replaceChildren();
    [button.disabled, progress.hidden] = [true, false];
    request.open("POST", form.dataset.url);
    Object.assign(request, { responseType: "json", timeout: UPLOAD_MS });
    for (const header of Object.entries(JSON.parse(document.body.getAttribute("hx-headers")))) request.setRequestHeader(...header);
    request.setRequestHeader("X-Quire-Language", document.documentElement.lang);
    request.send(new FormData(form));
  });
  button.disabled = false;
}
