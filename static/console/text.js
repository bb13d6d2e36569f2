// A serial port or a node's shell as a terminal, by xterm.js. Its output stays when the connection ends.
import { Terminal } from "../vendor/xterm.js";
import { FitAddon } from "../vendor/xterm-fit.js";

const SENT = { "Ctrl+C": "\x03", "Ctrl+D": "\x04", "Ctrl+Z": "\x1a", "Ctrl+L": "\x0c", Esc: "\x1b", Tab: "\t", "↑": "\x1b[A", "↓": "\x1b[B" };
const LINES_KEPT = 5000;

const encoder = new TextEncoder();
let terminal, line, isShell;
document.head.append(Object.assign(document.createElement("link"), { rel: "stylesheet", href: new URL("../vendor/xterm.css", import.meta.url) }));

export function attach(place, socket, opened) {
  terminal ??= made(place);
  line = socket;
  isShell = "shell" in place.dataset;
  sendSize();
  socket.onmessage = (event) => terminal.write(new Uint8Array(event.data));
  opened();
}

function made(place) {
  const fresh = new Terminal({
    cursorBlink: !matchMedia("(prefers-reduced-motion: reduce)").matches,
    fontFamily: getComputedStyle(place).fontFamily,
    fontSize: 14,
    scrollback: LINES_KEPT,
    theme: { background: "#101418", foreground: "#dfe4ea" },
  });
  const size = new FitAddon();
  fresh.loadAddon(size);
  fresh.open(place);
  new ResizeObserver(() => size.fit()).observe(place);
  fresh.onData(send);
  fresh.onResize(sendSize);
  return fresh;
}

// A shell's input is framed, so that it can carry the size: cluster/guests/terminal.py.
function send(text) {
  write(isShell ? `0:${encoder.encode(text).length}:${text}` : text);
}

function sendSize() {
  if (isShell) write(`1:${terminal.cols}:${terminal.rows}:`);
}

function write(text) {
  if (line.readyState === WebSocket.OPEN) line.send(encoder.encode(text));
}

export const focus = () => terminal?.focus();

// A serial port knows nothing of sizes: the shell is told by its own command.
export function press(name) {
  send(name === "size" ? `stty rows ${terminal.rows} cols ${terminal.cols}\r` : SENT[name]);
}

export const refusal = () => "";

export async function type(text) {
  send(text.replace(/\r?\n/g, "\r"));
}
