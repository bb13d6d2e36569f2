"""Evaluate the FORWARD chain, as `iptables-save` prints it, for the bridged or routed traffic of one bridge."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

Verdict = Literal["accepted", "restricted", "dropped"]

_WORD = re.compile(r'"(?:[^"\\]|\\.)*"|\S+')
_NEUTRAL = {"-m", "--comment"}
_TRUE_IF_BRIDGED = {"--physdev-is-bridged", "--physdev-is-in", "--physdev-is-out"}
_ADDRESSES = {"-s", "-d"}
_DEPTH_MAX = 32  # the kernel refuses loops, and nftables more than 16 levels


@dataclass(frozen=True, slots=True)
class _Condition:
    option: str
    value: str
    negated: bool


@dataclass(frozen=True, slots=True)
class _Rule:
    conditions: tuple[_Condition, ...]
    target: str
    is_goto: bool


class ForwardChain:
    def __init__(self, saved: str) -> None:
        self._policy = "ACCEPT"
        self._chains: dict[str, list[_Rule]] = {}
        for line in saved.splitlines():
            words = _WORD.findall(line)
            if words[:1] == [":FORWARD"] and len(words) > 1:
                self._policy = words[1]
            elif words[:1] == ["-A"] and len(words) > 1:
                self._chains.setdefault(words[1], []).append(_rule(words[2:]))

    def verdict(self, bridge: str, *, is_routed: bool = False) -> Verdict:
        """`restricted` means that rules accept some of the bridge's traffic on purpose, and the rest is dropped."""
        new, established = (_Traversal(self._chains, bridge, state, is_routed) for state in ("NEW", "ESTABLISHED"))
        if all((each.follow("FORWARD") or self._policy) == "ACCEPT" for each in (new, established)):
            return "accepted"
        return "restricted" if new.accepts_some else "dropped"


class _Traversal:
    """The path of a packet of which only the bridge and the connection state are known."""

    def __init__(self, chains: dict[str, list[_Rule]], bridge: str, state: str, is_routed: bool) -> None:
        self._chains, self._bridge, self._state, self._is_routed = chains, bridge, state, is_routed
        self._entered: set[str] = set()
        self.accepts_some = False

    def follow(self, chain: str, depth: int = 0) -> str:
        """Return ACCEPT or DROP, or an empty string if the chain returns without a verdict."""
        if chain in self._entered or depth > _DEPTH_MAX:
            return ""
        self._entered.add(chain)
        for rule in self._chains.get(chain, ()):
            results = [(each, self._holds(each)) for each in rule.conditions]
            if any(holds is False for _, holds in results):
                continue
            if undecided := {each.option for each, holds in results if holds is None}:
                names_bridge = any(each.option in ("-i", "-o") and not each.negated for each in rule.conditions)
                self.accepts_some |= rule.target == "ACCEPT" and (names_bridge or undecided <= _ADDRESSES)
            elif rule.target in ("ACCEPT", "DROP", "REJECT"):
                return "ACCEPT" if rule.target == "ACCEPT" else "DROP"
            elif rule.target == "RETURN":
                return ""
            elif (verdict := self.follow(rule.target, depth + 1)) or rule.is_goto:
                return verdict
        return ""

    def _holds(self, condition: _Condition) -> bool | None:
        """None if it depends on the individual packet."""
        option, value = condition.option, condition.value
        if option in ("-i", "-o"):
            holds = self._bridge.startswith(value[:-1]) if value.endswith("+") else self._bridge == value
        elif option in ("--ctstate", "--state"):
            holds = self._state in value.split(",")
        elif option in _TRUE_IF_BRIDGED:
            holds = not self._is_routed
        else:
            return None
        return holds != condition.negated


def _rule(words: list[str]) -> _Rule:
    conditions: list[_Condition] = []
    for each in _conditions(words):
        if each.option in ("-j", "-g"):
            return _Rule(tuple(conditions), each.value, is_goto=each.option == "-g")
        if each.option not in _NEUTRAL:
            conditions.append(each)
    return _Rule(tuple(conditions), "", is_goto=False)


def _conditions(words: list[str]) -> Iterator[_Condition]:
    for before, word, after in zip(["", *words], words, [*words[1:], ""], strict=False):
        if word.startswith("-") and before != "--comment":
            yield _Condition(word, after, negated=before == "!")
