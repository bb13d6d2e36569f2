"""A real daemon behind the site, with one object of every kind, and a valid call for every endpoint."""

from __future__ import annotations

import contextlib
import re
import subprocess
import time
from collections.abc import AsyncIterator, Mapping
from pathlib import Path
from typing import Any, NoReturn
from urllib.parse import quote, urlencode

import msgspec
import pytest
from django.test import AsyncClient

from cluster.errors import Conflict
from cluster.node.access.tickets import issue_csrf_token
from cluster.node.daemon import Daemon, Options
from cluster.node.host import packages
from cluster.node.storage.catalog_handlers import TemplateCatalog
from datacenter import gateway
from datacenter.api.endpoint import Endpoint
from tests.node.alone import Alone
from tests.node.backup.office import Office

ROOT, OWNER = "root@pam", "owner@pve"
TOKEN_SECRET = "11111111-2222-3333-4444-555555555555"
DISK, SUBNET = "local:100/vm-100-disk-0.raw", "zone1-192.0.2.0-24"
CONTENT = "images,rootdir,iso,vztmpl,backup,snippets,import"
FILES = {
    "nodes/alpha/qemu-server/100.conf": f"name: web\nscsi0: {DISK},size=2M\n\n[first]\nname: web\nsnaptime: 1\n",
    "nodes/alpha/qemu-server/102.conf": "scsi0: local:102/vm-102-disk-0.raw,size=2M\n",
    "nodes/alpha/lxc/101.conf": "rootfs: local:101/vm-101-disk-0.raw,size=2M\nunprivileged: 1\n\n"
    "[first]\nsnaptime: 1\nunprivileged: 1\n",
    "nodes/alpha/lxc/103.conf": "rootfs: local:103/vm-103-disk-0.raw,size=2M\nunprivileged: 1\n",
    "jobs.cfg": "realm-sync: people\n\trealm pve\n\tschedule daily\n\tscope both\n\tenabled 0\n",
    "replication.cfg": "local: 100-0\n\ttarget beta\n\tdisable 1\n",
    "status.cfg": "influxdb: item\n\tserver 127.0.0.1\n\tport 1\n\tdisable 1\n",
}
OBJECTS: tuple[tuple[str, dict[str, str]], ...] = (
    ("/access/groups", {"groupid": "staff"}),
    ("/access/users", {"userid": OWNER, "groups": "staff"}),
    (f"/access/users/{OWNER}/token/item", {}),
    ("/access/roles", {"roleid": "item", "privs": "VM.Allocate"}),
    ("/pools", {"poolid": "lab"}),
    ("/cluster/backup", {"id": "item", "schedule": "daily", "vmid": "100", "storage": "local", "enabled": "0"}),
    ("/cluster/sdn/zones", {"zone": "zone1", "type": "simple", "ipam": "pve", "dhcp": "dnsmasq"}),
    ("/cluster/sdn/vnets", {"vnet": "vnet1", "zone": "zone1"}),
    (
        "/cluster/sdn/vnets/vnet1/subnets",
        {
            "subnet": "192.0.2.0/24",
            "type": "subnet",
            "gateway": "192.0.2.1",
            "dhcp-range": "start-address=192.0.2.50,end-address=192.0.2.60",
        },
    ),
    ("/cluster/mapping/pci", {"id": "item", "map": "node=alpha,path=0000:01:00.0,id=8086:1521"}),
    ("/cluster/mapping/usb", {"id": "item", "map": "node=alpha,id=046d:c52b"}),
    ("/cluster/mapping/dir", {"id": "item", "map": "node=alpha,path=/srv"}),
)
CEPH: tuple[tuple[str, dict[str, str]], ...] = (
    ("install", {}),
    ("init", {"network": "127.20.0.0/24", "size": "1"}),
    ("mon/alpha", {}),
    ("mds/alpha", {}),
    ("osd", {"dev": "/dev/sdc"}),
    ("pool", {"name": "item", "pg_num": "8", "target_size": "1G"}),
    ("fs/cephfs", {"pg_num": "8"}),
)
# The values of required parameters; any other is "item".
VALUES = {
    "node": "alpha", "vmid": "100", "storage": "local", "userid": OWNER, "groupid": "staff", "poolid": "lab",
    "realm": "pve", "zone": "zone1", "vnet": "vnet1", "subnet": SUBNET, "ipam": "pve", "snapname": "first",
    "sid": "vm:100", "target": "beta", "disk": "scsi0", "idlist": "scsi0", "size": "4M", "pos": "0", "port": "5900",
    "pid": "1", "cidr": "192.0.2.7", "ip": "192.0.2.7", "iface": "vmbr0", "service": "corosync", "timeframe": "hour",
    "feature": "snapshot", "action": "ACCEPT", "password": "long enough", "privs": "VM.Audit", "timezone": "UTC",
    "server": "127.0.0.1", "hostname": "127.0.0.1", "url": "http://127.0.0.1/a.iso", "reference": "127.0.0.1/a:1",
    "contact": "a@example.org", "pciid": "0000:01:00.0", "schedule": "daily", "device": "/dev/sdz",
    "devices": "/dev/sdz", "raidlevel": "single", "resource-mode": "freeze", "fingerprint": ":".join(["AA"] * 32),
    "map": "node=alpha,path=/srv", "serial": "1", "off": "alpha", "expected": "1", "link": "0", "peer": "alpha",
    "prune-backups": "keep-last=1", "from": "100", "to": "101", "path": "user.cfg", "command": "reboot",
}  # fmt: skip
# Values for the endpoints whose `METHOD path` matches the pattern.
VALUES_BY_ENDPOINT = {
    "/lxc": {"vmid": "101", "disk": "rootfs", "volume": "rootfs", "ostemplate": "local:vztmpl/a.tar.zst"},
    "/firewall": {"type": "in"},
    "/replication": {"id": "100-0", "type": "local"},
    "/network": {"type": "bridge"},
    "/disks": {"disk": "/dev/sdz"},
    "/sdn/zones": {"type": "simple"},
    "POST .*/subnets": {"subnet": "198.51.100.0/24"},
    "/cloudinit": {"type": "user"},
    "/tfa": {"type": "recovery"},
    "/realm-sync": {"id": "people", "scope": "both"},
    "/domains": {"type": "ldap"},
    "/acme": {"type": "dns"},
    "/metrics/server": {"type": "influxdb"},
    "/alerts": {"type": "webhook"},
    "/notifications": {"method": "post", "from-address": "a@example.org"},
    "/endpoints/gotify": {"server": "http://127.0.0.1:1"},
    "/ha/rules": {"type": "node-affinity"},
    "POST /storage": {"type": "dir"},
    "/download-url|/upload": {"content": "iso", "filename": "a.iso"},
    "/import-metadata": {"volume": "local:import/a.ova"},
    "/file-restore": {"filepath": "/scsi0/disk/letter"},
    "/file-restore/list": {"filepath": "/scsi0/disk"},
    "/ceph": {"osdid": "0", "dev": "/dev/sdd", "flag": "noout", "value": "0", "config-keys": "global:fsid"},
    "/cmd-safety": {"service": "osd", "id": "0", "action": "stop"},
    "/acl": {"path": "/vms/100", "roles": "item"},
}


