"""Renders notes as Markdown; include `components/_notes.html` with `text`.

As in Proxmox VE, notes may contain HTML. markdown-it-py converts them, and nh3 removes everything that is not listed
here. Its result is then rebuilt with `format_html`, so that no text reaches a page unescaped.
"""

from __future__ import annotations

import re
from functools import cache, lru_cache
from html.parser import HTMLParser
from typing import TYPE_CHECKING

from django import template
from django.utils.html import format_html, format_html_join

if TYPE_CHECKING:
    from markdown_it import MarkdownIt

register = template.Library()

# Rendering blocks the web server, so notes beyond these limits are displayed as plain text.
TEXT_CHARS_MAX, HTML_CHARS_MAX, TABLE_CELLS_MAX = 16_384, 100_000, 5000
ELEMENTS_MAX = 1500  # lines, links and tags
# The page has its own h1 and h2.
HEADINGS = {"h1": "h3", "h2": "h3", "h3": "h3", "h4": "h4", "h5": "h4", "h6": "h4"}
TAGS = {
    "a", "b", "blockquote", "br", "center", "code", "dd", "del", "details", "div", "dl", "dt", "em", "font", "hr", "i",
    "img", "kbd", "li", "mark", "ol", "p", "pre", "s", "small", "span", "strong", "sub", "summary", "sup", "table",
    "tbody", "td", "tfoot", "th", "thead", "tr", "u", "ul", *HEADINGS,
}  # fmt: skip
SPANS = {"colspan", "rowspan"}
ATTRIBUTES = {"a": {"href"}, "img": {"alt"}, "ol": {"start"}, "td": SPANS, "th": SPANS}
SCHEMES = {"http", "https", "mailto", "tel", "ssh", "rdp", "vnc"}
UNKNOWN_TAG = re.compile(rf"<(?!/?(?:{'|'.join(sorted(TAGS))})[\s/>]|!--)", re.IGNORECASE)


@register.filter
def markdown(text: str) -> str:
    lines = re.split(r"\r\n?|\n", text)
    cells = len(lines) * max(line.count("|") for line in lines)  # short rows are padded to the table's width
    elements = len(lines) + text.count("[") + text.count("<")
    is_small = len(text) <= TEXT_CHARS_MAX and cells <= TABLE_CELLS_MAX and elements <= ELEMENTS_MAX
    html = _render(text) if is_small else None
    return format_html("<pre>{}</pre>", text) if html is None else html


@lru_cache(maxsize=64)
def _render(text: str) -> str | None:
    import nh3  # on first use, to keep a node's start fast

    html = _parser().render(text)
    if len(html) > HTML_CHARS_MAX:
        return None
    html = UNKNOWN_TAG.sub("&lt;", html)  # "ssh <user>@host" stays readable
    html = nh3.clean(html, tags=TAGS, attributes=ATTRIBUTES, url_schemes=SCHEMES, url_relative="deny")
    if len(html) > HTML_CHARS_MAX:
        return None
    builder = _Builder()
    builder.feed(html)
    builder.close()
    return format_html_join("", "{}", zip(builder.parts))


@cache
def _parser() -> MarkdownIt:
    from markdown_it import MarkdownIt

    return MarkdownIt("commonmark", {"breaks": True, "maxNesting": 12}).enable(["table", "strikethrough"])


class _Builder(HTMLParser):
    """Fits sanitized HTML into a page. An image becomes its description: pages load nothing from other hosts."""

    def __init__(self) -> None:
        super().__init__()
        self.parts: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag == "img":
            self.parts.append(dict(attrs).get("alt") or "")
            return
        if tag == "a":
            attrs.append(("target", "_blank"))
        self.parts.append(format_html("<{}{}>", HEADINGS.get(tag, tag), format_html_join("", ' {}="{}"', attrs)))

    def handle_endtag(self, tag: str) -> None:
        self.parts.append(format_html("</{}>", HEADINGS.get(tag, tag)))

    def handle_data(self, data: str) -> None:
        self.parts.append(data)
