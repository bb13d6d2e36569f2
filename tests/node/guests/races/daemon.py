"""`runnode` for a daemon that the test can pause before and after each change of a volume or a guest's files.

The first argument is the test's socket. The daemon sends the step's name, and continues when the connection closes.
"""

import asyncio
import os
import sys

from cluster.node.guests.lifecycle import recovery
from cluster.node.migration import assembly
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.store.api_store import ApiStore

GUEST_FOLDERS = ("/qemu-server/", "/deleted-guests/", "/migration-leftovers/")


async def step(name):
    reader, writer = await asyncio.open_unix_connection(sys.argv[1])
    try:
        writer.write(f"{name}\n".encode())
        await reader.read()
    finally:
        writer.close()


def with_steps(method, name_of):
    async def wrapper(self, /, *arguments, **keywords):
        if name := name_of(*arguments):
            await step(f"before {name}")
        result = await method(self, *arguments, **keywords)
        if name:
            await step(f"after {name}")
        return result

    return wrapper


def commit_name(operations, *_):
    return "commit" if any(folder in repr(operations) for folder in GUEST_FOLDERS) else ""


if __name__ == "__main__":
    NodeVolumes.work = with_steps(NodeVolumes.work, lambda storage, name: name)
    ApiStore.propose = with_steps(ApiStore.propose, commit_name)
    recovery.LOOK_EVERY_S = assembly.CLEAR_EVERY_S = 0.1
    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "datacenter.settings")
    from django.core.management import execute_from_command_line

    execute_from_command_line(["manage.py", "runnode", *sys.argv[2:]])
