"""`pveam`: list and download container templates."""

from __future__ import annotations

import sys

from cluster.cli import main as pvecm
from cluster.cli import pvesm
from cluster.cli.arguments import FORMAT, INVALID, Commands, Values, argument, option, pick
from cluster.cli.endpoints import NODE, Api, finish_task
from cluster.cli.output import present
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

COMMANDS = Commands("pveam", common=(FORMAT,))
CATALOG = f"{NODE}/aplinfo"


@COMMANDS.add("update", "Update the template catalog from the image server.")
def update(values: Values, daemon: BlockingClient) -> None:
    Api(daemon).request("POST", f"{CATALOG}/update")
    present(None, values, ["update successful"])


@COMMANDS.add("available", "List the templates in the catalog.", option("section", "Only this section, such as system"))
def available(values: Values, daemon: BlockingClient) -> None:
    catalog = sorted(Api(daemon).request("GET", CATALOG), key=lambda each: (each["section"], each["template"]))
    rows = [each for each in catalog if values.get("section", each["section"]) == each["section"]]
    hint = "" if catalog else "The catalog is empty. Run pveam update."
    present(rows, values, (f"{each['section']:<15} {each['template']}" for each in rows), [hint])


@COMMANDS.add("download", "Download a template.", pvesm.STORAGE, argument("template", "Name in the catalog"))
def download(values: Values, daemon: BlockingClient) -> int:
    return finish_task(
        values, daemon, Api(daemon).request("POST", CATALOG, pick(values, "storage", "template").items())
    )


@COMMANDS.add("list", "List the templates on a storage.", pvesm.STORAGE)
def list_templates(values: Values, daemon: BlockingClient) -> None:
    rows = Api(daemon).request("GET", pvesm.content_path(values["storage"]), [("content", "vztmpl")])
    lines = [("NAME", "SIZE"), *((each["volid"], f"{each['size'] / 2**20:.2f}MB") for each in rows)]
    present(rows, values, (f"{name:<60} {size}" for name, size in lines))


@COMMANDS.add("remove", "Delete a template.", argument("volume", "Volume ID, such as local:vztmpl/debian.tar.xz"))
def remove(values: Values, daemon: BlockingClient) -> int | None:
    if not values["volume"].partition(":")[2].startswith("vztmpl/"):
        raise InvalidInput(INVALID, fields={"volume": "must be a template, such as local:vztmpl/debian.tar.xz"})
    return pvesm.free(values, daemon)


def main() -> int:
    return pvecm.main(commands=COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
