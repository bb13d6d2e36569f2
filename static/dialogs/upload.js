// The dialog that uploads an image. The API's form travels in parts; each answer says how much the node has, and the
// next part begins there. The same file has the same name for the node, so that it goes on after any break.
const FIRST_BYTES = 64 << 10; // small: the node may have it already
const PART_BYTES = 8 << 20;
const PART_MS = 600_000;
const TRIES = 100;
const PAUSE_MS = 3000;
const QCOW2 = 0x514649fb;
const CONTENT = { iso: "iso", tar: "vztmpl" };
const ENDINGS = /\.(iso|tar|qcow2|img|raw|vmdk|vdi|vhdx?)(\.(xz|gz|zst|bz2))?$|\.(ova|ovf|vmx)$/i;

export function begin(dialog) {
  const form = dialog.querySelector("form");
  const button = form.querySelector("[type=submit]");
  const closed = new AbortController();
  dialog.addEventListener("close", () => closed.abort());
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    button.disabled = true;
    try {
      await upload(form, closed.signal);
      dialog.close();
    } catch (error) {
      say(form, error.message);
      button.disabled = false;
      form.elements.file.focus();
    }
  });
  button.disabled = false;
}

async function upload(form, closed) {
  const [file] = form.elements.file.files;
  if (!file?.size || !ENDINGS.test(file.name)) throw new Error(form.dataset.wrong);
  const [node, storage] = form.elements.place.value.split("/");
  const key = await keyOf(file);
  const { name, content } = await volumeOf(file);
  if (!(await holds(node, storage, content))) throw new Error(form.dataset.content);
  if (await exists(node, storage, content, name)) throw new Error(form.dataset.exists);
  const whole = formOf(file, name, content, key);
  const progress = Object.assign(form.querySelector("progress"), { hidden: false, max: whole.size });
  for (let offset = 0, failed = 0; typeof offset === "number"; ) {
    progress.value = offset;
    const query = new URLSearchParams({ upload: key, offset, total: whole.size });
    const answer = await fetch(`/api2/json/nodes/${node}/storage/${storage}/upload?${query}`, {
      method: "POST",
      headers: JSON.parse(document.body.getAttribute("hx-headers")),
      body: whole.slice(offset, offset + (offset ? PART_BYTES : FIRST_BYTES), whole.type),
      signal: AbortSignal.any([closed, AbortSignal.timeout(PART_MS)]),
    }).catch(() => null);
    closed.throwIfAborted();
    if (!answer || [502, 504].includes(answer.status)) {
      if (++failed === TRIES) throw new Error(form.dataset.givenUp);
      say(form, form.dataset.lost);
      await new Promise((done) => setTimeout(done, PAUSE_MS));
      continue;
    }
    const told = await answer.json().catch(() => ({}));
    if (!answer.ok) throw new Error(Object.values(told.errors ?? {})[0] ?? told.message ?? `HTTP ${answer.status}`);
    say(form, "");
    [offset, failed] = [told.data, 0]; // in the end, the task that takes it in
    if (typeof offset === "string") document.dispatchEvent(new CustomEvent("quire:task-started", { detail: offset }));
  }
}

async function keyOf(file) {
  const about = new Blob([`${file.name} ${file.size} ${file.lastModified}`, file.slice(0, FIRST_BYTES)]);
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-256", await about.arrayBuffer()));
  return [...digest].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}

// A name that ends in .img says nothing of the format; the first bytes do.
async function volumeOf(file) {
  const isQcow2 = file.size >= 4 && new DataView(await file.slice(0, 4).arrayBuffer()).getUint32(0) === QCOW2;
  const name = file.name.normalize().replace(/\.img$/i, isQcow2 ? ".qcow2" : ".raw").replace(/[^\p{L}\p{M}\p{N}_.+=-]/gu, "_");
  return { name, content: CONTENT[ENDINGS.exec(name)[1]?.toLowerCase()] ?? "import" };
}

// The API would refuse the wrong content type only after the whole file has been sent.
async function holds(node, storage, content) {
  const answer = await fetch(`/api2/json/nodes/${node}/storage/${storage}/status`).catch(() => null);
  return !answer?.ok || (await answer.json()).data.content.split(",").includes(content);
}

// The API replaces a file of the same name. If the list cannot be read, the upload itself reports why.
async function exists(node, storage, content, name) {
  const answer = await fetch(`/api2/json/nodes/${node}/storage/${storage}/content?content=${content}`).catch(() => null);
  const volumes = answer?.ok ? (await answer.json()).data : [];
  return volumes.some((volume) => volume.volid === `${storage}:${content}/${name}`);
}

function formOf(file, name, content, boundary) {
  const head = (field) => `--${boundary}\r\nContent-Disposition: form-data; ${field}\r\n\r\n`;
  const parts = [head('name="content"'), content, "\r\n", head(`name="filename"; filename="${name}"`), file, `\r\n--${boundary}--\r\n`];
  return new Blob(parts, { type: `multipart/form-data; boundary=${boundary}` });
}

function say(form, textContent) {
  const sentence = Object.assign(document.createElement("p"), { className: "form-error", textContent });
  form.querySelector(".form-errors").replaceChildren(...(textContent ? [sentence] : []));
}
