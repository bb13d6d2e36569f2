"""Text for people that can be translated: an English string that also carries its template and parameters."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

PLACEHOLDER = re.compile(r"\{\{|\}\}|\{(\w+)\}")


class Message(str):
    """`Message("{node} is offline.", node=name)`. The template is a literal, so that it is found for the catalogue.

    A parameter may be a `Message` itself. String operations return plain text, which is then shown in English."""

    template: str
    params: Mapping[str, str]

    def __new__(cls, template: str, /, **params: object) -> Message:
        texts = {name: str(value) for name, value in params.items()}
        message = super().__new__(cls, template.format_map(texts) if texts else template)
        message.template, message.params = template, texts
        return message

    def __str__(self) -> str:
        return self

    @classmethod
    def from_template(cls, template: str, params: Mapping[str, str]) -> Message:
        """A message whose template is not a literal: it comes from a file or another process, for example."""
        message = super().__new__(cls, fill(template, params))
        message.template, message.params = template, params
        return message


def fill(template: str, params: Mapping[str, str]) -> str:
    """Like `format_map`, but only for plain `{name}` placeholders, and it never raises."""
    if not params:
        return template
    return PLACEHOLDER.sub(lambda found: params.get(found[1], found[0]) if found[1] else found[0][0], template)


def joined(parts: Iterable[str], separator: str = " ") -> str:
    """Like `separator.join`, without the empty parts, and each part stays translatable."""
    params = {f"_{number}": part for number, part in enumerate(filter(None, parts))}
    if len(params) < 2:
        return params.get("_0", "")
    return Message(separator.join(f"{{{name}}}" for name in params), **params)


def listed(names: Sequence[str], limit: int | None = None) -> str:
    """`alpha, beta and gamma`; with more than `limit` names, `alpha, beta and 3 more`."""
    if limit is not None and len(names) > limit:
        return Message("{names} and {count} more", names=joined(names[:limit], ", "), count=len(names) - limit)
    if len(names) < 2:
        return joined(names)
    return Message("{names} and {last}", names=joined(names[:-1], ", "), last=names[-1])


def headline(sentence: str) -> str:
    """A sentence without its final period."""
    if not isinstance(sentence, Message):
        return sentence.removesuffix(".")
    params = {
        name: headline(value) if sentence.template.endswith(f"{{{name}}}") else value
        for name, value in sentence.params.items()
    }
    return Message.from_template(sentence.template.removesuffix("."), params)


def with_guest_name(text: str, vmid: int, name: str) -> str:
    """Replaces the parameter `guest 100`, at any depth, by `web (100)`."""
    if name and text == f"guest {vmid}":
        return f"{name} ({vmid})"
    if not name or not isinstance(text, Message):
        return text
    params = {key: with_guest_name(value, vmid, name) for key, value in text.params.items()}
    return Message.from_template(text.template, params)


def clipped(text: str, length: int) -> str:
    """Like `text[:length]`, but a message that fits stays translatable."""
    return text if len(text) <= length else text[:length]
