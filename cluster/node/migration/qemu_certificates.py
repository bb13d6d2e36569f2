"""Installs the migration certificates where libvirt's QEMU processes read them, unless an administrator's are there."""

from __future__ import annotations

import re
from pathlib import Path

from cluster.control.migration_tls import Credentials
from cluster.errors import Conflict
from cluster.node.certificates.migration_authority import is_ours
from cluster.node.engine.corosync_files import write_durably

MARKER = "quire-managed"
MARKER_TEXT = "Quire maintains the files in this directory. Delete them all before you install your own.\n"
CERTIFICATES = ("ca-cert.pem", "server-cert.pem", "client-cert.pem")
# With these settings, QEMU would read other files, expect an encrypted key, or accept any client.
OVERRIDE = re.compile(
    r"""^[ \t]*((?:default|migrate)_tls_x509_
    (?:cert_dir(?=\s*=\s*["'](?!/etc/pki/qemu/?["']))|verify(?=\s*=\s*0)|secret_uuid))""",
    re.MULTILINE | re.VERBOSE,
)
# ffdhe2048 from RFC 7919. Without this file, QEMU generates parameters for each incoming migration.
DH_PARAMETERS = """-----BEGIN DH PARAMETERS-----
MIIBCAKCAQEA//////////+t+FRYortKmq/cViAnPTzx2LnFg84tNpWp4TZBFGQz
+8yTnc4kmz75fS/jY2MMddj2gbICrsRhetPfHtXV/WVhJDP1H18GbtCFY2VVPe0a
87VXE15/V8k1mE8McODmi3fipona8+/och3xWKE2rec1MKzKT0g6eXq8CrGCsyT7
YdEIqUuyyOP7uWrat2DX9GgdT0Kj3jlN9K5W7edjcrsZCwenyO4KbXCeAvzhzffi
7MA0BM0oNC9hkXL+nOmFg/+OTxIy7vKBg8P+OxtMb61zO7X8vC7CIAXFjvGDfRaD
ssbzSibBsu/6iGtCOGEoXJf//////////wIBAg==
-----END DH PARAMETERS-----
"""


def install(credentials: Credentials, group_id: int, etc: Path = Path("/etc")) -> None:
    """Only root and `group_id` can read the keys. Raises Conflict with the reason why QEMU cannot use them."""
    folder = etc / "pki/qemu"
    files = {
        MARKER: MARKER_TEXT,
        "dh-params.pem": DH_PARAMETERS,
        "ca-cert.pem": credentials.authority,
        "server-cert.pem": credentials.certificate,
        "client-cert.pem": credentials.certificate,
        "server-key.pem": credentials.key,
        "client-key.pem": credentials.key,
    }
    try:
        _check_libvirt(etc)
        _check_owner(folder)
        for each in (folder.parent, folder):
            if not each.exists():
                each.mkdir()
                each.chmod(0o755)
        for name, text in files.items():
            path, is_key = folder / name, name.endswith("-key.pem")
            if not path.exists() or path.read_bytes() != text.encode() or (is_key and path.stat().st_gid != group_id):
                write_durably(path, text.encode(), 0o640 if is_key else 0o644, group_id if is_key else None)
    except OSError as error:
        raise Conflict(f"the certificates in {folder} cannot be written ({error.strerror})") from None


def _check_libvirt(etc: Path) -> None:
    settings, preferred = etc / "libvirt/qemu.conf", etc / "pki/libvirt-migrate"
    if settings.exists() and (found := OVERRIDE.search(settings.read_text(encoding="utf-8", errors="replace"))):
        raise Conflict(f"{settings} sets {found[1]}")
    if preferred.exists():
        raise Conflict(f"libvirt uses the certificates in {preferred}")


def _check_owner(folder: Path) -> None:
    names = {each.name for each in folder.iterdir()} - {f".{MARKER}.new"} if folder.exists() else set()
    if MARKER in names and not all(is_ours((folder / name).read_bytes()) for name in names.intersection(CERTIFICATES)):
        (folder / MARKER).unlink()  # purging the package must not delete the replacements
        names.remove(MARKER)
    if names and MARKER not in names:
        raise Conflict(f"{folder} contains files that Quire did not create")
