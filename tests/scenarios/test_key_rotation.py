"""Key rotations on real daemons: late nodes, crashes and standalone nodes."""

import os

import pytest

from cluster.control.store_requests import StoreRead, StoreWrite
from cluster.control.update_requests import ClusterUpdates
from cluster.corosync import conf
from cluster.membership.keys import KEY, KEY_ACTIVE, KEY_FORMER, KEY_NEXT, KEY_REVOKED
from demo.partitions import accepts_write
from demo.visitor import eventually
from lab import corosync
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import ask, tree_of
from tests.scenarios.healing import await_one_store
from tests.scenarios.office import NAMES, office_of

pytestmark = pytest.mark.slow


def test_requests_from_and_to_a_node_that_installs_the_key_late_succeed():
    with demo_of("loopback", 3, hypervisor="simulated") as cluster:
        cluster.form()
        alpha, beta, _ = cluster.nodes.values()
        key_file, copy = cluster.state / "beta/corosync/authkey", cluster.state / "old-key"
        old_key = key_file.read_bytes()
        assert alpha.pvecm("delnode", "gamma").returncode == 0
        # The rotation ends with a reload, which must not find the old key.
        eventually("the rotation ends", lambda: ask(beta, StoreRead(KEY_ACTIVE)), 90)
        for caller in [alpha, beta] * 2:
            eventually("beta has the new key", lambda: key_file.read_bytes() != old_key, 90)
            copy.write_bytes(old_key)
            copy.replace(key_file)  # until beta's next poll
            assert [row["error"] for row in ask(caller, ClusterUpdates("root@pam"))] == ["", ""]


@pytest.mark.corosync
@pytest.mark.timeout(600)
@pytest.mark.parametrize("missed", [pytest.param("staging", marks=pytest.mark.exhaustive), "installation"])
def test_a_rotation_completes_although_one_node_missed_a_step_and_another_lost_power(missed):
    with office_of(disk_mib=64) as office:
        alpha, beta, _ = office.nodes
        lab = office.lab
        old_key, new_key = lab.path("alpha", corosync.KEY).read_bytes(), os.urandom(256)

        def cut_power(name):
            office.cut_power([name])
            eventually(f"{name} is offline", lambda: name not in beta.online(), 90)

        cut_power("gamma" if missed == "staging" else "alpha")  # so that no leader continues
        eventually("beta is writable", lambda: accepts_write(beta), 90)
        for path, data in {KEY_FORMER: old_key, KEY_REVOKED: b"", KEY_NEXT: new_key}.items():
            ask(beta, StoreWrite(path, data))
        if missed == "installation":
            cut_power("gamma")
            office.power_on(["alpha"])
            eventually("beta is writable", lambda: accepts_write(beta), 90)
            install = ("sh", "-c", f"cd /etc/pve; mv {KEY_NEXT} {KEY}; test ! -e {KEY_NEXT}")
            eventually("the key is installed", lambda: beta.command(*install).returncode == 0, 90)
        office.cut_power(["alpha"])
        office.power_on(["alpha", "gamma"])
        eventually("the rotation ends", lambda: ask(office["gamma"], StoreRead(KEY_ACTIVE)), 180)
        await_one_store(office.nodes, 90)
        assert {lab.path(name, corosync.KEY).read_bytes() for name in NAMES} == {new_key}
        assert old_key not in tree_of(alpha).values()


def test_a_standalone_node_rotates_its_keys():
    with demo_of("loopback", 1) as visit:
        before = tree_of(visit.first)
        assert "Fingerprint of alpha" in visit.first.tool("pvecm", "rotate-keys")
        after = tree_of(visit.first)
        assert not [path for path in after if path.endswith((".key", ".pem")) and after[path] == before[path]]
        assert visit.first.sign_in().get("/version")


def test_a_custom_keyfile_blocks_the_rotation():
    with demo_of("loopback", 1) as visit:
        visit.create()
        text = tree_of(visit.first)["corosync.conf"].replace(b"totem {", b"totem {\n  keyfile: /etc/corosync/own.key")
        ask(visit.first, StoreWrite("corosync.conf", conf.render(conf.raise_version(conf.parse(text))).encode()))
        assert "Quire cannot rotate" in visit.first.pvecm("rotate-keys").stderr
