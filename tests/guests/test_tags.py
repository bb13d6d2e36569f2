"""The tag style in datacenter.cfg."""

from __future__ import annotations

import pytest

from cluster.guests.tags import TagStyle, read_style


@pytest.mark.parametrize(
    ("style", "tags"),
    [(b"", ["a", "B"]), (b"ordering=config", ["B", "a"]), (b"case-sensitive=1,ordering=config", ["B", "a", "b"])],
)
def test_order_and_case(style: bytes, tags: list[str]) -> None:
    assert read_style(b"tag-style: " + style).arrange(["B", "a", "b", "a"]) == tags


def test_invalid_options_have_their_defaults() -> None:
    style = read_style(b"tag-style: shape=star,color-map=a:red;Prod:ff0000;b,=,x\n")
    assert style == TagStyle(colors=(("prod", "ff0000", ""),))
