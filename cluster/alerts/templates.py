"""Webhook templates: the variables and helpers of Proxmox VE's Handlebars syntax, without its blocks. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Mapping
from urllib.parse import quote

from cluster.message import Message

DEFAULT = '{"title": "{{ title }}", "text": "{{ text }}", "kind": "{{ kind }}", "node": "{{ node }}"}'
ROUTING_VALUES = ("status", "severity", "vmid")  # since 0.4.0
OWN_VALUES = ("title", "text", "kind", "node", "cluster", *ROUTING_VALUES, "word")  # `word` is the former `status`
FIELDS = ("type", "hostname", "job-id")
VALUES = (*OWN_VALUES, "message", "timestamp", *(f"fields.{name}" for name in FIELDS))
SECRET_PREFIX = "secrets."

_PLACE = re.compile(r"\{\{([^{}]*)\}\}")
_RAW_PLACE = re.compile(r"\{\{\{([^{}]*)\}\}\}|\{\{([^{}]*)\}\}")
_EXPRESSION = re.compile(r"""(?:(escape|json|url-encode)\s+)?(?:([\w.\[\]-]+)|"([^"\\]*)"|'([^'\\]*)')""")


def _escaped(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)[1:-1]


def _url_encoded(text: str) -> str:
    return quote(text, safe="", errors="replace")


def spellings(secret: str) -> tuple[str, ...]:
    """The forms in which a template can send a secret."""
    return secret, _escaped(secret), _url_encoded(secret)


def fill(template: str, values: Mapping[str, str]) -> str:
    """For a `template`, which is JSON: a variable without a helper is escaped."""
    return _PLACE.sub(lambda place: _evaluated(place, values, lambda text: json.dumps(text)[1:-1]), template)


def fill_raw(template: str, values: Mapping[str, str]) -> str:
    """For a `body`, URL or header: a variable without a helper is inserted as it is."""
    return _RAW_PLACE.sub(lambda place: _evaluated(place, values, str), template)


def as_raw(template: str) -> str:
    """The `body` that sends the same as this `template`."""
    return re.sub(r"\{\{\s*([\w.\[\]-]+)\s*\}\}", r"{{ escape \1 }}", template)


def expressions(template: str) -> list[str]:
    return [each.strip() for each in _PLACE.findall(template)]


def secret_names(template: str) -> list[str]:
    names = (_name(found) for each in expressions(template) if (found := _EXPRESSION.fullmatch(each)))
    return [name.removeprefix(SECRET_PREFIX) for name in names if name.startswith(SECRET_PREFIX)]


def fault(template: str) -> str | None:
    """Of a `template`."""
    if reason := _expression_fault(expressions(template)):
        return reason
    samples = dict.fromkeys((*VALUES, *(SECRET_PREFIX + each for each in secret_names(template))), 'a "quoted" word')
    try:
        json.loads(fill(template, samples | {"timestamp": "1"}))
    except (ValueError, RecursionError):
        return Message("must be valid JSON after the variables are substituted")
    return None


def raw_fault(template: str) -> str | None:
    """Of a `body`, URL or header."""
    if "{{" in _RAW_PLACE.sub(" ", template) or "\\{{" in template:
        return Message("has an opening pair of braces that is escaped or not closed")
    return _expression_fault(expressions(template))


def _expression_fault(texts: Iterable[str]) -> str | None:
    for text in texts:
        found = _EXPRESSION.fullmatch(text)
        if found is None or not (found[1] or found[2]):
            return Message(
                "has the unsupported expression {text}; use a variable, alone or after escape, json or url-encode",
                text=text[:40],
            )
        name = _name(found)
        is_known = name in VALUES or name.startswith(SECRET_PREFIX) or (found[1], name) == ("json", "fields")
        if found[2] and not is_known:
            return Message("has the unknown variable {name}; use one of {names}", name=name, names=", ".join(VALUES))
    return None


def _name(expression: re.Match[str]) -> str:
    """`fields.[job-id]` is another spelling of `fields.job-id`."""
    return re.sub(r"\.\[([\w.-]+)\]", r".\1", expression[2] or "")


def _evaluated(place: re.Match[str], values: Mapping[str, str], plain: Callable[[str], str]) -> str:
    found = _EXPRESSION.fullmatch(place[place.lastindex or 1].strip())
    if found is None:  # saved by 0.4.0, or edited by hand
        return place[0]
    helper, name = found[1], _name(found)
    text = values.get(name, "") if name else found[3] or found[4] or ""
    if helper != "json":
        return {"escape": _escaped, "url-encode": _url_encoded}.get(helper, plain)(text)
    if name == "fields":
        fields = {each: values[key] for each in sorted(FIELDS) if (key := f"fields.{each}") in values}
        return json.dumps(fields, ensure_ascii=False, separators=(",", ":"))
    if name and name not in values:
        return "null"
    return text if name == "timestamp" else f'"{_escaped(text)}"'
