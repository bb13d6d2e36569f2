"""Pools, file systems, their keys and Ceph's reports, on a real cluster that a playbook deploys."""

import re
import sys
from functools import partial

import pytest

from demo.ceph import LINK, NETWORK, SOON_S
from demo.machines import lab_of
from demo.visitor import ROOT, Refused, eventually
from lab import corosync
from lab.ceph_nodes import DEVICES
from lab.ceph_tools import CephTools
from lab.kernel import LabError
from tests.scenarios.ceph import playbooks
from tests.scenarios.ceph.cluster import ceph_hosts

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.exhaustive, pytest.mark.timeout(1800)]
CEPH, SMALL = "/nodes/alpha/ceph", {"pg_num": 2, "pg_autoscale_mode": "off"}


@pytest.fixture(scope="module")
def hosts():
    with ceph_hosts() as hosts:
        hosts.first.post(f"{CEPH}/init", network=NETWORK)
        playbooks.twice(hosts, "mon", "alpha", state="present")
        others = [hosts[name].post(f"/nodes/{name}/ceph/osd", dev=f"{DEVICES}/sdb") for name in ("beta", "gamma")]
        playbooks.twice(hosts, "osd", "alpha", state="present", dev=f"{DEVICES}/sdb")
        for upid in others:
            finish(hosts, upid)
        yield hosts


def finish(hosts, upid, status="OK"):
    node = hosts[upid.split(":")[1]]
    assert node.task_end(upid, SOON_S) == status, node.task_log(upid)


def tools(hosts):
    return CephTools(lab_of(hosts), "beta")


def write_with_key_of(hosts, storage, pool):
    key = tools(hosts).ceph("auth", "get-key", f"client.quire.{storage}")["key"]
    tools(hosts).run("rados", "--id", f"quire.{storage}", "--key", key, "-p", pool, "put", "object", "-", given=b"x")


def allocate(hosts, storage):
    path = f"/nodes/alpha/storage/{storage}"
    eventually("the storage is active", lambda: hosts.first.get(f"{path}/status")["active"], SOON_S)
    hosts.first.post(f"{path}/content", vmid=900, filename="vm-900-disk-0", size="4M")


def test_a_storages_key_opens_only_its_pools_and_images_block_the_deletion(hosts):
    alpha = hosts.first
    finish(hosts, alpha.post(f"{CEPH}/pool", name="vms", add_storages=1, **SMALL))
    finish(hosts, alpha.post(f"{CEPH}/pool", name="ec", **{"erasure-coding": "k=2,m=1"}, **SMALL))
    allocate(hosts, "ec")
    with pytest.raises(LabError, match="not permitted"):
        write_with_key_of(hosts, "vms", "ec-data")
    alpha.put("/storage/vms", **{"data-pool": "ec-data"})
    write_with_key_of(hosts, "vms", "ec-data")
    alpha.put("/storage/vms", delete="data-pool")
    for pool in ("ec-data", "ec-metadata"):
        with pytest.raises(Refused, match="disk images"):
            alpha.delete(f"{CEPH}/pool/{pool}?remove_storages=1&force=1")
    tools(hosts).run("rbd", "rm", "ec-metadata/vm-900-disk-0")
    for pool in ("ec-data", "ec-metadata"):
        finish(hosts, alpha.delete(f"{CEPH}/pool/{pool}?remove_storages=1&force=1"))
    assert tools(hosts).ceph("osd", "erasure-code-profile", "ls") == ["default"]
    assert alpha.get(f"{CEPH}/rules") == [{"name": "replicated_rule"}]
    alpha.delete("/storage/vms")
    assert not [each["entity"] for each in tools(hosts).ceph("auth", "ls")["auth_dump"] if "quire" in each["entity"]]


def test_a_storage_in_a_namespace_works_on_new_pools_and_cannot_write_outside_it(hosts):
    alpha = hosts.first
    finish(hosts, alpha.post(f"{CEPH}/pool", name="lab", add_storages=0, **{"erasure-coding": "k=2,m=1"}, **SMALL))
    tools(hosts).run("rbd", "namespace", "create", "lab-metadata/team")
    alpha.post(
        "/storage", type="rbd", storage="team", pool="lab-metadata", namespace="team", **{"data-pool": "lab-data"}
    )
    allocate(hosts, "team")
    assert tools(hosts).run("rbd", "ls", "lab-metadata/team").split() == [b"vm-900-disk-0"]
    with pytest.raises(LabError, match="not permitted"):
        write_with_key_of(hosts, "team", "lab-metadata")


def test_risky_sizes_are_applied_with_a_warning(hosts):
    alpha = hosts.first
    finish(hosts, alpha.post(f"{CEPH}/pool", name="risky", size=4, **SMALL), "WARNINGS: 1")
    finish(hosts, alpha.put(f"{CEPH}/pool/risky", size=1, target_size_ratio=0.5), "WARNINGS: 1")
    status = alpha.get(f"{CEPH}/pool/risky/status", verbose=1)
    assert (status["size"], status["min_size"], status["target_size_ratio"]) == (1, 1, 0.5)
    finish(hosts, alpha.delete(f"{CEPH}/pool/risky"))


@pytest.mark.parametrize(
    ("settings", "names"),
    [({"size": 5, "min_size": 4}, ["wide"]), ({"erasure-coding": "k=4,m=2"}, ["wide-data", "wide-metadata"])],
)
def test_a_pool_that_cannot_be_placed_can_be_deleted(hosts, settings, names):
    def is_deleted(name):
        return alpha.task_end(alpha.delete(f"{CEPH}/pool/{name}"), SOON_S) == "OK"

    alpha = hosts.first
    finish(hosts, alpha.post(f"{CEPH}/pool", name="wide", add_storages=0, **settings, **SMALL), "WARNINGS: 1")
    for name in names:
        eventually("its placement groups are reported", partial(is_deleted, name), 90, 1)


