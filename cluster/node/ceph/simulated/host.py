"""The packages, daemons and disks of a simulated host."""

from __future__ import annotations

import itertools
from collections.abc import Mapping
from ipaddress import ip_address

from cluster.ceph.disks import Disk, LocalOsd, OsdSpec, OsdVolume
from cluster.ceph.maps import RESTART_ORDER, Daemon
from cluster.errors import Conflict, NotFound
from cluster.formats import ceph_conf
from cluster.message import Message
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.simulated.changes import new_key
from cluster.node.ceph.simulated.files import Files
from cluster.node.ceph.simulated.state import VERSION, OsdRecord

NETWORK = "127.20.0."  # loopback, so that a real client that is given these addresses stays on this machine
DISKS, DISK_BYTES = ("sdc", "sdd", "sde"), 2 * 10**12


def serial_of(node: str, disk: str) -> str:
    return f"DEMO-{node}-{disk}".upper()


class SimulatedCephHost:
    def __init__(self, node: str, address: str, files: Files) -> None:
        self._node, self._address, self._files = node, address, files
        if files.host().fsid:
            files.power_on()

    async def installed_version(self) -> str:
        return VERSION if self._files.host().is_installed else ""

    async def available_version(self) -> str:
        return VERSION

    async def install(self, log: Log) -> None:
        log(f"Setting up ceph ({VERSION}) (simulated) ...")
        with self._files.changing_host() as host:
            host.is_installed = True

    async def addresses(self) -> list[str]:
        own = ip_address(self._address)
        return [f"{own}/{24 if own.version == 4 else 64}", f"{NETWORK}{own.packed[-1]}/24"]

    async def fsid(self) -> str:
        return self._files.host().fsid

    async def configure(self, conf: str, keyrings: Mapping[str, str], bucket: str) -> None:
        fsid = ceph_conf.parse(conf)["global"]["fsid"]
        with self._files.changing_host() as host:
            if host.fsid not in ("", fsid):
                raise Conflict("The simulated host is configured for another Ceph cluster.")
            if not host.fsid:
                self._files.power_on()
            host.fsid = fsid

    async def daemons(self) -> dict[Daemon, bool]:
        if not self._files.host().fsid:
            return {}
        with self._files.cluster() as state:
            return {
                Daemon(kind, name[4:]): name in state.started
                for kind in RESTART_ORDER
                for name, host in state.hosts.items()
                if host == self._node and name.startswith(kind)
            }

    async def create_monitor(self, name: str, fsid: str, members: Mapping[str, str], keyring: str) -> None:
        with self._files.cluster() as state:
            state.hosts[f"mon.{name}"] = self._node
            state.monitors |= {name: members[name]} if state.monitors else members

    async def create_service(self, daemon: Daemon, keyring: str) -> None:
        with self._files.cluster() as state:
            state.hosts[str(daemon)] = self._node

    async def start(self, daemon: Daemon) -> None:
        with self._files.cluster() as state:
            epoch = state.started.setdefault(str(daemon), state.epoch)
            if daemon.kind == "osd" and (osd := state.osds.get(int(daemon.id))):
                osd.up_from = epoch

    async def stop(self, daemon: Daemon) -> None:
        with self._files.cluster() as state:
            state.started.pop(str(daemon), None)

    async def remove(self, daemon: Daemon) -> None:
        with self._files.cluster() as state:
            if state.hosts.get(name := str(daemon)) == self._node:
                state.started.pop(name, None)
                del state.hosts[name]

    async def disks(self) -> list[Disk]:
        osds = await self.osds()
        return [self._disk(name, osds) for name in DISKS]

    async def disk(self, path: str) -> Disk:
        for each in await self.disks():
            if each.path == path:
                return each
        raise NotFound(Message("{device} is not a whole disk of this node, or is listed twice", device=path))

    async def osds(self) -> list[LocalOsd]:
        return list(self._files.host().osds.values())

    async def check_osd(self, spec: OsdSpec) -> None:
        disk = await self.disk(spec.disk.path)
        if disk.identity != spec.disk.identity:
            raise Conflict(Message("{device} was replaced meanwhile.", device=disk.path))
        if set(disk.osds) - {each.id for each in await self.osds() if each.uuid in spec.siblings}:
            raise Conflict(disk.obstacle)

    async def create_osd(self, spec: OsdSpec, log: Log) -> int:
        await self.check_osd(spec)
        with self._files.cluster() as state, self._files.changing_host() as host:
            free = next(each for each in itertools.count() if each not in state.osds)
            number = free if spec.reused_id is None else spec.reused_id
            osd = state.osds[number] = OsdRecord(self._node, spec, 0)
            osd.weight = round(osd.size / 2**40, 4)
            state.hosts[f"osd.{number}"] = self._node
            new_key(state, f"osd.{number}", [])
            state.rebalance()
            extras = (("db", spec.db), ("wal", spec.wal))
            volumes = (
                OsdVolume(role="block", devices=(spec.disk.path,), size=osd.size, lv_path=f"/dev/ceph/{spec.uuid}"),
                *(OsdVolume(role=role, devices=(each.disk.path,), size=each.size) for role, each in extras if each),
            )
            host.osds[spec.uuid] = LocalOsd(
                id=number, uuid=spec.uuid, fsid=state.fsid, encrypted=spec.encrypted, volumes=volumes
            )
        await self.start(Daemon("osd", str(number)))
        return number

    async def remove_osd(self, uuid: str, log: Log, *, wipe: bool) -> None:
        if uuid in self._files.host().osds:
            await self.deactivate_osd(uuid)
            with self._files.changing_host() as host:
                del host.osds[uuid]

    async def deactivate_osd(self, uuid: str) -> None:
        osd = self._files.host().osds[uuid]
        with self._files.cluster() as state:
            is_reused = osd.id in state.osds and state.osds[osd.id].spec.uuid != uuid
        if not is_reused:
            await self.remove(osd.daemon)

    async def wipe_osds(self, disk: Disk, log: Log) -> None:
        for osd in await self.osds():
            if disk.path in osd.devices:
                await self.remove_osd(osd.uuid, log, wipe=True)

    async def purge(self, *, logs: bool, crashes: bool) -> None:
        with self._files.changing_host() as host:
            host.fsid = ""
        self._files.power_off()

    def _disk(self, name: str, osds: list[LocalOsd]) -> Disk:
        path, serial = f"/dev/{name}", serial_of(self._node, name)
        users = tuple(osd.id for osd in osds if any(path in each.devices for each in osd.volumes))
        return Disk(
            path=path,
            identity=serial,
            size=DISK_BYTES,
            device_class="ssd",
            serial=serial,
            model="Simulated SSD",
            obstacle=Message("{device} is in use by {holder}.", device=path, holder=f"osd.{users[0]}") if users else "",
            osds=users,
            ceph_devices=(path,) if users else (),
        )
