"""The result of a host check, and how it joins the other findings of `pvecm check`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from cluster.health.findings import Finding


@dataclass(frozen=True, slots=True)
class HostFinding(Finding):
    """`command` applies the advice when root runs it on `node`; it is empty if no single command does.

    A host check never reports an error, because that would change the exit code of `pvecm check`."""

    command: str = ""


def passed(code: str, node: str, sentence: str) -> HostFinding:
    return HostFinding(code, "ok", sentence, node=node)


def note(code: str, node: str, sentence: str) -> HostFinding:
    return HostFinding(code, "info", sentence, node=node)


def warning(code: str, node: str, sentence: str, *, why: str, advice: str, command: str = "") -> HostFinding:
    return HostFinding(code, "warning", sentence, node=node, why=why, advice=advice, command=command)


def merge(survey: Sequence[Finding], host: Sequence[HostFinding]) -> list[Finding]:
    """The survey also covers clocks and CPUs. Report each once, and prefer the warning that includes a fix."""
    warnings = {(each.code, each.node) for each in host if each.severity == "warning"}
    kept = [each for each in survey if (each.code, each.node) not in warnings]
    covered = {(each.code, each.node) for each in kept}
    return [*kept, *(each for each in host if (each.code, each.node) not in covered)]