def restart_with_two_ranks(hosts):
    alpha = hosts.first
    tools(hosts).ceph("fs", "set", "files", "max_mds", 2)
    finish(hosts, hosts["beta"].post("/nodes/beta/ceph/mds/beta"))
    eventually("two ranks", lambda: {each["state"] for each in alpha.get(f"{CEPH}/mds")} == {"up:active"}, SOON_S, 1)
    finish(hosts, upid := alpha.post("/cluster/ceph/restart-bulk", force=1, timeout=120, **{"service-type": "mds"}))
    assert {"files: max_mds = 1", "files: allow_standby_replay = false"} <= set(alpha.task_log(upid))
    mds_map = tools(hosts).ceph("fs", "get", "files")["mdsmap"]
    assert mds_map["max_mds"] == 2 and mds_map["flags"] & 32


def test_a_file_system_keeps_its_settings_in_a_restart_and_is_deleted_only_when_unused(hosts):
    alpha = hosts.first
    finish(hosts, alpha.post(f"{CEPH}/mds/alpha", hotstandby=1))
    finish(hosts, alpha.post(f"{CEPH}/fs/files", pg_num=8))
    alpha.post("/storage", type="cephfs", storage="files", disable=1, **{"fs-name": "files"})
    assert [(each["state"], each["fs_name"]) for each in alpha.get(f"{CEPH}/mds")] == [("up:active", "files")]
    write_with_key_of(hosts, "files", alpha.get(f"{CEPH}/fs")[0]["data_pool"])
    restart_with_two_ranks(hosts)
    status = f"{CEPH}/pool/files_data/status"
    eventually("the object counts", lambda: alpha.get(status, verbose=1)["statistics"].get("objects"), SOON_S, 1)
    with pytest.raises(Refused, match="contains data"):
        alpha.delete(f"{CEPH}/fs/files?remove-storages=1&remove-pools=1")
    tools(hosts).run("rados", "-p", "files_data", "rm", "object")
    path = f"{CEPH}/fs/files?remove-storages=1&remove-pools=1"
    eventually("it is empty", lambda: not alpha.get(status, verbose=1)["statistics"].get("objects"), SOON_S, 1)
    tools(hosts).run("sh", "-ec", "mkdir /run/files; ceph-fuse --client_fs files /run/files >/dev/null 2>&1")
    tools(hosts).ceph("fs", "subvolume", "ls", "files")  # the manager on alpha opens a session, which does not count
    with pytest.raises(Refused, match=r"still mounted on beta\. "):
        alpha.delete(path)
    tools(hosts).run("umount", "/run/files")
    finish(hosts, eventually("the session is closed", lambda: alpha.delete(path), 30, 1))
    assert "files" not in str(tools(hosts).ceph("osd", "pool", "ls"))


def test_the_address_of_a_running_osd_is_found(hosts):
    code = "from cluster.node.host.ceph_daemons import listening_addresses; print(*listening_addresses())"
    found = hosts["gamma"].command("env", f"PYTHONPATH={ROOT}", sys.executable, "-c", code)
    assert lab_of(hosts).address("gamma", LINK) in found.stdout.split(), found.stderr


def test_every_report_works_and_has_no_key(hosts):
    alpha = hosts.first
    tools(hosts).ceph("config", "set", "client", "rgw_keystone_admin_password", "hunter2")
    osd = f"osd/{tools(hosts).ceph('osd', 'ls-tree', 'alpha')[0]}"
    paths = f"status pool osd mon mgr crush releases cfg/raw cfg/db log?limit=0 {osd}/metadata {osd}/lv-info"
    for path in ("/cluster/ceph/metadata", *(f"{CEPH}/{each}" for each in paths.split())):
        assert (report := alpha.get(path)) and not re.search(r"hunter2|AQ\S{36}==", str(report)), path
    alpha.post(f"{CEPH}/{osd}/scrub", deep=1)
    for value in (1, 0):
        alpha.put("/cluster/ceph/flags/pause", value=value)
        assert alpha.get("/cluster/ceph/flags/pause") == value
    assert "osd: 3 osds: 3 up, 3 in" in alpha.tool("pveceph", "status")


def test_a_former_member_cannot_delete_a_disk_until_it_is_unlocked(hosts):
    """Last, because it ends the cluster. Ceph keeps running."""
    gamma, export = hosts["gamma"], "/run/config.db"
    delete = partial(gamma.tool, "pvesm", "free", "kept:vm-900-disk-0")
    finish(hosts, hosts.first.post(f"{CEPH}/pool", name="kept", add_storages=1, **SMALL))
    allocate(hosts, "kept")
    gamma.tool("pvecm", "store", "export", export)
    for name in ("alpha", "beta"):
        hosts[name].kill()
        corosync.kill(lab_of(hosts), name)
    eventually("gamma has no quorum", lambda: not gamma.get("/cluster/status")[0]["quorate"], SOON_S)
    for command in (("leave", "--even-if-alive"), ("store", "import", export)):
        gamma.tool("pvecm", *command, "--force")
        with pytest.raises(Refused, match="pveceph help unlock"):
            delete()
    assert tools(hosts).run("rbd", "ls", "kept").split() == [b"vm-900-disk-0"]
    gamma.tool("pveceph", "unlock", "--gone-for-good")
    eventually("the storage is active again", lambda: delete() is not None, SOON_S, 1)
    assert not tools(hosts).run("rbd", "ls", "kept")