def api_url(path: str, values: Mapping[str, str]) -> str:
    query = urlencode({name: value for name, value in values.items() if f"{{{name}}}" not in path})
    return f"/api2/json{path.format_map({name: quote(str(value), safe='') for name, value in values.items()})}?{query}"


class Site(Office):
    backup = ""

    def __init__(self, node: Alone) -> None:
        super().__init__(node)
        self._client, self._headers = AsyncClient(), dict[str, dict[str, str]]()

    def parameters(self, endpoint: Endpoint) -> dict[str, str]:
        """The required ones, naming the objects on this node."""
        values = VALUES | {"volume": self.backup, "upid": self.upid}
        for pattern, more in VALUES_BY_ENDPOINT.items():
            values |= more if re.search(pattern, f"{endpoint.method} {endpoint.path}") else {}
        names = [each.encode_name for each in msgspec.structs.fields(endpoint.parameters) if each.required]
        return {name: values.get(name, "item") for name in (*names, *re.findall(r"{(.+?)}", endpoint.path))}

    async def call(self, user: str, method: str, path: str, values: Mapping[str, str]) -> Any:
        """`user` may be an API token whose secret is TOKEN_SECRET."""
        url, body = api_url(path, values), ""
        if method in ("POST", "PUT"):
            url, _, body = url.partition("?")
        if user not in self._headers:
            self._headers[user] = self._credentials(user)
        form = "application/x-www-form-urlencoded"
        return await self._client.generic(method, url, body, form, headers=self._headers[user], secure=True)

    async def as_root(self, method: str, path: str, values: Mapping[str, str], warnings: bool = False) -> Any:
        response = await self.call(ROOT, method, path, values)
        assert response.status_code == 200, (path, response.content)
        result = response.json()["data"]
        if str(result).startswith("UPID:"):
            status = (await self.daemon.tasks.wait(result, 100)).status
            assert status == "OK" or (warnings and status.startswith("WARNINGS")), (path, status)
        return result

    async def deploy_ceph(self) -> None:
        """The simulated one, with one OSD, and the pool `item`."""
        for path, values in CEPH:
            await self.as_root("POST", f"/nodes/alpha/ceph/{path}", values, warnings=True)

    def text(self, path: str) -> str:
        return (self.daemon.local_store.tree.read(path) or b"").decode()

    async def append(self, path: str, text: str) -> None:
        await self.node.write(path, self.text(path) + text)

    def _credentials(self, user: str) -> dict[str, str]:
        if "!" in user:
            return {"Authorization": f"PVEAPIToken={user}={TOKEN_SECRET}"}
        ticket = quote(self.daemon.access.sessions.issue(user, int(time.time()) - 5), safe="")
        csrf = issue_csrf_token(self.daemon.keys.csrf(), user, time.time())
        return {"Authorization": f"PVEAuthCookie={ticket}", "CSRFPreventionToken": csrf}


