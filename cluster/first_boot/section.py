"""The `[cluster]` section of answer.toml, and the file in which the installer passes it to the first boot. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated, Any, Literal

import msgspec

from cluster import codec
from cluster.corosync import names
from cluster.errors import InvalidInput
from cluster.first_boot import interfaces, toml_text
from cluster.first_boot.custom import FormerFile, hosts_entry
from cluster.membership.join import invitation
from cluster.model import LINKS_MAX
from cluster.network.host.model import Interface
from cluster.secret import Secret, hidden, revealed

PATH = "/etc/quire/first-boot.json"
UNIT = "quire-first-boot.service"
MOUNT_PATH = r"\A(/\w[\w.+@-]*)+\Z"
FileSystem = Literal["ext3", "ext4", "xfs"]


class Mount(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An existing file system on a data disk."""

    path: Annotated[str, msgspec.Meta(pattern=MOUNT_PATH, max_length=200)]
    uuid: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f-]{36}\Z")]
    type: FileSystem


class ClusterSection(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="kebab"):
    create: str = ""
    join: Secret = Secret()
    replace: bool = False
    links: dict[int, str] = {}
    time_servers: tuple[str, ...] = ()
    root_email: Annotated[str, msgspec.Meta(pattern=r"\A[^\s@:]+@[^\s@:]+\Z", max_length=254)] = ""
    zfs_hostid: Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{8}\Z")] = ""
    hosts: tuple[str, ...] = ()
    interfaces: tuple[Interface, ...] = msgspec.field(default=(), name="interface")
    mounts: tuple[Mount, ...] = msgspec.field(default=(), name="mount")
    former_files: tuple[FormerFile, ...] = msgspec.field(default=(), name="former-file")


_FIELDS = {each.encode_name: each for each in msgspec.structs.fields(ClusterSection) if each.name != "links"}
_LINKS = {f"link{number}": number for number in range(LINKS_MAX)}


def parse(table: object, *, allow_loopback: bool = False) -> ClusterSection:
    """Raises InvalidInput, which names the key and never quotes the token."""
    if not isinstance(table, dict):
        raise _refused("cluster", "This must be a section.")
    values: dict[str, Any] = {"links": {}}
    for written, value in table.items():
        key = written.replace("_", "-")
        with _errors_of(written):
            if key != written and key in table:
                raise InvalidInput("This key is set twice, with hyphens and with underscores.")
            if key in _LINKS:
                values["links"][_LINKS[key]] = value
                names.links(values["links"], allow_loopback=allow_loopback)
            elif key in _FIELDS:
                values[_FIELDS[key].name] = _value(key, value)
            else:
                raise InvalidInput(f"Unknown key. The keys are {', '.join(_FIELDS)} and link0 to link7.")
    _check_combination(section := ClusterSection(**values))
    return section


def table_of(section: ClusterSection) -> dict[str, Any]:
    """The reverse of `parse`. The result contains the token."""
    table = msgspec.to_builtins(section, enc_hook=revealed)
    table |= {f"link{number}": link for number, link in table.pop("links", {}).items()}
    table["interface"] = [interfaces.table_of(each) for each in section.interfaces]
    return {key: value for key, value in table.items() if value}


def toml_of(section: ClusterSection) -> str:
    return toml_text.render({"cluster": table_of(section)})


def encode(section: ClusterSection) -> bytes:
    return codec.to_json(table_of(section))


def decode(data: bytes, *, allow_loopback: bool = False) -> ClusterSection:
    try:
        table = msgspec.json.decode(data)
    except msgspec.DecodeError:
        raise InvalidInput(f"{PATH} is damaged.") from None
    return parse(table, allow_loopback=allow_loopback)


def _value(key: str, given: object) -> object:
    if key == "interface":
        return interfaces.parse(given)
    value = msgspec.convert(given, _FIELDS[key].type, dec_hook=hidden)
    if key == "create":
        return names.cluster_name(value)
    if key == "hosts":
        return tuple(map(hosts_entry, value))
    if key == "time-servers":
        return tuple(names.link_address(each) for each in value)
    if key == "join" and not invitation.decode(value.reveal()).token:
        raise InvalidInput("The join information has no token. Create one with 'pvecm token create'.")
    return value


def _check_combination(section: ClusterSection) -> None:
    if section.create and section.join:
        raise _refused("cluster.join", "Set either create or join, not both.")
    if section.root_email and section.join:
        raise _refused("cluster.root-email", "A node that joins uses the cluster's users. Remove this key.")
    if section.replace and not section.join:
        raise _refused("cluster.replace", "This key requires join.")
    if section.links and not (section.create or section.join):
        raise _refused(f"cluster.link{min(section.links)}", "This key requires create or join.")
    if section.links and section.join:
        expected = dict(invitation.decode(section.join.reveal()).links)
        if different := expected.keys() ^ section.links.keys():
            keys = ", ".join(f"link{number}" for number in expected)
            raise _refused(f"cluster.link{min(different)}", f"The cluster uses {keys}. Set all of these or none.")


@contextmanager
def _errors_of(key: str) -> Iterator[None]:
    try:
        yield
    except (InvalidInput, msgspec.ValidationError) as error:
        raise _refused("cluster." + re.sub(r"[^\w-]", "?", key[:40]), str(error)) from None


def _refused(key: str, reason: str) -> InvalidInput:
    return InvalidInput(f"{key}: {reason}", fields={key: reason})
