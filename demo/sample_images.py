"""Images that let a demo create guests without a download."""

from __future__ import annotations

import io
import json
import shutil
import tarfile
from pathlib import Path

from demo import connections
from demo.visitor import Visited, refusal
from lab import containers, guest

TEMPLATE_FILE = "simulated-linux.tar.gz"
TEMPLATE = f"local:vztmpl/{TEMPLATE_FILE}"
BOUNDARY = "quire-demo-upload"


def add_placeholder(storage: Path) -> None:
    """A container template for simulated guests, which never unpack it. `storage` is the directory of `local`."""
    path = storage / "template/cache" / TEMPLATE_FILE
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(_placeholder())


def upload_placeholder(node: Visited) -> str:
    """The same for a node whose storages exist only in memory. Returns the task's UPID."""
    head = (
        f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="content"\r\n\r\nvztmpl\r\n'
        f'--{BOUNDARY}\r\nContent-Disposition: form-data; name="filename"; filename="{TEMPLATE_FILE}"\r\n\r\n'
    )
    body = head.encode() + _placeholder() + f"\r\n--{BOUNDARY}--\r\n".encode()
    headers = node.headers | {"Content-Type": f"multipart/form-data; boundary={BOUNDARY}"}
    path = f"/api2/json/nodes/{node.name}/storage/local/upload"
    answer = connections.request(node.url, "POST", path, body, headers, keep=False, timeout_s=node.timeout_s)
    if answer.status >= 300:
        raise refusal(answer)
    return str(json.loads(answer.body)["data"])


def add_bootable(storage: Path) -> None:
    """A tiny VM image and a BusyBox template, if this machine has the programs that they are built from."""
    if shutil.which("as") and shutil.which("ld"):
        guest.build(storage / "import/notes.raw")
    if Path("/bin/busybox").exists() and shutil.which("zstd"):
        containers.build_template(storage / "template/cache/busybox.tar.zst")


def _placeholder() -> bytes:
    content, packed = b"ID=simulated\n", io.BytesIO()
    member = tarfile.TarInfo("etc/os-release")
    member.size = len(content)
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        archive.addfile(member, io.BytesIO(content))
    return packed.getvalue()
