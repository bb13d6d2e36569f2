"""Images of OCI registries, fetched by skopeo and kept as templates."""

from __future__ import annotations

import os
import re

from cluster.errors import InvalidInput, TaskFailed
from cluster.message import Message
from cluster.node.outgoing.proxy import ProxyOption
from cluster.node.storage.downloads import Task, Volumes, store
from cluster.node.storage.uploads import Uploads
from cluster.process.pool import ProcessPool
from cluster.storage.names import file_name

PULL_S, AT_ONCE = 3600.0, 2
_REFERENCE = re.compile(r"[A-Za-z0-9][\w.:/@-]{0,299}", re.ASCII)


def named(reference: str, filename: str = "") -> tuple[str, str]:
    """The reference as skopeo takes it, also from a pasted command, and the template's name. Raises InvalidInput."""
    reference = re.sub(r"^((docker|podman) pull\s+|docker://)", "", reference.strip(" \t\r\n\"'"))
    if not _REFERENCE.fullmatch(reference) or "//" in reference:
        raise InvalidInput(
            Message("The image reference is invalid."),
            fields={"reference": Message("must be like docker.io/library/nginx:latest")},
        )
    pinned = re.sub(r":[\w.-]+(?=@sha)", "", reference)  # skopeo refuses a tag together with a digest
    return pinned, file_name("vztmpl", f"{(filename or reference).removesuffix('.tar')}.tar")


class Registries:
    def __init__(self, uploads: Uploads, volumes: Volumes, proxy: ProxyOption) -> None:
        self._uploads, self._volumes, self._pulls = uploads, volumes, ProcessPool(AT_ONCE)
        self._proxy = proxy

    async def pull(self, task: Task, storage: str, reference: str, file: str) -> None:
        path = self._uploads.place()
        try:
            task.step(Message("Downloading"), 0.1)
            command = ("skopeo", "copy", "--quiet", f"docker://{reference}", f"oci-archive:{path}")
            ran = await self._pulls.run(*command, timeout_s=PULL_S, environment=os.environ | self._proxy.environment())
            if ran.status:
                raise TaskFailed(ran.stderr.rpartition("msg=")[2].strip('"'))
            await store(task, self._volumes, storage, "vztmpl", source=str(path), file=file)
        finally:
            path.unlink(missing_ok=True)
