"""Runs one step of a network manager's adapter on a test host: `MODULE:CLASS STEP`, with the change as JSON."""

import asyncio
import pkgutil
import shutil
import sys
from pathlib import Path
from types import SimpleNamespace

import msgspec

from cluster.errors import QuireError
from cluster.netconfig import kernel, routing
from cluster.network.host.model import Change

SCRATCH, FILES, BACKUP = Path("/run/lab-scratch"), Path("/run/lab-files"), Path("/var/lib/lab-backup")
STATE = Path("/var/lib/quire")


def save(files, record):
    record.write_bytes(msgspec.json.encode({str(path): content for path, content in files.items()}))


def load(record):
    return {
        Path(name): data
        for name, data in msgspec.json.decode(record.read_bytes(), type=dict[str, bytes | None]).items()
    }


def write(files):
    for path, content in files.items():
        path.unlink(missing_ok=True)
        if content is not None:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.touch(0o600 if path.is_relative_to("/etc/NetworkManager") else 0o644)
            path.write_bytes(content)


async def run(manager, step):
    if step == "name":
        return manager.name
    if step == "read":
        assert await manager.is_in_use()
        found = await kernel.read()
        return routing.overlaid(kernel.merge(found, await manager.read(found)))
    change = msgspec.json.decode(sys.stdin.buffer.read(), type=Change)
    if step == "activate":
        save(await manager.files(change), FILES)
        shutil.rmtree(SCRATCH, ignore_errors=True)
        SCRATCH.mkdir()
        await manager.activate(change, SCRATCH)
    elif step in ("transaction", "unconfirmed"):
        host = pkgutil.resolve_name("cluster.node.host_network.real_host:RealHost")(STATE, None, lambda: None)
        await host.apply(change, SimpleNamespace(upid="", log=print), int(step == "unconfirmed"), lambda: None)
    elif step == "deactivate":
        await manager.deactivate(change, SCRATCH)
    elif step == "persist":
        save({path: path.read_bytes() if path.exists() else None for path in load(FILES)}, BACKUP)
        write(load(FILES))
        await manager.settle(change, SCRATCH)
    else:
        assert step == "restore"
        write(load(BACKUP))
        await manager.reload(change)
    return None


if __name__ == "__main__":
    try:
        sys.stdout.buffer.write(msgspec.json.encode(asyncio.run(run(pkgutil.resolve_name(sys.argv[1])(), sys.argv[2]))))
    except QuireError as error:
        sys.exit(f"{type(error).__name__}: {error}")
