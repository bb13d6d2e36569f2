"""Everything that the catalogues in `locale/` must translate."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from django.conf import settings
from django.template import engines

from datacenter.api import parameters
from datacenter.api.table import ENDPOINTS
from datacenter.language import marked
from datacenter.language.words import script_messages


def templates() -> list[Path]:
    return sorted((settings.BASE_DIR / "templates").rglob("*.html"))


def modules() -> list[Path]:
    return sorted(path for package in ("cluster", "datacenter") for path in (settings.BASE_DIR / package).rglob("*.py"))


def everything_marked() -> Iterator[marked.Entry]:
    engine = engines["django"].engine  # type: ignore[attr-defined]
    for path in templates():
        yield from marked.in_template(path, engine)
    for path in modules():
        yield from marked.in_python(path)
    for text in script_messages():
        yield marked.Entry(text, place="static/js")
    for endpoint in ENDPOINTS:  # msgspec accepts only plain text as a description
        for kind in parameters.types_of(endpoint.parameters).values():
            yield marked.Entry(parameters.words(kind), place=endpoint.path)
