"""Finds the rows of a firewall config that cannot be applied."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator
from typing import NamedTuple

from cluster.firewall.addresses import invalid_address
from cluster.firewall.file import FirewallFile, Row, parse, rule_text
from cluster.firewall.filters import Filters
from cluster.firewall.matches import Context, faults
from cluster.firewall.options import Level, unused


class Finding(NamedTuple):
    """`text` is the row as written in the file, and `errors` the reasons by field."""

    row: Row
    text: str
    errors: Row


def findings(file: FirewallFile, context: Context) -> Iterator[Finding]:
    in_group = context._replace(level="group")
    for rules, where in ((file.rules, context), *((each.rows, in_group) for each in file.groups.values())):
        yield from (
            Finding(rule, rule_text(rule).lstrip("|"), errors) for rule in rules if (errors := faults(rule, where))
        )
    yield from _addresses(file.aliases, _network)
    for each in file.sets.values():
        yield from _addresses(each.rows, context.names.entry)


def skipped_lines(text: bytes, level: Level, filters: Filters) -> list[str]:
    """A sentence for each line that is enabled but has no effect."""
    file = parse(text)
    lines = [*file.notes, *unused(file, level)]
    for each in findings(file, filters.context(level, file)):
        if each.row.get("enable") != "0":
            reasons = "; ".join(f"{field}: {reason}" for field, reason in each.errors.items())
            lines.append(f"{each.text} is ignored ({reasons}).")
    return lines


def _network(alias: Row) -> None:
    try:
        ipaddress.ip_network(alias["cidr"], strict=False)
    except ValueError:
        raise invalid_address(alias["cidr"]) from None


def _addresses(rows: list[Row], read: Callable[[Row], object]) -> Iterator[Finding]:
    for row in rows:
        try:
            read(row)
        except ValueError as error:
            yield Finding(row, row["cidr"], {"cidr": str(error)})
