"""Finds the text that is marked for translation in templates and Python source, and unmarked text in templates.

`script/translate` writes the catalogues in `locale/` from this, and a test compares the two.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from django.template import Engine
from django.template.base import Lexer, Node, NodeList, Token, TokenType, Variable
from django.template.library import SimpleBlockNode
from django.templatetags.i18n import BlockTranslateNode, TranslateNode
from django.utils.text import smart_split
from django.utils.translation import trim_whitespace

from cluster.message import PLACEHOLDER

CALLS = {"_", "gettext", "gettext_noop", "gettext_lazy"}
IN_CONTEXT, COUNTED = {"pgettext", "pgettext_lazy"}, {"ngettext", "ngettext_lazy"}
READ_ATTRIBUTES = ("title", "aria-label", "placeholder", "alt", "data-label")  # attributes that people read or hear
NOT_WORDS = re.compile(r"<(script|style|svg|kbd|code)\b.*?</\1>|<!--.*?-->|&[a-z0-9#]+;", re.S)
CLASS_BLOCK = re.compile(r"\{% block size %\}[\w -]*\{% endblock %\}")
ATTRIBUTE = re.compile(r"\b(" + "|".join(READ_ATTRIBUTES) + r')="([^"]*)"')
ARGUMENT = re.compile(r'\b_\("([^"]+)"\)')
LETTERS = re.compile(r"[^\W\d_]{2,}")
# Names and signs that are the same in every language.
SAME = re.compile(r"\b(Quire|API|CPU|ID|IP|GET|PUT|POST|DELETE|CSV|JSON|QR|UTC|QDevice|TLS|TOTP|VLAN|KiB|MiB|GiB|ms)\b")


@dataclass(frozen=True, order=True)
class Entry:
    """One entry of a catalogue."""

    msgid: str
    plural: str = ""
    context: str = ""
    place: str = ""


def in_template(path: Path, engine: Engine) -> Iterator[Entry]:
    nodes = engine.from_string(path.read_text(encoding="utf-8")).nodelist
    nodes = NodeList([*nodes, *_in_block_tags(nodes)])
    for node in nodes.get_nodes_by_type(TranslateNode):
        subject = node.filter_expression.var  # type: ignore[attr-defined]
        words = subject.literal if isinstance(subject, Variable) else subject
        if isinstance(words, str):
            context = getattr(node, "message_context", None)
            yield Entry(words.replace("%%", "%"), context=context.var if context else "", place=path.name)
    yield from _in_tags(path)
    for block in nodes.get_nodes_by_type(BlockTranslateNode):
        yield Entry(_words(block, "singular"), _words(block, "plural"), place=path.name)


def _in_block_tags(nodes: NodeList) -> Iterator[Node]:
    """The content of components such as `dropdown`, into which `get_nodes_by_type` does not descend."""
    for component in nodes.get_nodes_by_type(SimpleBlockNode):
        content = component.nodelist  # type: ignore[attr-defined]
        yield from content
        yield from _in_block_tags(content)


def _in_tags(path: Path) -> Iterator[Entry]:
    """`_("…")` as an argument of a tag or a filter."""
    for token in Lexer(path.read_text(encoding="utf-8")).tokenize():
        if token.token_type in (TokenType.BLOCK, TokenType.VAR):
            yield from (Entry(words, place=path.name) for words in ARGUMENT.findall(token.contents))


def _words(node: object, which: str) -> str:
    tokens = getattr(node, which)
    text = node.render_token_list(tokens)[0] if tokens else ""  # type: ignore[attr-defined]
    return trim_whitespace(text) if getattr(node, "trimmed", False) else text


def in_python(path: Path) -> Iterator[Entry]:
    for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
        if not isinstance(node, ast.Call) or not isinstance(node.func, ast.Name):
            continue
        texts = [each.value for each in node.args if isinstance(each, ast.Constant) and isinstance(each.value, str)]
        name = node.func.id
        if name in CALLS and texts or name == "Message" and texts and LETTERS.search(PLACEHOLDER.sub("", texts[0])):
            yield Entry(texts[0], place=path.name)
        elif name in IN_CONTEXT and len(texts) == 2:
            yield Entry(texts[1], context=texts[0], place=path.name)
        elif name in COUNTED and len(texts) == 2:
            yield Entry(texts[0], texts[1], place=path.name)


def unmarked(path: Path) -> list[str]:
    """Words that people see or hear and that no tag translates."""
    template = CLASS_BLOCK.sub("", path.read_text(encoding="utf-8"))
    source = NOT_WORDS.sub(" ", "".join(_outside(Lexer(template).tokenize())))
    if path.stem.endswith("_attributes"):  # included inside a tag
        source = f"<input {source}>"
    attributes = [match.group(2) for match in ATTRIBUTE.finditer(source)]
    seen = re.sub(r"<[^>]*>", "\n", re.sub(r'"[^"]*"', '""', source)).split("\n")
    return [text.strip() for text in (*attributes, *seen) if LETTERS.search(SAME.sub("", text))]


def _outside(tokens: list[Token]) -> Iterator[str]:
    """The text between tags; what stands between `blocktranslate` and its end is marked."""
    inside = False
    for token in tokens:
        if token.token_type is TokenType.BLOCK:
            name = next(smart_split(token.contents), "")
            inside = name in ("blocktranslate", "comment") or (
                inside and name not in ("endblocktranslate", "endcomment")
            )
        elif token.token_type is TokenType.TEXT and not inside:
            yield token.contents
