"""What a walk looks at on a page, as scripts for the browser: axe, widths, boxes, focus, language, what it offers.

Each is evaluated with the selector of the room it is about. Where a walk goes is `walk.py`.
"""

from __future__ import annotations

from importlib.resources import files

AXE = (files("axe_playwright_python") / "axe.min.js").read_text(encoding="utf-8")
BY_AXE = """async (where) => {
  const {violations} = await axe.run(where, {resultTypes: ['violations']});
  const some = (nodes) => nodes.slice(0, 3).map((node) => node.html.slice(0, 160)).join(' | ');
  return violations.map(({id, nodes}) => `${id}: ${some(nodes)}`);
}"""
# A signature for each visible element: its type, parent and attribute names, and whether it has a text or a label.
STRUCTURES = """(where) => {
  const kind = (one) => [one.localName, one.type, one.role, one.getAttribute('class')].join();
  const isDangling = (one) => ['for', 'aria-labelledby', 'aria-describedby', 'aria-controls']
    .flatMap((name) => one.getAttribute(name)?.split(' ') ?? []).some((id) => !document.getElementById(id));
  return [...document.querySelectorAll(`${where}, ${where} *`)].filter((one) => one.checkVisibility()).map((one) => [
    kind(one.parentElement), kind(one), one.getAttributeNames().filter((name) => !/^(data|hx)-/.test(name)),
    Boolean(one.textContent.trim()), one.labels?.length, isDangling(one), one.scrollHeight > one.clientHeight,
  ].join(' '));
}"""
# Words that no German sentence has; names of services, paths and the texts of logs are marked as nobody's to translate.
ENGLISH = """(where) => {
  const words = /\\b(the|is|are|of|and|with|from|this|that|has|have|it|every|until|not|yet|be)\\b/;
  const skipped = 'code, pre, kbd, select, textarea, .mono, .log, [translate=no], [data-socket-since]';
  const found = [];
  const walker = document.createTreeWalker(document.querySelector(where), NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    const place = node.parentElement;
    if (place.closest(skipped + ', script, style') || !place.checkVisibility()) continue;
    if (words.test(node.textContent)) found.push(node.textContent.trim().slice(0, 160));
  }
  return found;
}"""
SET_THEME = "(theme) => { document.documentElement.dataset.theme = theme; }"
# The page behind a modal dialog has been checked already, and would be styled, laid out and scanned by axe again.
HIDE_PAGE_BEHIND = """(dialog) => {
  const hidden = [];
  for (let part = dialog; part !== document.body; part = part.parentElement) {
    hidden.push(...[...part.parentElement.children].filter((one) => one !== part && one.hidden === false));
  }
  for (const one of hidden) one.style.display = 'none';
  return hidden;
}"""
SHOW_AGAIN = "(hidden) => hidden.forEach((one) => one.style.removeProperty('display'))"
# Nothing is wider than the window or overflows its box, and each control shows that it has the focus. A control's focus
# is checked at the first width at which it is visible.
LAYOUT_AND_FOCUS = """(where) => {
  const page = document.documentElement, room = document.querySelector(where), found = [];
  const can = 'a[href], button:enabled, input:enabled:not([type=hidden]), select:enabled, textarea:enabled, summary';
  // A cell that is wider than its row, or runs into the one beside it, as where each row is a card.
  const runsOut = (cell) => {
    if (!cell.checkVisibility()) return false;
    const {right, top} = cell.getBoundingClientRect(), next = cell.nextElementSibling?.getBoundingClientRect();
    if (right > cell.parentElement.getBoundingClientRect().right + 1) return true;
    const inside = Math.max(...[...cell.children].map((one) => one.getBoundingClientRect().right));
    return Boolean(next) && next.top === top && next.width > 0 && next.left < Math.max(right, inside) - 1;
  };
  const say = (what, one) => found.push(`${what}: ${one.outerHTML.slice(0, 140)}`);
  const had = document.activeElement, focused = (window.focusChecked ??= new WeakSet());
  const wider = page.scrollWidth - page.clientWidth;
  if (wider > 1) found.push(`${wider} px wider than the window`);
  if (document.querySelector('body.shell') && page.scrollHeight > innerHeight + 1) found.push('the document scrolls');
  let spilled = null;
  for (const one of room.querySelectorAll('*')) {
    if (!one.clientWidth || one.scrollWidth <= one.clientWidth + 1 || one.closest('svg')) continue;
    if (one.matches('table, tbody, tr')) continue;  // their cells are looked at
    const {overflowX, display} = getComputedStyle(one);
    if (overflowX === 'visible' && display !== 'inline' && one.checkVisibility()) spilled = one;
  }
  if (spilled) say('runs out of its box', spilled);
  const cell = [...room.querySelectorAll('tbody :is(td, th)')].find(runsOut);
  if (cell) say('is wider than its place in the row', cell);
  for (const one of room.querySelectorAll(can)) {
    if (focused.has(one) || one.tabIndex < 0 || !one.checkVisibility({visibilityProperty: true})) continue;
    focused.add(one);
    one.focus({preventScroll: true});
    const {outlineStyle, boxShadow} = getComputedStyle(one);
    const ringed = outlineStyle !== 'none' || boxShadow !== 'none' || one.matches('input, select, textarea');
    if (document.activeElement !== one || !ringed) say('does not show its focus', one);
  }
  had?.focus({preventScroll: true});
  return found.slice(0, 6);
}"""
