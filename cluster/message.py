"""Text for people that can be translated: an English string that also carries its template and parameters."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence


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
