"""The files of a VM's cloud-init drive, and its instance ID. Pure.

The ID is a hash of the user and network data as Proxmox VE writes them, here called verbatim. The drive has the same
text, except where that would not work in the guest.
"""

from __future__ import annotations

import base64
import hashlib
import json
import shlex
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from urllib.parse import unquote

from cluster.formats.text import read_text
from cluster.guests import cloud_init, cloud_init_legacy, ssh_keys
from cluster.guests import cloud_init_network as networks
from cluster.guests.cloud_init import NEWER_HASH, NOCLOUD, OPENNEBULA
from cluster.guests.cloud_init_origin import Dns, Origin, origin_of, pinned_dns
from cluster.guests.properties import is_true

MASK = "**********"
_NETWORK_FILE = "/content/0000"


@dataclass(frozen=True, slots=True)
class Drive:
    label: str
    files: Mapping[str, str]  # by path


@dataclass(frozen=True, slots=True)
class Documents:
    """`dns` is the node's, and `snippets` replace the documents of their names. The methods raise InvalidInput."""

    values: Mapping[str, str]
    guest_id: int
    dns: Dns
    snippets: Mapping[str, bytes] = field(default_factory=dict)

    def drive(self) -> Drive:
        format_ = cloud_init.format_of(self.values)
        if format_ == OPENNEBULA:
            return Drive("CONTEXT", {"context.sh": self._context()})
        own = self._snippet_texts()
        user, vendor = own.get("user") or self._user(), own.get("vendor", "")
        network, meta = own.get("network") or self._network(self.dns), own.get("meta") or self._meta()
        if format_ == NOCLOUD:
            files = {"user-data": user, "network-config": network, "meta-data": meta, "vendor-data": vendor}
            return Drive("cidata", files)
        latest = {"user_data": user, "meta_data.json": meta, "vendor_data.json": vendor}
        # A guest from Proxmox VE must read what it has read before, or it would become a new instance.
        if origin_of(self.values) is Origin.QUIRE and not cloud_init.is_for_cloudbase(self.values):
            latest["vendor_data.json"] = _as_json(vendor)
            if not own.get("network"):
                latest["network_data.json"] = networks.openstack(networks.network_of(self.values, self.dns))
        files = {f"openstack/latest/{name}": text for name, text in latest.items()}
        return Drive("config-2", files | {f"openstack{_NETWORK_FILE}": network})

    def dump(self, part: str) -> str:
        """A generated document without the password. As in Proxmox VE, Windows and OpenNebula show a config drive."""
        if part == "user":
            return self._user(masked=True)
        shown = self
        if cloud_init.format_of(self.values) != NOCLOUD:
            values = {**self.values, "citype": cloud_init.CONFIG_DRIVE, "ostype": "other"}
            if cloud_init.is_for_cloudbase(self.values):
                values["ipconfig99"] = ""  # of no NIC; it turns off the DHCP default
            shown = replace(self, values=values)
        return shown._network(self.dns) if part == "network" else shown._meta() if part == "meta" else ""

    def instance_id(self) -> str:
        if origin_of(self.values) is Origin.LEGACY:
            return cloud_init_legacy.instance_id(self.values, self.guest_id, self._snippet_texts())
        user, network = self.snippets.get("user"), self.snippets.get("network")
        if user is None:
            user = self._user(verbatim=True).encode(errors="surrogateescape")
        if network is None:
            network = self._network(pinned_dns(self.values) or self.dns, verbatim=True).encode()
        return hashlib.sha1(user + network, usedforsecurity=False).hexdigest()

    def former_dns(self, image: bytes) -> Dns:
        """The DNS settings of the node that wrote the drive `image`, if it has the VM's ID. Otherwise this node's."""
        found = networks.dns_in(image)
        former = Dns(
            self.dns.servers if "nameserver" in self.values else found.servers,
            self.dns.domain if "searchdomain" in self.values else found.domain,
        )
        return former if replace(self, dns=former).instance_id().encode() in image else self.dns

    def _snippet_texts(self) -> dict[str, str]:
        return {part: read_text(data, "cp1252").text for part, data in self.snippets.items()}

    def _text(self, key: str, verbatim: bool) -> str:
        """Proxmox VE reads an empty value as a space."""
        return (self.values[key] or " " * verbatim) if key in self.values else ""

    def _names(self, *, verbatim: bool = False) -> tuple[str, str]:
        """The host name and the FQDN."""
        name, search = self.values.get("name", f"VM{self.guest_id}"), self._text("searchdomain", verbatim)
        domain = search if verbatim else next(iter(cloud_init.words(search)), "")
        return name.partition(".")[0], f"{name}.{domain}" if domain and "." not in name else name

    def _user(self, *, verbatim: bool = False, masked: bool = False) -> str:
        values, scalar = self.values, str if verbatim else _scalar
        host, fqdn = self._names(verbatim=verbatim)
        user, password = self._text("ciuser", verbatim), self._text("cipassword", verbatim)
        needs_hash_field = bool(NEWER_HASH.fullmatch(password)) and not (verbatim or masked)
        lines = ["#cloud-config", f"hostname: {scalar(host)}", "manage_etc_hosts: true", f"fqdn: {scalar(fqdn)}"]
        if needs_hash_field:
            account = ({"name": user} if user else {}) | {"hashed_passwd": password, "lock_passwd": False}
            lines.append(f"user: {json.dumps(account)}")
        elif user:
            lines.append(f"user: {scalar(user)}")
        if user == "root":
            lines.append("disable_root: False")
        if password and not needs_hash_field:
            lines.append(f"password: {MASK if masked else scalar(password)}")
        if verbatim and "sshkeys" in values:
            keys = unquote(values["sshkeys"], errors="surrogateescape").split("\n")
            lines += ["ssh_authorized_keys:", *(f"  - {key}" for key in keys if key.strip())]
        elif keys := ssh_keys.keys_of(values.get("sshkeys", "")):
            lines += ["ssh_authorized_keys:", *(f"  - {scalar(key)}" for key in keys)]
        lines += ["chpasswd:", "  expire: False"]
        if user != "root":
            lines += ["users:", "  - default"]
        if is_true(values.get("ciupgrade"), True):
            lines.append("package_upgrade: true")
        elif origin_of(values) is Origin.LEGACY:  # overrides the image's default, as it always has
            lines.append("package_upgrade: false")
        return "".join(f"{line}\n" for line in lines)

    def _network(self, dns: Dns, *, verbatim: bool = False) -> str:
        network = networks.network_of(self.values, dns, verbatim=verbatim)
        if cloud_init.format_of(self.values) == NOCLOUD:
            return networks.nocloud(network)
        return networks.cloudbase(network) if cloud_init.is_for_cloudbase(self.values) else networks.interfaces(network)

    def _meta(self) -> str:
        instance = self.instance_id()
        if cloud_init.format_of(self.values) == NOCLOUD:
            return f"instance-id: {instance}\n"
        if not cloud_init.is_for_cloudbase(self.values):
            return (
                f'{{\n     "uuid": "{instance}",\n     "network_config": {{ "content_path": "{_NETWORK_FILE}" }}\n}}\n'
            )
        meta: dict[str, object] = {"uuid": instance, "network_config": {"content_path": _NETWORK_FILE}}
        if (password := self.values.get("cipassword")) and not cloud_init.is_hash(password):
            meta["admin_pass"] = password
        if keys := ssh_keys.keys_of(self.values.get("sshkeys", "")):
            meta["public_keys"] = {f"key-{number}": key for number, key in enumerate(keys)}
        return json.dumps(meta)

    def _context(self) -> str:
        """The guest runs this file as a shell script."""
        password = self.values.get("cipassword", "")
        password_name = "CRYPTED_PASSWORD_BASE64" if cloud_init.is_hash(password) else "PASSWORD_BASE64"
        variables = {
            "USERNAME": self.values.get("ciuser") or "root",
            password_name: base64.b64encode(password.encode()).decode(),
            "SSH_PUBLIC_KEY": "\n".join(ssh_keys.keys_of(self.values.get("sshkeys", ""))),
            "SET_HOSTNAME": self._names()[0],
            **networks.context(networks.network_of(self.values, self.dns)),
        }
        return "".join(f"{name}={shlex.quote(text)}\n" for name, text in variables.items() if text)


def _as_json(vendor_data: str) -> str:
    """cloud-init rejects the whole config drive if this file is empty or YAML."""
    if vendor_data.lstrip().startswith(("{", "[", '"')):
        return vendor_data
    return json.dumps({"cloud-init": vendor_data} if vendor_data else {})


def _scalar(text: str) -> str:
    """In quotes only if YAML would read something else, such as a number or a comment."""
    import yaml  # many nodes never need it

    line = str(yaml.safe_dump([text], allow_unicode=True, width=len(text) + 8))
    if line == f"- {text}\n":
        return text
    return str(yaml.safe_dump(text, allow_unicode=True, default_style='"', width=16 * len(text) + 8)).strip()
