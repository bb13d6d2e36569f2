"""Plants a different marker in every kind of secret, and says which privileges may reveal each one."""

from __future__ import annotations

import base64
import json
import re
from pathlib import Path

from cluster.access import hashes, tfa
from tests.security.populated import DISK, OWNER, Site

# For each marker, the sets of privileges that may reveal it. Every other marker is for root@pam only.
READERS = {
    **{
        f"webhook{part}": [{"Sys.Modify"}, {"Mapping.Modify", "Sys.AccessNetwork"}]
        for part in ("path", "query", "body", "header")
    },
    "ntfytopic": [{"Sys.Modify"}],
    "proxypassword": [{"Sys.Modify"}],
    "mirrorpassword": [{"Sys.Modify"}],
    "yubicokey": [{"Realm.Allocate"}],
    "legacytotp": [{"User.Modify"}],
    "diskfile": [{"Datastore.Allocate"}, {"Datastore.AllocateSpace", "VM.Backup"}],
    "diskdata": [{"Datastore.Allocate"}, {"Datastore.AllocateSpace", "VM.Backup"}],
    "guestname": [{"VM.Audit"}],
    "guestnotes": [{"VM.Audit"}],
    "containername": [{"VM.Audit"}],
    "runningname": [{"VM.Audit"}],
    "dnsname": [{"VM.Audit"}, {"SDN.Audit"}],  # IPAM has the host names of a VNet's guests
    "deletedname": [{"VM.Audit"}],
}
WINDOWS_VM = 107  # its password is in plain text, also in its backup
PRIVATE_KEYS = ("priv/authkey.key", "priv/pve-root-ca.key", "pve-www.key", "nodes/alpha/pve-ssl.key")
MARKER = re.compile(r"marker7([a-z]+)7")
BASE64 = re.compile(r"[A-Za-z0-9+/]{16,}")


def mark(name: str) -> str:
    return f"marker7{name}7"


def markers_in(text: str, generated: dict[str, str]) -> set[str]:
    """Also in base64. `generated` are the secrets that the node chose itself."""
    decoded = (base64.b64decode(each + "A" * (-len(each) % 4)).decode("latin-1") for each in set(BASE64.findall(text)))
    text = "\n".join((text, *decoded))
    return {*MARKER.findall(text), *(name for name, secret in generated.items() if secret in text)}


def plant_in_disk(folder: Path) -> None:
    folder.mkdir()
    (folder / "letter").write_text(mark("diskdata"))
    (folder / mark("diskfile")).touch()


async def plant(site: Site) -> dict[str, str]:
    """Returns the secrets that the node generated."""
    await _plant_in_guests(site)
    await _plant_in_services(site)
    return await _plant_in_accounts(site) | {path: _private_part(site.text(path)) for path in PRIVATE_KEYS}


