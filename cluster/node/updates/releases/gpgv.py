"""Verifies a clear-signed file with gpgv(1). Blocking."""

from __future__ import annotations

import tempfile
from pathlib import Path

from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.updates import release

TIMEOUT_S = 60.0
BEGIN, END = b"-----BEGIN PGP SIGNED MESSAGE-----\n", b"-----END PGP SIGNATURE-----\n"


def signed_text(file: Path, keyring: Path) -> str:
    """Only the text that the signature covers. Raises InvalidInput, Unavailable."""
    data = file.read_bytes()
    if BEGIN not in data:
        raise InvalidInput(release.UNSIGNED)
    if not data.startswith(BEGIN) or data.partition(END)[1:] != (END, b""):  # gpgv accepts that, but apt does not
        raise release.modified(file.name)
    with tempfile.TemporaryDirectory() as home:
        text = Path(home, "text")
        result = blocking.run(
            *("gpgv", f"--homedir={home}", f"--keyring={keyring}", "--weak-digest=SHA1"),
            *("--status-fd=1", f"--output={text}", str(file)),
            timeout_s=TIMEOUT_S,
            environment=SYSTEM_ENVIRONMENT,
        )
        keys = {words[1]: words[2] for words in map(str.split, result.text.splitlines()) if len(words) > 2}
        if result.status == 0 and "GOODSIG" in keys:  # the status is 0 for an expired key too
            return text.read_text(encoding="utf-8", errors="replace")
    if key := keys.get("EXPKEYSIG") or keys.get("REVKEYSIG"):
        raise InvalidInput(
            Message("The signing key {key} has expired or was revoked. Install a newer quire-archive-keyring.", key=key)
        )
    if key := keys.get("NO_PUBKEY"):
        raise InvalidInput(
            Message("The release is signed with key {key}, which is not in quire-archive-keyring.", key=key)
        )
    if "BADSIG" in keys:
        raise release.modified(file.name)
    raise InvalidInput(Message("The signature cannot be verified: {reason}", reason=result.last_error[:200]))
