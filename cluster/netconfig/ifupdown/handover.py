"""Hands an interface's stanzas to the interface that takes over its addresses. Pure.

The stanzas are renamed, so their lines keep their order. Only the settings of the link itself stay behind.
"""

from __future__ import annotations

import re

from cluster.netconfig import references
from cluster.netconfig.ifupdown import hooks, links
from cluster.netconfig.ifupdown.addresses import OF_ADDRESS, OF_FAMILY
from cluster.netconfig.ifupdown.syntax import Block, Document, Line
from cluster.network.host.edits import NAME_MAX


def hand_over(document: Document, source: str, heir: str, *, is_deleted: bool) -> None:
    """Raises InvalidInput for a hook that can neither stay nor follow."""
    stanzas, existing = document.named(source), document.named(heir)
    own = [each for each in stanzas if not each.is_alias]
    staying = {stanza: _link_lines(stanza, is_deleted) for stanza in own}
    _rename_in_hooks(document, source, heir)
    if own:
        link = document.add(f"iface {source} inet manual", before=own[0])
        for stanza, lines in staying.items():
            stanza.remove(*lines)
            link.options += lines
    for stanza in stanzas:
        label = heir + stanza.label.removeprefix(source)
        if stanza.is_alias:
            if len(label) > NAME_MAX or any(each.label == label for each in existing):
                raise references.refusal(stanza.path, stanza.head.text, source)
            document.relist(stanza.label, label)
        stanza.head.set_word(1, label)
    if own and (existing := [each for each in existing if not each.is_alias]):
        _join(document, existing, own)


def _join(document: Document, existing: list[Block], taken: list[Block]) -> None:
    """The heir's own stanzas come first, because they create the link."""
    last = existing[-1]
    if last.method == "manual" and not last.find("address", "gateway"):
        first, *taken = taken
        last.head, last.options, first.options = first.head, [*first.options, *last.options], []
        document.remove(first)
    for stanza in taken:
        blocks = list(document.blocks())
        if blocks.index(stanza) < blocks.index(last):
            moved = document.add(stanza.head.text.strip(), after=last)
            moved.options, stanza.options = stanza.options, []
            document.remove(stanza)
            last = moved


def _link_lines(stanza: Block, is_deleted: bool) -> list[Line]:
    """Each with the comments above it."""
    found: list[Line] = []
    comments: list[Line] = []
    for line in stanza.options:
        if line.is_blank:
            comments = [*comments, line] if line.words else []
            continue
        if _is_of_link(stanza, line, is_deleted):
            found += [*comments, line]
        comments = []
    return found


def _is_of_link(stanza: Block, line: Line, is_deleted: bool) -> bool:
    if not line.is_hook:
        return line.key not in ("address", "gateway", *OF_ADDRESS) and not OF_FAMILY.fullmatch(line.key)
    if links.is_generated(line):
        return True
    kinds = hooks.kinds(stanza, line)
    if "link" in hooks.kinds(stanza, line, stanza.name):
        if "routing" in kinds:
            raise references.refusal(stanza.path, line.text, stanza.name)
        return True
    return not is_deleted and "routing" not in kinds and (kinds == {"link"} or line.key in ("pre-up", "post-down"))


def _rename_in_hooks(document: Document, source: str, heir: str) -> None:
    """Routes and addresses move in the running system too. Firewall rules and sysctls do not, so they are refused."""
    for stanza in document.blocks():
        for line in (each for each in stanza.options if each.is_hook and not links.is_generated(each)):
            kinds = hooks.kinds(stanza, line, source)
            if "other" in kinds or len(kinds) > 1:
                raise references.refusal(stanza.path, line.text, source)
            if kinds:
                only_aliases = "" if kinds == {"routing"} else r"(?=:\w)"
                line.text = re.sub(references.word(source) + only_aliases, heir, line.text)
