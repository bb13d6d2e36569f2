"""`pvenode release`: upload a signed Quire release for the next rolling update, or delete it."""

from __future__ import annotations

import os

from cluster.cli.arguments import Values, argument
from cluster.cli.endpoints import ApiCommands
from cluster.cli.local_api import CALL_S, LocalApi
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, Unavailable

COMMANDS = ApiCommands("pvenode", LocalApi)


@COMMANDS.add("release upload", "Upload a signed Quire release to all nodes.", argument("file", "The release archive"))
def upload(values: Values, daemon: BlockingClient) -> int:
    import shutil

    source = os.path.expanduser(values["file"])
    if not os.path.isfile(source):
        raise InvalidInput(f"{source} does not exist or is not a regular file.")
    size = os.path.getsize(source)
    place: str = daemon.call({"method": "updates.release-place", "size": size}, CALL_S)
    try:
        shutil.copyfile(source, place)
    except OSError as error:
        os.unlink(place)
        raise Unavailable(f"Cannot copy {source}: {error.strerror}.") from None
    request = {"method": "updates.release-upload", "file": os.path.basename(place), "start": 0, "size": size}
    return LocalApi(daemon, values).wait(daemon.call(request, CALL_S))


COMMANDS.derive("release delete", "DELETE /cluster/updates/release")
