"""The translation catalogues, and a check for untranslated text."""

import re
from html.parser import HTMLParser
from pathlib import Path

import polib
import pytest
from django.utils import translation

from datacenter.language import translation as sentences

ROOT = Path(__file__).resolve().parents[2]
CATALOGUES = sorted(ROOT.glob("locale/*/LC_MESSAGES/django.po"))
VOID = {"input", "meta", "link", "br", "hr", "img", "use", "wbr"}
SAID = ("title", "aria-label", "placeholder", "alt", "data-label")
# Names and signs that are nobody's words, and what the simulated cluster is called.
DATA = re.compile(
    r"\b(Quire|Deutsch|English|alpha|beta|gamma|delta|simulated|root|UTC|CPU|ID|IP|MTU|API|GiB|MiB|KiB|ms|min|Ctrl|CSV"
    r"|ACME|localhost|JSON|MAC|OK|QDevice|AAAA|U2F|WebAuthn|OpenID|QR|GET|PUT|POST|DELETE|pam|pve|ha|id|rp)\b"
    r"|\S*[@/.:_\d-]\S*"
)


class Words(HTMLParser):
    """What is read or heard and no catalogue knows, but for logs, code, keys and what is marked as data."""

    def __init__(self) -> None:
        super().__init__()
        self.found: set[str] = set()
        self._silent: list[bool] = [False]
        self._depth = 0  # of translations that are open: one may have elements in it

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = dict(attrs)
        classes = set((given.get("class") or "").split())
        quiet = tag in ("script", "style", "code", "kbd", "pre", "textarea", "option") and given.get("value") != ""
        quiet = quiet or bool(classes & {"mono", "log"}) or given.get("translate") == "no"
        for name in SAID:
            # `Edit: this one` names a row by its data.
            self._look(re.sub(r"^(⟦[^⟦⟧]*⟧): .*", r"\1", given.get(name) or ""), 0)
        if tag not in VOID:
            self._silent.append(self._silent[-1] or quiet)

    def handle_endtag(self, tag: str) -> None:
        if tag not in VOID and len(self._silent) > 1:
            self._silent.pop()

    def handle_data(self, data: str) -> None:
        self._depth = self._look("" if self._silent[-1] else data, self._depth)

    def _look(self, text: str, depth: int) -> int:
        outside = ""
        for sign in text:
            depth += {"⟦": 1, "⟧": -1}.get(sign, 0)
            outside += " " if sign in "⟦⟧" else sign if depth == 0 else ""
        if re.search(r"[^\W\d_]{2,}", DATA.sub(" ", outside)):
            self.found.add(" ".join(text.split()))
        return depth


def unmarked(html: str) -> set[str]:
    reader = Words()
    reader.feed(html)
    assert reader._depth == 0
    return reader.found


@pytest.fixture
def marking(monkeypatch: pytest.MonkeyPatch) -> None:
    known = translation._trans  # type: ignore[attr-defined]
    entries = [entry for path in CATALOGUES for entry in polib.pofile(str(path))]
    catalogue = {words for entry in entries for words in (entry.msgid, entry.msgid_plural)}

    def say(text: str) -> str:
        """Choices for `yesno` stand between commas."""
        if text.replace("\r\n", "\n") not in catalogue:
            return text
        return ",".join(f"⟦{each}⟧" for each in text.split(",")) if re.search(r",\S", text) else f"⟦{text}⟧"

    monkeypatch.setattr(known, "gettext", say)
    monkeypatch.setattr(known, "pgettext", lambda context, text: say(text))
    monkeypatch.setattr(known, "ngettext", lambda one, many, count: say(one if count == 1 else many))
    monkeypatch.setattr(sentences, "get_language", lambda: "marking")
