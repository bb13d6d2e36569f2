"""Write a small store with the code of the checkout in the working directory: `python sample_store.py PATH`."""

from __future__ import annotations

import os
import sys
from pathlib import Path

COMMITTED = {"datacenter.cfg": b"keyboard: de\n", "nodes/alpha/notes": "Gr\u00fc\u00dfe\n".encode() * 300, "empty": b""}
ONLY_IN_LOG = {"last": bytes(range(256))}


def write(path: Path) -> None:
    from cluster.replica.operations import Mkdir, Remove, Rename, Write
    from tests.store.scribe import Scribe

    scribe = Scribe(path)
    scribe.append(Mkdir("nodes/alpha", parents=True), Write("datacenter.cfg", b"keyboard: fr\n"), Write("old", b"x"))
    scribe.append(Remove("old"))
    for name, data in COMMITTED.items():
        scribe.append(Write("new", data), Rename("new", name))
    scribe.settle()
    scribe.commit()
    scribe.append(*(Write(name, data) for name, data in ONLY_IN_LOG.items()))
    scribe.settle()
    scribe.disk.close()


if __name__ == "__main__":
    sys.path[0] = os.getcwd()
    write(Path(sys.argv[1]))
