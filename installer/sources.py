"""Where the answer file comes from: the image, a labelled file system, or an HTTPS server."""

from __future__ import annotations

import contextlib
import json
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from cluster.errors import InvalidInput
from cluster.secret import Secret
from cluster.version import VERSION
from installer import network_choice, programs
from installer.answer import BYTES_MAX
from installer.model import Lease, Nic

SETTINGS, ANSWER, HOOK = "source.json", "answer.toml", "first-boot"  # in the image's directory /quire
TOKEN = "answer-auth-token"  # not in SETTINGS, where an unknown key would stop an older image
LABEL = "proxmox-ais"
_NO_REPLAY = {"ext3": ",noload", "ext4": ",noload", "xfs": ",norecovery"}
_DMI = {
    "system": {"name": "product_name", "serial": "product_serial", "sku": "product_sku", "uuid": "product_uuid"},
    "baseboard": {"name": "board_name", "serial": "board_serial", "asset_tag": "board_asset_tag"},
    "chassis": {"serial": "chassis_serial", "asset_tag": "chassis_asset_tag"},
}


@dataclass(frozen=True)
class Source:
    mode: str = ""  # iso, partition or http; an unprepared image uses a partition if there is one
    label: str = LABEL
    url: str = field(default="", repr=False)
    fingerprint: str = ""
    token: Secret = field(default_factory=Secret)


def configured(medium: Path) -> Source:
    settings = json.loads((medium / SETTINGS).read_bytes()) if (medium / SETTINGS).exists() else {}
    return Source(**settings, token=Secret((medium / TOKEN).read_text() if (medium / TOKEN).exists() else ""))


def files_of(source: Source) -> dict[str, bytes]:
    """The reverse of `configured`."""
    settings = {key: value for key, value in vars(source).items() if key != "token"}
    return {SETTINGS: json.dumps(settings).encode(), TOKEN: source.token.reveal().encode()}


def read_file(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(BYTES_MAX + 1)


def file_systems() -> list[Mapping[str, str | None]]:
    listed = programs.run("lsblk", "--json", "--list", "--output", "PATH,LABEL,FSTYPE")
    return list(json.loads(listed)["blockdevices"])


def from_partition(label: str, devices: Sequence[Mapping[str, str | None]]) -> bytes | None:
    """None if none of the `file_systems` has the label."""
    found = {
        str(each["path"]): str(each["fstype"]) for each in devices if (each["label"] or "").lower() == label.lower()
    }
    if not found:
        return None
    if len(found) > 1:
        raise InvalidInput(f"Several file systems are labelled {label}: {', '.join(found)}. Disconnect all but one.")
    path, kind = found.popitem()
    place = Path(tempfile.mkdtemp())
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(place.rmdir)
        programs.run("mount", "-t", kind, "-o", f"ro,nodev,nosymfollow{_NO_REPLAY.get(kind, '')}", path, str(place))
        cleanup.callback(programs.run, "umount", str(place))
        if not (place / ANSWER).is_file():
            raise InvalidInput(f"{path} is labelled {label}, but has no file {ANSWER} in its top directory.")
        return read_file(place / ANSWER)


def server(source: Source, nics: Sequence[Nic]) -> tuple[Nic, Lease, Source]:
    """The interface to use, and the source completed from its lease. DHCP never overrides the image's settings."""
    if not (leases := network_choice.leased(nics)):
        raise InvalidInput("Cannot fetch the answer file, because no DHCP server responded.")
    for nic, lease in leases:
        if source.url:
            return nic, lease, source
        if lease.url:
            fingerprint = source.fingerprint or lease.fingerprint
            return nic, lease, replace(source, url=lease.url.reveal(), fingerprint=fingerprint)
    raise InvalidInput("The answer file has no URL. Set DHCP option 250, or use prepare-iso --url.")


def system_information(nics: Sequence[Nic], dmi: Path) -> dict[str, object]:
    """The request body, with the fields by which Proxmox VE's answer servers identify a host."""

    def read(files: Mapping[str, str]) -> dict[str, str]:
        paths = {key: dmi / name for key, name in files.items()}
        return {key: path.read_text(errors="replace").strip() for key, path in paths.items() if path.exists()}

    return {
        "$schema": {"version": "1.0"},  # a later version would announce support for network.bond and network.vlan
        "product": {"fullname": "Quire", "product": "pve", "enable_btrfs": False},
        "iso": {"release": VERSION, "isorelease": "1"},
        "dmi": {part: read(files) for part, files in _DMI.items()},
        "network_interfaces": [{"link": nic.name, "mac": nic.mac} for nic in nics],
    }
