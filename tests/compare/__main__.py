"""Runs the same generated calls and commands on Quire and on a Proxmox VE node, and reports the differences.

It needs root, and a standalone Proxmox VE node without guests that has a bridge vmbr0. The test replaces that node's
users, storages and other settings, so use a disposable one. COMPARE_PASSWORD holds the password of its root@pam.
"""

import argparse
import contextlib
import getpass
import json
import os
import shlex
import sys
import tempfile
from dataclasses import asdict
from pathlib import Path
from urllib.parse import urlsplit

from demo import visitor
from demo.nodes import end_on_signals
from lab import containers
from tests.compare import report, schema, state
from tests.compare.areas import AREAS
from tests.compare.nodes import NODE, Broken, Node, Shell
from tests.compare.run import run
from tests.releases import before


def arguments():
    parser = argparse.ArgumentParser(prog="script/compare", description=__doc__)
    parser.add_argument("url", metavar="URL", nargs="?", help="the node's API; without it, report the last run again")
    parser.add_argument("--shell", help="a command that runs its argument on the node (default: ssh root@HOST)")
    parser.add_argument("--release", help="test this recorded release instead of the checkout")
    parser.add_argument("--areas", nargs="+", default=list(AREAS), choices=AREAS, metavar="AREA", help=" ".join(AREAS))
    parser.add_argument("--skip", default="^$", metavar="PATTERN", help="methods that the node cannot run")
    parser.add_argument("--first", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--seeds", type=int, default=30, help="the number of sequences in each area (default: 30)")
    parser.add_argument("--results", type=Path, default=Path("test-results/compare.jsonl"))
    return parser.parse_args()


@contextlib.contextmanager
def quire(release):
    with (
        before.release_before(release) if release else contextlib.nullcontext(visitor.ROOT) as checkout,
        tempfile.TemporaryDirectory(prefix="compare") as folder,
    ):
        program = (str(checkout / ".venv/bin/python"), str(checkout / "script/demo"))
        with visitor.visit(Path(folder), 1, "corosync", hypervisor="libvirt", program=program) as demo:
            shell = Shell(demo.first.enter)
            shell.export("PATH", f"{checkout}/.venv/bin:$PATH")
            shell.export("QUIRE_SOCKET", demo.first.socket)
            shell.output("ip link add vmbr0 up type bridge")
            with contextlib.closing(Node(demo.first.url, demo.password, shell)) as node:
                yield node


def prepare(theirs, ours):
    """Returns the files with which every sequence begins."""
    with tempfile.TemporaryDirectory() as folder:
        containers.build_template(template := Path(folder, "small.tar.gz"))
        for node in (theirs, ours):
            state.prepare(node, template.read_bytes())
    ours.must("PUT", f"/nodes/{NODE}/dns", **theirs.must("GET", f"/nodes/{NODE}/dns"))
    return state.read(theirs).files


def compare(options):
    password = os.environ.get("COMPARE_PASSWORD") or getpass.getpass("Password of root@pam: ")
    shell = Shell(shlex.split(options.shell or f"ssh root@{urlsplit(options.url).hostname}"))
    with contextlib.closing(Node(options.url, password, shell)) as theirs:
        state.refuse_guests(theirs)
        described = schema.read(theirs, options.skip)
        options.results.parent.mkdir(parents=True, exist_ok=True)
        with quire(options.release) as ours, options.results.open("w") as results:
            baseline = prepare(theirs, ours)
            try:
                for seed in range(options.first, options.first + options.seeds):
                    for area in options.areas:
                        sequence = run(theirs, ours, described, baseline, area, seed)
                        print(json.dumps(asdict(sequence)), file=results, flush=True)
                        print(f"{area} {seed}: {len(sequence.steps)} steps", file=sys.stderr)
            finally:
                state.reset(theirs, baseline)


def main():
    options = arguments()
    end_on_signals()
    try:
        if options.url:
            compare(options)
    except Broken as error:
        print(f"compare: {error}", file=sys.stderr)
        return 2
    with options.results.open() as results:
        return report.show([json.loads(line) for line in results])


if __name__ == "__main__":
    sys.exit(main())
