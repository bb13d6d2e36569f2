"""A node that was reinstalled is retired first, and then gets its services back."""

import pytest

from cluster.ceph.maps import Daemon, FileSystem, Service
from cluster.ceph.operations import growth
from cluster.ceph.operations.survey import disk_id
from tests.node.ceph.plans import DISK, NAMES, preflight, running


def add(check, name):
    return growth.add_node(check, name=name, disks=[disk_id(name, DISK)], monitor=None, encrypted=None)


@pytest.mark.parametrize(
    ("daemons", "advice"), [((), "retire it as permanently lost"), ((Daemon("osd", "2"),), "Add disks")]
)
def test_the_advice_depends_on_whether_the_node_still_has_its_daemons(daemons, advice):
    add(check := preflight(running(down=("gamma",)), daemons=daemons), "gamma")
    (error,) = check.errors
    assert advice in error
    check = preflight(running(down=("gamma",)), daemons=daemons)
    growth.add_disks(check, disks=[disk_id("gamma", DISK)], encrypted=None)
    assert check.errors == ([] if daemons else [error])


@pytest.mark.parametrize("count", [2, 3])
def test_a_node_gets_a_metadata_server_until_there_are_three(count):
    servers = [Service(name=one, host=one, state="up:standby" if at else "up:active") for at, one in enumerate(NAMES)]
    cephfs = FileSystem(name="cephfs", metadata_pool="vms", data_pools=("vms",), is_active=True)
    maps = running(metadata_servers=tuple(servers[:count]), file_systems=(cephfs,))
    plan = add(preflight(maps, (*NAMES, "delta")), "delta")
    assert any(step.daemon == Daemon("mds", "delta") for step in plan.steps) == (count < 3)
