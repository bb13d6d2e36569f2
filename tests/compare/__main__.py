"""Records generated calls and commands on a Proxmox VE node, replays them on Quire, and reports the differences.

It needs root, and a standalone Proxmox VE node without guests that has a bridge vmbr0. The test replaces that node's
users, storages and other settings, so use a disposable one. COMPARE_PASSWORD holds the password of its root@pam.
"""

import argparse
import base64
import contextlib
import getpass
import os
import shlex
import sys
import tempfile
from pathlib import Path
from urllib.parse import urlsplit

from demo import visitor
from demo.nodes import end_on_signals
from lab import containers
from tests.compare import report, schema, state
from tests.compare.archive import Archive
from tests.compare.areas import AREAS
from tests.compare.nodes import NODE, Broken, Node, Shell
from tests.compare.run import record, replay
from tests.releases import before


def arguments():
    parser = argparse.ArgumentParser(prog="script/compare", description=__doc__)
    parser.add_argument("url", metavar="URL", nargs="?", help="the node's API; without it, use the last recording")
    parser.add_argument("--shell", help="a command that runs its argument on the node (default: ssh root@HOST)")
    parser.add_argument("--release", help="test this recorded release instead of the checkout")
    parser.add_argument("--areas", nargs="+", default=list(AREAS), choices=AREAS, metavar="AREA", help=" ".join(AREAS))
    parser.add_argument("--skip", default="^$", metavar="PATTERN", help="methods that the node cannot run")
    parser.add_argument("--first", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument("--seeds", type=int, default=30, help="the number of sequences in each area (default: 30)")
    parser.add_argument(
        "--replay",
        choices=("all", "failed", "none"),
        default="all",
        help="the sequences to run on Quire; failed includes new ones (default: all)",
    )
    parser.add_argument("--results", type=Path, default=Path("test-results/compare"), metavar="DIRECTORY")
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


def container_template():
    with tempfile.TemporaryDirectory() as folder:
        containers.build_template(path := Path(folder, "small.tar.gz"))
        return base64.b64encode(path.read_bytes()).decode()


def record_all(options, archive, sequences):
    password = os.environ.get("COMPARE_PASSWORD") or getpass.getpass("Password of root@pam: ")
    shell = Shell(shlex.split(options.shell or f"ssh root@{urlsplit(options.url).hostname}"))
    with contextlib.closing(Node(options.url, password, shell)) as theirs:
        state.refuse_guests(theirs)
        described = schema.read(theirs, options.skip)
        state.prepare(theirs, template := container_template())
        setup = state.Setup(template, theirs.must("GET", f"/nodes/{NODE}/dns"), state.read(theirs).files)
        archive.save_setup(setup)
        try:
            for area, seed in sequences:
                archive.save_recording(area, seed, record(theirs, described, setup, area, seed))
                print(f"recorded {area} {seed}", file=sys.stderr)
        finally:
            state.reset(theirs, setup)


def replay_all(release, archive, sequences):
    setup = archive.setup()
    with quire(release) as ours:
        state.prepare(ours, setup.template)
        for area, seed in archive.recorded(sequences):
            archive.save_outcome(replay(ours, archive.recording(area, seed), setup, area, seed))
            print(f"replayed {area} {seed}", file=sys.stderr)


def main():
    options = arguments()
    end_on_signals()
    archive, seeds = Archive(options.results), range(options.first, options.first + options.seeds)
    sequences = [(area, seed) for seed in seeds for area in options.areas]
    try:
        if options.url:
            record_all(options, archive, sequences)
        passed = report.passed(archive.outcomes(sequences)) if options.replay == "failed" else set()
        if options.replay != "none" and (chosen := [each for each in sequences if each not in passed]):
            replay_all(options.release, archive, chosen)
    except Broken as error:
        print(f"compare: {error}", file=sys.stderr)
        return 2
    return report.show(archive.outcomes(sequences))


if __name__ == "__main__":
    sys.exit(main())
