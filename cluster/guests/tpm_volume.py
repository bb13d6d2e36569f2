"""The content of a `tpmstate0` volume: swtpm's single-file format, which Proxmox VE uses too. Pure.

A header locates up to 15 blobs. The first is the permanent state, which libvirt keeps in a file of its own.
"""

from __future__ import annotations

import struct

from cluster.errors import InvalidInput
from cluster.message import Message

MAGIC, VERSION, HEADER_BYTES = int.from_bytes(b"swtpmlin"), 1, 192
# Magic, version and header size; then the first blob's offset, length and reserved length.
_HEADER = struct.Struct("<QBxHIII")
# The permanent state has a header of 10 bytes and a record header of 6. Then libtpms writes a TPM 1.2's two structure
# tags, or a TPM 2.0's format version and magic number.
_SIGNATURES = {"1.2": (16, bytes.fromhex("00010022")), "2.0": (18, bytes.fromhex("ab364723"))}


def pack(state: bytes) -> bytes:
    header = _HEADER.pack(MAGIC, VERSION, HEADER_BYTES, HEADER_BYTES, len(state), len(state))
    return header.ljust(HEADER_BYTES, b"\0") + state


def unpack(content: bytes) -> bytes:
    """The permanent state; empty for a new TPM. `content` may lack its trailing zeros. Raises InvalidInput."""
    if not content.strip(b"\0"):
        return b""
    magic, version, _, offset, length, _ = _HEADER.unpack_from(content.ljust(_HEADER.size, b"\0"))
    if (magic, version) != (MAGIC, VERSION) or offset > len(content) or length > 1 << 20:
        raise InvalidInput("tpmstate0 contains data that is not a TPM state. Detach it and add a new one.")
    return content[offset : offset + length].ljust(length, b"\0") if offset else b""


def check_version(state: bytes, volume: str, version: str) -> None:
    """A TPM cannot read a state of the other version, and must not replace it. Raises InvalidInput."""
    for found, (offset, signature) in _SIGNATURES.items():
        if found != version and state.startswith(signature, offset):
            raise InvalidInput(
                Message(
                    "tpmstate0 contains the keys of a TPM {found}, but its version is v{version}. Set it to {value}, "
                    "or detach it and add a new TPM.",
                    found=found,
                    version=version,
                    value=f"{volume},version=v{found}",
                )
            )
