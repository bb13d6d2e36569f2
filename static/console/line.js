// A console's line: a socket, the one message that says whether it is open, and why it ended. Its other end is
// datacenter/consoles/sockets.py.
import { t } from "../js/words.js";

const REASONS = {
  1012: t("The web service on this node is restarting."),
  4403: t("You have been signed out, or no longer have access to this console."),
  4410: t("The guest has stopped or is restarting."),
};
const NOT_ALLOWED = new Set(["unauthenticated", "forbidden"]);
// What waiting can change: the machine is started, the other node comes back.
const PASSING = new Set(["not-running", "unavailable", "peer", "busy", "not-ready"]);

export class Ended extends Error {
  constructor(sentence, { passes = false, signIn = false } = {}) {
    super(sentence);
    this.passes = passes;
    this.signIn = signIn;
  }
}

export function ended({ code }) {
  const sentence = REASONS[code] ?? t("The connection to this node was lost.");
  return new Ended(sentence, { passes: code !== 4403, signIn: code === 4403 });
}

// The socket once the machine's bytes follow. Rejects with Ended.
export function open(path) {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(`${location.protocol.replace("http", "ws")}//${location.host}${path}`);
    socket.binaryType = "arraybuffer";
    socket.onclose = (event) => reject(ended(event));
    socket.onmessage = (event) => {
      socket.onmessage = socket.onclose = null;
      const { code, message } = JSON.parse(event.data);
      if (!code) resolve(socket);
      else reject(new Ended(message, { passes: PASSING.has(code), signIn: NOT_ALLOWED.has(code) }));
    };
  });
}
