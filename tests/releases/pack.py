"""Record a release for the tests in this folder: `python -m tests.releases.pack COMMIT`.

A clone may have no history, so the records are files. Every release keeps its interface and a sample of a
store, a node and a cluster. docs/internals/compatibility.md has the steps that follow.
"""

from __future__ import annotations

import json
import lzma
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from demo.visitor import ROOT

HERE = Path(__file__).parent
PROGRAM = ("cluster", "datacenter", "templates", "static", "locale", "manage.py", "script", "demo", "lab")


def output(*command: str | Path, cwd: Path = ROOT, stdin: bytes = b"") -> bytes:
    return subprocess.run(command, cwd=cwd, input=stdin, stdout=subprocess.PIPE, check=True, timeout=600).stdout


def interface_of(checkout: Path) -> bytes:
    return output(sys.executable, HERE / "interface.py", cwd=checkout)


def pack(commit: str) -> None:
    with tempfile.TemporaryDirectory(prefix="quire-release") as folder:
        checkout = Path(folder)
        output("tar", "x", cwd=checkout, stdin=output("git", "archive", commit))
        interface = interface_of(checkout)
        version = json.loads(interface)["openapi"]["info"]["version"]
        (HERE / f"{version}.interface.xz").write_bytes(lzma.compress(interface))
        (checkout / "sample").mkdir()
        output(sys.executable, HERE / "sample_store.py", checkout / "sample/store.db", cwd=checkout)
        with tarfile.open(HERE / f"{version}.store.txz", "w:xz") as archive:
            archive.add(checkout / "sample", ".")
        (checkout / ".venv").symlink_to(ROOT / ".venv")
        for kind in ("node", "cluster"):
            script, sample = HERE / f"sample_{kind}.py", HERE / f"{version}.{kind}.txz"
            output(checkout / ".venv/bin/python", script, sample, cwd=checkout)
    program = output("git", "archive", commit, *PROGRAM)
    (HERE / f"{version}.tar.xz").write_bytes(lzma.compress(program, preset=9 | lzma.PRESET_EXTREME))


if __name__ == "__main__":
    pack(sys.argv[1])
