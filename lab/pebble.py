"""An ACME certificate authority (Pebble) and the name server that it queries (Knot), both on 127.0.0.1.

Every name below `ZONE` resolves to 127.0.0.1. Pebble validates for real, and rejects some nonces on purpose.
"""

from __future__ import annotations

import contextlib
import json
import os
import ssl
import subprocess
import urllib.request
from collections.abc import Iterator, Sequence
from pathlib import Path

from lab.kernel import until

ZONE, DNS_PORT = "office.test", 5353
DIRECTORY = "https://127.0.0.1:14000/dir"
KEY_NAME, KEY_SECRET = "acme", "c2VjcmV0IG9mIHRoZSBsYWIncyBuYW1lIHNlcnZlcg=="
EAB_ID, EAB_KEY = "lab", "a2V5IG9mIHRoZSBsYWIncyBleHRlcm5hbCBhY2NvdW50"
START_S = 60
_KNOT = """
server:
  rundir: {folder}
  listen: 127.0.0.1@{port}
database:
  storage: {folder}
key:
  - id: {name}
    algorithm: hmac-sha256
    secret: {secret}
acl:
  - id: updates
    key: {name}
    action: update
zone:
  - domain: {zone}
    file: {folder}/zone
    acl: updates
"""
_RECORDS = """@ 60 SOA ns admin 1 60 60 60 60
@ 60 NS ns
* 60 A 127.0.0.1
_acme-challenge.delegated 60 CNAME _acme-challenge.alias
"""


@contextlib.contextmanager
def pebble(folder: Path, enter: Sequence[str] = ()) -> Iterator[Path]:
    """`enter` is a command prefix that selects a network namespace. Yields the certificate of Pebble's own port."""
    certificate, key = folder / "pebble.pem", folder / "pebble.key"
    request = "openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=Pebble -addext subjectAltName=IP:127.0.0.1"
    subprocess.run([*request.split(), "-out", certificate, "-keyout", key], check=True, capture_output=True, timeout=60)
    settings = {
        "listenAddress": "127.0.0.1:14000",
        "managementListenAddress": "127.0.0.1:15000",
        "certificate": str(certificate),
        "privateKey": str(key),
        "httpPort": 80,
        "tlsPort": 443,
        "externalAccountMACKeys": {EAB_ID: EAB_KEY},
    }
    (folder / "pebble.json").write_text(json.dumps({"pebble": settings}))
    (folder / "zone").write_text(_RECORDS)
    (folder / "knot.conf").write_text(
        _KNOT.format(folder=folder, port=DNS_PORT, name=KEY_NAME, secret=KEY_SECRET, zone=ZONE)
    )
    authority = ["pebble", "-config", f"{folder}/pebble.json", "-dnsserver", f"127.0.0.1:{DNS_PORT}"]
    with (
        _running([*enter, "knotd", "-v", "-c", f"{folder}/knot.conf"], folder / "knot.log", "loaded, serial"),
        _running([*enter, *authority], folder / "pebble.log", "ACME directory available"),
    ):
        yield certificate


def root_certificate(trusted: Path) -> str:
    """The root of the certificates that the running Pebble issues."""
    context = ssl.create_default_context(cafile=trusted)
    with urllib.request.urlopen("https://127.0.0.1:15000/roots/0", context=context, timeout=30) as response:
        return str(response.read().decode())


@contextlib.contextmanager
def _running(command: Sequence[str], log: Path, ready: str) -> Iterator[None]:
    environment = {**os.environ, "PEBBLE_VA_NOSLEEP": "1", "PEBBLE_AUTHZREUSE": "0"}
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output, env=environment) as process:
        try:
            until(lambda: ready in log.read_text(), START_S, f"the server did not start: see {log}")
            yield
        finally:
            process.kill()
