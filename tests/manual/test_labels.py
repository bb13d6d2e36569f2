"""The task pages name the web UI's labels as it spells them, show its dialogs, and describe only this release."""

from __future__ import annotations

import ast
import re

from datacenter.language.catalogue import everything_marked
from demo.dialog_pictures import DIALOGS
from tests.manual.pages import FENCE, ROOT

PAGES = {page.name: FENCE.sub("", page.read_text(encoding="utf-8")) for page in (ROOT / "docs/tasks").glob("*.md")}
BOLD = re.compile(r"\*\*([^*]+)\*\*")


def ui_texts() -> set[str]:
    """The translatable texts, and the site's string literals, because names such as "NFS" are not translated."""
    texts = {entry.msgid for entry in everything_marked()}
    for module in (ROOT / "datacenter").rglob("*.py"):
        nodes = ast.walk(ast.parse(module.read_bytes()))
        texts |= {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}
    return texts | {re.split(r" \(|:", text)[0] for text in texts}  # a label may end in a unit or an explanation


def test_every_bold_label_exists_in_the_web_ui() -> None:
    known = ui_texts()
    unknown = {
        f"{name}: {label}"
        for name, prose in PAGES.items()
        for bold in BOLD.findall(prose)
        if not bold.endswith((".", ":"))  # a warning
        for label in " ".join(bold.split()).split(" → ")
        if label not in known
    }
    assert not unknown, "\n".join(sorted(unknown))


def test_every_dialog_screenshot_is_on_a_task_page() -> None:
    prose = "".join(PAGES.values())
    assert [name for name in DIALOGS if f"(../screenshots/{name}.png)" not in prose] == []


def test_only_the_upgrade_page_names_releases() -> None:
    release = re.compile(r"(?<![\d.])0\.\d+\.\d(?![\d+]|\.\d)")
    assert [name for name, prose in PAGES.items() if release.search(prose)] == ["upgrades.md"]
