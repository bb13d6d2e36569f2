"""A container's backup on a node of a demo, and `pvesh` to download from it."""

import subprocess
from pathlib import Path

from demo.visitor import PVECM
from tests.backup import trees

FILE = "vzdump-lxc-101-2024_01_31-21_00_00.tar"
VOLUME = f"local:backup/{FILE}"


def store(node, root):
    (dump := Path(node.get("/storage/local")["path"], "dump")).mkdir(exist_ok=True)
    trees.pack(root, dump / FILE)
    return dump / FILE


def pvesh(node, owner, path, output, *options):
    url = f"/nodes/{owner}/storage/local/file-restore/download"
    words = [
        Path(PVECM).with_name("pvesh"),
        "--socket",
        node.socket,
        "get",
        url,
        "--volume",
        VOLUME,
        "--filepath",
        path,
    ]
    with output.open("wb") as file:
        return subprocess.run([*node.enter, *words, *options], stdout=file, stderr=subprocess.PIPE, text=True)
