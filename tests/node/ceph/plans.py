"""Example hosts for the plans of Ceph operations."""

from uuid import uuid4

from msgspec.structs import replace

from cluster.ceph.disks import Disk
from cluster.ceph.maps import Maps, Osd, Pool, Service
from cluster.ceph.operations.preflight import Preflight
from cluster.ceph.operations.survey import NodeFacts, Survey

NAMES, NETWORK, TIB = ("alpha", "beta", "gamma"), "192.0.2.0/24", 1 << 40
DISK = Disk(path="/dev/sdb", identity="S1", size=TIB, device_class="ssd")


def preflight(maps=None, names=NAMES, **of_last):
    nodes = {
        name: NodeFacts(name=name, version="18.2.7", addresses=(f"192.0.2.{at}/24", "10.0.3.1/24"), disks=(DISK,))
        for at, name in enumerate(names, 1)
    }
    nodes[names[-1]] = replace(nodes[names[-1]], **of_last)
    survey = Survey(local=names[0], nodes=nodes, maps=maps or Maps(fsid=""), recorded={}, network=NETWORK)
    return Preflight(survey, lambda: str(uuid4()))


def running(version="18.2.7", down=(), **changes):
    def services(state=""):
        return tuple(Service(name=one, host=one, is_up=one not in down, version=version, state=state) for one in NAMES)

    osds = (
        Osd(id=at, host=one, uuid=one, size=TIB, crush_weight=1, is_up=one not in down, version=version)
        for at, one in enumerate(NAMES)
    )
    maps = Maps(
        fsid="f",
        monitors=services(),
        managers=(services("active")[0], *services("standby")[1:]),
        osds=tuple(osds),
        pools=(Pool(id=1, name="vms", stored=TIB // 2),),
        pg_states={"active+undersized" if down else "active+clean": 32},
    )
    return replace(maps, **changes)
