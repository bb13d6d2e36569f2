"""DebianCephHost on one host, with the real apt, systemd and ceph-volume. The steps build on each other."""

import base64
import json
import os
import struct
import subprocess
import uuid
from pathlib import Path

import pytest

from lab.kernel import LabError
from tests.hosts import ceph
from tests.hosts.lab import both_releases
from tests.hosts.node import wait_for

FSID = "11111111-2222-4333-8444-555555555555"
CONF = f"""[global]
fsid = {FSID}
mon_host = 192.0.2.11
auth_allow_insecure_global_id_reclaim = false
mgr_initial_modules = iostat
osd_mclock_skip_benchmark = true
osd_pool_default_size = 1
"""
MON, MGR, OSD = {"kind": "mon", "id": "alpha"}, {"kind": "mgr", "id": "alpha"}, {"kind": "osd", "id": "0"}
ALL = {"mon": "allow *", "osd": "allow *", "mgr": "allow *", "mds": "allow *"}


class Adapter:
    """Stands in for the daemon."""

    def __init__(self, node):
        self.node, self.process, self.pid = node, None, ""
        node.write("/root/ceph_calls.py", Path(__file__).with_name("ceph_calls.py").read_text())

    def begin(self, method, **arguments):
        if self.process is None:
            command = self.node.command("/usr/lib/quire/bin/python", "/root/ceph_calls.py")
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            self.pid = self.process.stdout.readline().strip()
        print(json.dumps([method, arguments]), file=self.process.stdin, flush=True)

    def __call__(self, method, **arguments):
        self.begin(method, **arguments)
        reply = json.loads(self.process.stdout.readline())
        if "error" in reply:
            raise LabError(reply["error"])
        return reply["result"]

    def kill(self):
        """Its children survive."""
        if self.process:
            with self.process:
                self.node.run("kill", "-KILL", self.pid)
                self.process.kill()
        self.process = None

    def disks(self):
        return {each["serial"]: each for each in self("disks")}


def keyring(name, **caps):
    key = base64.b64encode(struct.pack("<HQH", 1, 0, 16) + os.urandom(16)).decode()
    return f"[{name}]\nkey = {key}\n" + "".join(f'caps {kind} = "{cap}"\n' for kind, cap in caps.items())


def new_osd(disk, **options):
    return {"uuid": str(uuid.uuid4()), "disk": disk, **options}


def leftovers(node):
    return node.shell("""
        pvs --noheadings -o pv_name,vg_name; ls /dev/mapper /var/lib/ceph/osd | grep -Ev '^(/|control$)' || true
        find /etc/systemd/system /run/systemd/system -name 'ceph-volume@lvm*' -o -name 'ceph-osd@[0-9]*'
    """).split()


def wait_until_up(node, count):
    wait_for("the OSDs are up", lambda: ceph.poll(node, "osd", "stat")["num_up_osds"] == count)


def installation_outlives_the_daemon(node, call):
    assert call("installed_version") == ""
    call.begin("install")
    node.shell("until grep -qs Unpacking /var/lib/quire/apt/log; do sleep 1; done")
    call.kill()
    call("install")
    assert call("installed_version") == node.run("ceph-osd", "--version").split()[2]


def monitor_starts(node, call):
    keyrings = {
        "client.admin": keyring("client.admin", **ALL),
        "client.bootstrap-osd": keyring("client.bootstrap-osd", mon="allow profile bootstrap-osd"),
    }
    manager = keyring("mgr.alpha", **ALL)
    everything = keyring("mon.", mon="allow *") + manager + "".join(keyrings.values())
    assert "192.0.2.11/24" in call("addresses")
    call("configure", conf=CONF, keyrings=keyrings, bucket="alpha")
    call("create_monitor", name="alpha", fsid=FSID, members={"alpha": node.address}, keyring=everything)
    call("create_service", daemon=MGR, keyring=manager)
    call("start", daemon=MON)
    assert call("daemons") == {"mon.alpha": True, "mgr.alpha": False}


def manager_loads_its_modules(node, call):
    call("start", daemon=MGR)
    wait_for("the manager is available", lambda: ceph.poll(node, "mgr", "stat")["available"])
    modules = {each["name"]: each["can_run"] for each in ceph.command(node, "mgr", "dump")["available_modules"]}
    assert [modules[name] for name in ("pg_autoscaler", "balancer", "crash")] == [True] * 3
    assert node.run("find", "/var/lib/ceph/crash", "-name", "meta") == ""
    call("remove", daemon=MGR)
    assert "mgr.alpha" not in call("daemons")


def used_disks_are_refused(node, call):
    for serial in ("data", "fast", "spare", "guest"):
        ceph.add_disk(node, serial)
    disks = call.disks()
    assert "mounted at /" in disks[""]["obstacle"] and "guest 100" in disks["guest"]["obstacle"]
    with pytest.raises(LabError, match="replaced or renamed"):
        call("check_osd", spec=new_osd(disks["data"] | {"path": disks["spare"]["path"]}))
    node.run("mkswap", disks["data"]["path"])
    with pytest.raises(LabError, match=r"holds data \(swap\)"):
        call("create_osd", spec=new_osd(disks["data"]))
    node.shell(f"wipefs --all {disks['data']['path']}; udevadm settle")


