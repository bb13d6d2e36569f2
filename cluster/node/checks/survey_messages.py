"""The status group's messages for a survey. The class names are their tags on the wire."""

from __future__ import annotations

import msgspec

from cluster.health.survey import NodeFacts, Way


class SurveyAsked(msgspec.Struct, array_like=True, tag=True, frozen=True):
    """Every member reports its facts, and tests its connections to `joiner` if one is named."""

    id: str
    names: tuple[str, ...]
    joiner: str = ""
    links: dict[int, str] = {}
    address: str = ""
    port: int = 0
    nonce: bytes = b""


class Surveyed(msgspec.Struct, array_like=True, tag=True, frozen=True):
    id: str
    facts: NodeFacts
    ways: tuple[Way, ...]
