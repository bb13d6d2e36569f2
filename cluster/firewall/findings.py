"""Finds the rows of a firewall config that cannot be applied."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterator
from typing import NamedTuple

from cluster.firewall.addresses import invalid_address
from cluster.firewall.file import FirewallFile, Row, rule_text
from cluster.firewall.matches import Context, faults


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