def interrupted_creation_leaves_nothing(node, call):
    disks = call.disks()
    for program in ("vgcreate", "ceph-volume", "ceph-osd"):
        spec = new_osd(disks["data"], db={"disk": disks["fast"]})
        with ceph.replaced(node, program, ceph.HANG):
            call.begin("create_osd", spec=spec)
            hung = ceph.wait_until_hung(node)
            call.kill()
        call("remove_osd", uuid=spec["uuid"], wipe=True)
        assert leftovers(node) == [], program
        assert node.run("cat", f"/proc/{hung}/cmdline", check=False) == ""
    node.run("ceph", "osd", "purge-actual", "0", "--yes-i-really-mean-it")  # `purge` needs a manager


def failed_creation_spares_another_cluster(node, call):
    """ceph-volume's rollback destroys volumes by their OSD number."""
    disks = call.disks()
    other, spec = str(uuid.uuid4()), new_osd(disks["data"])
    tags = f"--addtag ceph.osd_id=0 --addtag ceph.type=block --addtag ceph.osd_fsid={other}"
    node.shell(f"vgcreate ceph-other {disks['spare']['path']}; lvcreate -y -L 64m -n data {tags} ceph-other")
    with ceph.replaced(node, "ceph-osd", "exit 1"), pytest.raises(LabError, match="Zapping"):
        call("create_osd", spec=spec)
    call("remove_osd", uuid=spec["uuid"], wipe=True)
    assert [each["uuid"] for each in call("osds")] == [other]
    call("remove_osd", uuid=other, wipe=True)
    assert leftovers(node) == []


def encrypted_osd_stores_data(node, call):
    assert call("create_osd", spec=new_osd(call.disks()["data"], encrypted=True, device_class="nvme")) == 0
    wait_until_up(node, 1)
    node.shell("""
        ceph osd pool create test 1
        echo payload | rados --pool test put object -
    """)
    (osd,) = call("osds")
    assert osd["encrypted"] and "crypto_LUKS" in node.run("blkid", "--probe", osd["volumes"][0]["lv_path"])
    assert ceph.command(node, "osd", "crush", "class", "ls") == ["nvme"]


def ceph_returns_after_a_power_loss_without_quire(node, call):
    call.kill()
    node.shell("""
        systemctl disable quire-node quire-web
        echo 'activation { auto_activation_volume_list = [] }' >>/etc/lvm/lvmlocal.conf
        sync /etc/lvm/lvmlocal.conf /etc/systemd/system/multi-user.target.wants
    """)
    node.power_off()
    node.power_on()
    assert node.wait_until_booted() == "running", node.failed_units()
    assert node.run("rados", "--pool", "test", "get", "object", "-") == "payload\n"


def pulled_disk_is_replaced(node, call):
    (old,) = call("osds")
    call("stop", daemon=OSD)
    ceph.pull_disk(node, "data")
    with pytest.raises(LabError, match=r"disk of osd\.0 is missing"):
        call("start", daemon=OSD)
    call("remove_osd", uuid=old["uuid"], wipe=True)
    assert leftovers(node) == []

    node.shell("ceph osd down 0; ceph osd destroy-actual 0 --yes-i-really-mean-it")
    disks, siblings = call.disks(), [str(uuid.uuid4()), str(uuid.uuid4())]
    spec = new_osd(disks["spare"], siblings=siblings, db={"disk": disks["fast"]})
    assert call("create_osd", spec=spec | {"uuid": siblings[0], "reused_id": 0, "wal": {"disk": disks["fast"]}}) == 0
    assert call("create_osd", spec=spec | {"uuid": siblings[1]}) == 1
    call("remove_osd", uuid=old["uuid"], wipe=True)  # repeated, and the number has a new owner
    wait_until_up(node, 2)


def shared_disks_are_released_by_their_last_osd(node, call):
    first, second = call("osds")
    assert [each["role"] for each in first["volumes"]] == ["block", "db", "wal"]
    call("remove_osd", uuid=first["uuid"], wipe=False)
    assert call("osds") == [second]

    call("stop", daemon=OSD | {"id": "1"})
    node.shell("umount /var/lib/ceph/osd/ceph-1; vgchange --activate n")  # as if its disk had been missing at boot
    wait_until_up(node, 0)
    call("start", daemon=OSD | {"id": "1"})
    wait_until_up(node, 1)

    call("stop", daemon=OSD | {"id": "1"})
    call("deactivate_osd", uuid=second["uuid"])
    assert call("osds") == [second] and "osd.1" not in call("daemons")
    for disk in (each for each in call.disks().values() if each["ceph_devices"]):
        call("wipe_osds", disk=disk)
    assert call("osds") == []
    call("remove", daemon=MON)
    call("purge", logs=True, crashes=True)
    assert (leftovers(node), call("daemons"), call("fsid"), call.disks()["fast"]["obstacle"]) == ([], {}, "", "")


STEPS = (
    installation_outlives_the_daemon,
    monitor_starts,
    manager_loads_its_modules,
    used_disks_are_refused,
    interrupted_creation_leaves_nothing,
    failed_creation_spares_another_cluster,
    encrypted_osd_stores_data,
    ceph_returns_after_a_power_loss_without_quire,
    pulled_disk_is_replaced,
    shared_disks_are_released_by_their_last_osd,
)


@both_releases
def test_ceph_from_installation_to_purge(lab):
    node = lab.node()
    node.run("systemctl", "stop", "quire-web", "quire-node")
    ceph.add_repository(node)
    call = Adapter(node)
    try:
        for step in STEPS:
            step(node, call)
    finally:
        call.kill()