def stop(*_args: object, **_options: object) -> NoReturn:
    raise Conflict("The call was admitted.")


@contextlib.asynccontextmanager
async def populated(folder: Path, settings: Any) -> AsyncIterator[Site]:
    """The guests' disks are file systems with the files in `folder/disk`. VM 100 has a backup."""
    (folder / "alpha").mkdir(mode=0o750)
    (folder / "disk").mkdir(exist_ok=True)
    daemon = Daemon(
        Options("alpha", folder / "alpha", "127.0.0.1", "loopback", hypervisor="simulated", simulated_hardware=True)
    )
    settings.QUIRE_SOCKET = str(daemon.options.socket)
    await daemon.start()
    try:
        site = Site(Alone(daemon))
        await site.node.has_keys()
        await site.as_root("PUT", "/storage/local", {"content": CONTENT})
        _create_disks(site.local, folder / "disk")
        for path, text in FILES.items():
            await site.node.write(path, text)
        for path, values in OBJECTS:
            await site.as_root("POST", path, values)
        await site.as_root("PUT", "/cluster/sdn", {})
        site.backup = await site.back_up()
        with pytest.MonkeyPatch.context() as patch:  # these would contact other servers
            patch.setattr(daemon.acme.authority, "call", stop)
            patch.setattr(daemon.downloads, "look", stop)
            patch.setattr(TemplateCatalog, "_current", stop)
            patch.setattr(packages, "versions", list)  # reading the host's package lists takes seconds
            yield site
    finally:
        await gateway.client().close()
        await daemon.stop()


def _create_disks(storage: Path, content: Path) -> None:
    for guest_id in range(100, 104):
        image = storage / f"images/{guest_id}/vm-{guest_id}-disk-0.raw"
        image.parent.mkdir(parents=True)
        subprocess.run(["/sbin/mkfs.ext2", "-q", "-d", content, image, "2M"], check=True, capture_output=True)
