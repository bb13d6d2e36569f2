"""Images of OCI registries, fetched by skopeo and kept as templates."""

from __future__ import annotations

import os
import re

from cluster import tls_client
from cluster.errors import InvalidInput, TaskFailed
from cluster.message import Message
from cluster.node.outgoing.proxy import ProxyOption
from cluster.node.storage.downloads import Task, Volumes, store
from cluster.node.storage.uploads import Uploads
from cluster.process.pool import ProcessPool
from cluster.storage.names import file_name

PULL_S, AT_ONCE = 3600.0, 2
_REFERENCE = re.compile(r"[A-Za-z0-9][\w.:/@-]{0,299}", re.ASCII)
# skopeo does its own TLS with the host's trust store. These are Go's words for OpenSSL's errors.
_CERTIFICATE_ERRORS = {
    "unknown authority": tls_client.UNKNOWN_ISSUER,
    "has expired": tls_client.EXPIRED,
    "valid for": tls_client.WRONG_NAME,
    "SANs": tls_client.WRONG_NAME,
}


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


def _failure(output: str, reference: str) -> str:
    text = output.rpartition("msg=")[2].strip().strip('"')
    _, is_about_certificate, reason = text.partition("x509: ")
    if not is_about_certificate:
        return text
    server = re.search(r"https://([^/]+)", text)  # its token service or CDN, if not the registry
    code = next((code for words, code in _CERTIFICATE_ERRORS.items() if words in reason), 0)
    return tls_client.untrusted(server[1] if server else reference, code, reason)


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
                raise TaskFailed(_failure(ran.stderr, reference))
            await store(task, self._volumes, storage, "vztmpl", source=str(path), file=file)
        finally:
            path.unlink(missing_ok=True)
