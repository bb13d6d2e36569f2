"""`pveam`: list and download container templates."""

from __future__ import annotations

import sys
from collections.abc import Iterator

from cluster.cli.arguments import FORMAT, INVALID, Values, option
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import NODE, ApiCommands, Invocation, as_lines
from cluster.cli.output import present
from cluster.cli.pvesm import CONTENT, free
from cluster.cli.web_api import WebApi
from cluster.errors import InvalidInput

COMMANDS = ApiCommands("pveam", WebApi, common=(FORMAT,))
CATALOG = f"{NODE}/aplinfo"


def update(call: Invocation) -> None:
    call.request()
    present(None, call.values, ["update successful"])


def available(call: Invocation) -> None:
    catalog = sorted(call.request(), key=lambda each: (each["section"], each["template"]))
    rows = [each for each in catalog if call.values.get("section", each["section"]) == each["section"]]
    hint = "" if catalog else "The catalog is empty. Run pveam update."
    present(rows, call.values, (f"{each['section']:<15} {each['template']}" for each in rows), [hint])


def template_lines(rows: list[Values]) -> Iterator[str]:
    yield f"{'NAME':<60} SIZE"
    yield from (f"{row['volid']:<60} {row['size'] / 2**20:.2f}MB" for row in rows)


def remove(call: Invocation) -> int:
    if not call.values["volume"].partition(":")[2].startswith("vztmpl/"):
        raise InvalidInput(INVALID, fields={"volume": "must be a template, such as local:vztmpl/debian.tar.xz"})
    return free(call)


COMMANDS.derive("update", f"POST {CATALOG}/update", update)
COMMANDS.derive(
    "available",
    f"GET {CATALOG}",
    available,
    option("section", "Only this section, such as system"),
    without="type full",
)
COMMANDS.derive("download <storage> <template>", f"POST {CATALOG}")
COMMANDS.derive(
    "list <storage>",
    f"GET {CONTENT}",
    as_lines(template_lines),
    text="List the templates on a storage.",
    fixed={"content": "vztmpl"},
    without="vmid references",
)
COMMANDS.derive(
    "remove <volume>", f"DELETE {CONTENT}/{{volume}}", remove, text="Delete a template.", without="storage delay"
)


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
