"""The error for a guest that does not exist. Clients match its text. Pure."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from cluster.errors import NotFound


@contextlib.contextmanager
def reported_as(type_: str, guest_id: int) -> Iterator[None]:
    """A request names only an ID, so the daemon reports the config file of a VM. Its sender knows the type."""
    try:
        yield
    except NotFound as error:
        if type_ != "lxc" or (path := f"/qemu-server/{guest_id}.conf") not in error.message:
            raise
        raise NotFound(error.message.replace(path, f"/lxc/{guest_id}.conf")) from None
