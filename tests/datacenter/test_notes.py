"""Notes as sanitized Markdown."""

from __future__ import annotations

import pytest
from django.utils.html import conditional_escape

from datacenter.templatetags.notes import markdown

LINK = 'rel="noopener noreferrer" target="_blank"'


@pytest.mark.parametrize(
    ("text", "html"),
    [
        ("one\ntwo & **three**", "<p>one<br>\ntwo &amp; <strong>three</strong></p>"),
        ("<script>x()</script>", "&lt;script&gt;x()&lt;/script&gt;"),
        ("<h1 id=content class=dialog data-module=/x hx-get=/x style=top:0 onclick=x()>T</h1>", "<h3>T</h3>"),
        ("<a href='javascript:x()'>a</a>", f"<p><a {LINK}>a</a></p>"),
        ("[a](/session/sign-out)", f"<p><a {LINK}>a</a></p>"),
        (
            "<a href='https://a.example/\"'><img src=x alt='<b>'></a>",
            f'<p><a href="https://a.example/&quot;" {LINK}>&lt;b&gt;</a></p>',
        ),
        ("</div></div><b>open", "<b>open</b>"),
        ("`<b>` &lt;i&gt;", "<p><code>&lt;b&gt;</code> &lt;i&gt;</p>"),
    ],
)
def test_only_formatting_remains(text: str, html: str) -> None:
    assert conditional_escape(markdown(text)).strip() == html


@pytest.mark.parametrize(
    "text",
    [
        "<b>" * 6000,
        "|a" * 200 + "\n" + "|-" * 200 + "\nx" * 200,
        f"[a]: https://a.example/{'x' * 1000}\n\n" + "[a] " * 200,
    ],
    ids=["long", "sparse table", "repeated link"],
)
def test_notes_that_are_too_costly_to_render_are_plain_text(text: str) -> None:
    assert markdown(text) == f"<pre>{conditional_escape(text)}</pre>"
