// A machine's screen, by noVNC. Keys go as those of an English keyboard, for that is what the machine has.
import RFB from "../vendor/novnc.js";
import { t } from "../js/words.js";

const PAUSE_MS = 15; // between two letters: a machine's keyboard keeps few of them
const SHIFT = [0xffe1, "ShiftLeft"];
const SHIFTED = /[A-Z~!@#$%^&*()_+{}|:"<>?]/;
const NAMED = {
  Ctrl: [0xffe3, "ControlLeft"], Alt: [0xffe9, "AltLeft"], Shift: SHIFT, Super: [0xffeb, "MetaLeft"],
  Del: [0xffff, "Delete"], Backspace: [0xff08, "Backspace"], Tab: [0xff09, "Tab"], Enter: [0xff0d, "Enter"],
  Esc: [0xff1b, "Escape"], Print: [0xff61, "PrintScreen"],
};
const SIGNS = { "\n": NAMED.Enter, "\t": NAMED.Tab };

let rfb;

export function attach(place, socket, opened) {
  rfb = new RFB(place, socket);
  rfb.scaleViewport = true;
  rfb.background = "transparent";
  rfb.addEventListener("connect", opened);
}

export const focus = () => rfb?.focus();

// "Ctrl+Alt+Del": all down in their order, and up in the other.
export function press(combination) {
  const keys = combination.split("+").map((name) => NAMED[name] ?? functionKey(name));
  for (const [sign, code] of keys) rfb.sendKey(sign, code, true);
  for (const [sign, code] of keys.reverse()) rfb.sendKey(sign, code, false);
}

function functionKey(name) {
  return [0xffbd + Number(name.slice(1)), name];
}

// Why a text cannot be typed, if it cannot.
export function refusal(text) {
  const strange = text.match(/[^\x20-\x7e\n\t]/u);
  return strange ? t("The character %s cannot be sent with the US keyboard layout.").replace("%s", strange[0]) : "";
}

export async function type(text) {
  const typedInto = rfb;
  for (const letter of text) {
    if (rfb !== typedInto) return; // the rest would go to whatever is there after a new start
    const shifted = SHIFTED.test(letter);
    if (shifted) rfb.sendKey(...SHIFT, true);
    rfb.sendKey(...(SIGNS[letter] ?? [letter.codePointAt(0), null]));
    if (shifted) rfb.sendKey(...SHIFT, false);
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}
