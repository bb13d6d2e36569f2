"""Unpacks a template into the current folder, as the container's root: a system's tar, or an OCI image by umoci."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
from pathlib import Path
from typing import IO

from cluster.errors import TaskFailed
from cluster.guests.config import Values
from cluster.hypervisor.containers.oci_layers import without_zstd
from cluster.message import Message
from cluster.storage.file_systems import run
from cluster.storage.pacing import paced

# tar does not look into what it reads from its input, and names of files often lie.
PACKERS = {b"\x1f\x8b": "--gzip", b"\xfd7zXZ": "--xz", b"\x28\xb5\x2f\xfd": "--zstd", b"BZh": "--bzip2"}
EXTRACT = (
    *("--preserve-permissions", "--numeric-owner", "--acls", "--xattrs", "--xattrs-include=user.*"),
    *("--xattrs-include=security.capability", "--anchored", "--exclude=./dev/*", "--exclude=dev/*"),
)
LAYOUT, BUNDLE = Path(".oci-layout"), Path(".oci-bundle")


def unpack(template: IO[bytes], limit_kib_s: int = 0) -> Values:
    """→ how an OCI image is started."""
    before, head = set(os.listdir()), os.pread(template.fileno(), 8, 0)
    packing = (option for magic, option in PACKERS.items() if head.startswith(magic))
    with paced(template, limit_kib_s) as limited:
        run("tar", "--extract", *packing, "--file=-", *EXTRACT, stdin=limited)
    if not os.path.isfile("oci-layout"):
        if not os.path.isdir("etc"):
            raise TaskFailed(Message("The template is neither a root file system nor an OCI image."))
        return {}
    LAYOUT.mkdir()
    for name in set(os.listdir()) - before - {LAYOUT.name}:
        os.rename(name, LAYOUT / name)
    return _unpack_layers()


def _unpack_layers() -> Values:
    index = json.loads((LAYOUT / "index.json").read_bytes())
    manifest = without_zstd(LAYOUT, index["manifests"][0])
    index["manifests"] = [manifest | {"annotations": {"org.opencontainers.image.ref.name": "first"}}]
    (LAYOUT / "index.json").unlink()
    (LAYOUT / "index.json").write_text(json.dumps(index))
    run("umoci", "unpack", "--image", f"{LAYOUT}:first", str(BUNDLE))
    told = json.loads((BUNDLE / "config.json").read_bytes())
    shutil.rmtree(LAYOUT)
    for entry in (BUNDLE / "rootfs").iterdir():
        if os.path.lexists(entry.name):  # a mount point lies there
            run("cp", "--archive", "--", str(entry), ".")
        else:
            entry.rename(entry.name)
    shutil.rmtree(BUNDLE)
    process, signal = told["process"], told.get("annotations", {}).get("org.opencontainers.image.stopSignal", "")
    return {
        "entrypoint": shlex.join(process["args"]), "env": "\0".join(process["env"]), "cmode": "shell",
        "lxc.init.cwd": process["cwd"], "lxc.init.uid": str(process["user"]["uid"]),
        "lxc.init.gid": str(process["user"]["gid"]),
        "lxc.signal.halt": signal if re.fullmatch(r"SIG[A-Z0-9+]+|[0-9]+", signal) else "SIGTERM",
    }  # fmt: skip