def _private_part(key: str) -> str:
    """An RSA key starts with its public part, and an EC key ends with it."""
    lines = re.findall(r"\S{40,}", key)
    return lines[len(lines) // 2 if len(lines) > 4 else 0][-14:]


async def _plant_in_guests(site: Site) -> None:
    (site.local / "snippets").mkdir(exist_ok=True)
    (site.local / "snippets/user.yaml").write_text(f"#cloud-config\npassword: {mark('snippet')}\n")
    configs = {
        "qemu-server/100": f"#{mark('guestnotes')}\nname: {mark('guestname')}\nscsi0: {DISK},size=2M\n"
        f"ide2: local:100/vm-100-cloudinit.raw,media=cdrom\ncipassword: $5$salt${mark('cipassword')}\n\n"
        f"[PENDING]\ncipassword: $5$salt${mark('pendingpassword')}\n\n"
        f"[first]\ncipassword: $5$salt${mark('snapshotpassword')}\nsnaptime: 1\n",
        "qemu-server/102": "cicustom: user=local:snippets/user.yaml\n"
        "ide2: local:102/vm-102-cloudinit.raw,media=cdrom\n",
        "qemu-server/104": f"name: {mark('deletedname')}\ncipassword: $5$salt${mark('deletedpassword')}\n",
        "lxc/101": f"hostname: {mark('containername')}\n{site.text('nodes/alpha/lxc/101.conf')}",
    }
    for name, text in configs.items():
        await site.node.write(f"nodes/alpha/{name}.conf", text)
    running = {"name": mark("runningname"), "net0": "virtio,bridge=vmbr0", "start": "1"}
    await site.as_root("POST", "/nodes/alpha/qemu", {"vmid": "105", "memory": "64", **running})
    await site.back_up(105)
    windows = {"vmid": str(WINDOWS_VM), "memory": "64", "ostype": "win10", "cipassword": mark("windowspassword")}
    await site.as_root("POST", "/nodes/alpha/qemu", windows)
    await site.back_up(WINDOWS_VM)
    in_vnet = {"vmid": "106", "name": mark("dnsname"), "net0": "virtio,bridge=vnet1"}
    await site.as_root("POST", "/nodes/alpha/qemu", in_vnet)
    await site.as_root("DELETE", "/nodes/alpha/qemu/104", {})
    await site.as_root("PUT", "/pools/lab", {"vms": "100,101"})
    for sid in ("vm:100", "ct:101"):
        await site.as_root("POST", "/cluster/ha/resources", {"sid": sid, "state": "stopped"})


async def _plant_in_services(site: Site) -> None:
    host = "https://127.0.0.1:1"
    targets = {
        "webhook": {
            "url": f"{host}/{mark('webhookpath')}?key={mark('webhookquery')}",
            "template": json.dumps({"routing_key": mark("webhookbody")}),
        },
        "ntfy": {"url": f"{host}/{mark('ntfytopic')}"},
        "gotify": {"url": host},
        "smtp": {"server": "127.0.0.1", "mailfrom": "a@example.org", "mailto": "b@example.org"},
    }
    for kind, values in targets.items():
        await site.as_root(
            "PUT", f"/cluster/alerts/settings/{kind}/item", values | {"secret": mark(kind), "disable": "1"}
        )
    inline = f"\ttoken {mark('inlinetoken')}\n\totel-headers {mark('otelheaders')}\n"
    await site.node.write("status.cfg", f"influxdb: item\n\tserver 127.0.0.1\n\tport 1\n\tdisable 1\n{inline}")
    pairs = {
        key: f"name=A,value={base64.b64encode(mark(f'webhook{key}').encode()).decode()}" for key in ("header", "secret")
    }
    await site.as_root("PUT", "/cluster/notifications/endpoints/webhook/item", pairs)
    options = {
        "http_proxy": f"http://user:{mark('proxypassword')}@127.0.0.1:1",
        "template-server": f"http://user:{mark('mirrorpassword')}@127.0.0.1:1",
    }
    await site.as_root("PUT", "/cluster/options", options)
    await site.append(
        "storage.cfg",
        "\ncifs: share\n\tserver 127.0.0.1\n\tshare a\n\tusername a\n\tdisable\n"
        "\nrbd: ceph\n\tmonhost 127.0.0.1\n\tpool a\n\tdisable\n"
        f"\ndir: restic\n\tpath /srv/a\n\tcontent backup\n\trestic-repository s3:{host}/a\n\tdisable\n",
    )
    dns = base64.b64encode(f"API_KEY={mark('dnskey')}\n".encode()).decode()
    files = {
        "storage/share.pw": f"password={mark('cifspassword')}\n",
        "storage/restic.pw": mark("resticpassword"),
        "storage/restic.key": mark("bucketkey"),
        "ceph/ceph.keyring": f"[client.admin]\n\tkey = {mark('cephkey')}\n",
        "ceph.client.admin.keyring": f"[client.admin]\n\tkey = {mark('cephadmin')}\n",
        "ceph.client.bootstrap-osd.keyring": f"[client.bootstrap-osd]\n\tkey = {mark('cephbootstrap')}\n",
        "ceph.mon.keyring": f"[mon.]\n\tkey = {mark('cephmonitor')}\n",
        "fence.cfg": f"fence: alpha\n\tagent fence_dummy\n\tpassword {mark('fencepassword')}\n",
        "acme/plugins.cfg": f"dns: item\n\tapi hook\n\tdata {dns}\n",
        "acme/item": json.dumps({"directory": host, "location": host, "key": mark("acmekey"), "account": {}}),
        "metricserver/item.pw": mark("influxtoken"),
        "corosync.key": mark("corosynckey"),
    }
    for path, text in files.items():
        await site.node.write(f"priv/{path}", text)
    await site.node.write("ceph/ceph.client.crash.keyring", f"[client.crash]\n\tkey = {mark('cephcrash')}\n")
    await site.append("ceph.conf", f"[client.inline]\n\tkey = {mark('cephinline')}\n")


async def _plant_in_accounts(site: Site) -> dict[str, str]:
    realms = {
        "openid": {"issuer-url": "https://127.0.0.1:1", "client-id": "a", "client-key": mark("clientkey")},
        "ldap": {"server1": "127.0.0.1", "base_dn": "dc=a", "user_attr": "uid", "password": mark("bindpassword")},
    }
    for kind, values in realms.items():
        await site.as_root("POST", "/access/domains", {"realm": kind, "type": kind, **values})
    await site.append(
        "domains.cfg", f"\nad: ad\n\tdomain a\n\tserver1 127.0.0.1\n\ttfa type=yubico,key={mark('yubicokey')}\n"
    )
    await site.as_root("PUT", f"/access/users/{OWNER}", {"keys": mark("legacytotp")})
    await site.append(hashes.SHADOW, f"owner:$5$salt${mark('passwordhash')}:\n")
    totp = {"id": "item", "created": 1, "entry": f"otpauth://totp/a?secret={mark('totp')}"}
    await site.node.write(tfa.PATH, json.dumps({"users": {OWNER: {"totp": [totp]}}}))
    token = await site.as_root("POST", f"/access/users/{OWNER}/token/second", {})
    recovery = await site.as_root("POST", f"/access/tfa/{OWNER}", {"type": "recovery"})
    return {
        "token": token["value"],
        "token hash": site.text(hashes.TOKENS).split()[-1][-24:],
        "recovery key": recovery["recovery"][0],
    }
