"""Two nodes and a witness node on real corosync: every failure in docs/tasks/witness-node.md.

Clients write throughout, and an HA VM counts on a shared disk. The witness node runs no libvirt.
"""

import contextlib
import time

import pytest

from cluster.control.store_requests import StoreWrite
from cluster.errors import QuireError
from demo import partitions
from demo.availability import SOON_S, add_fence_device, protected_counter, runs_on
from demo.machines import Machine, furnish, lab_of
from demo.visitor import Refused, eventually
from lab import faults, libvirt
from lab.power import powered
from tests.scenarios.conftest import IDLE_TURNS, demo_of, set_totem
from tests.scenarios.evidence import ask, content
from tests.scenarios.healing import await_one_store
from tests.scenarios.judge import judge
from tests.scenarios.load import Load
from tests.scenarios.office import NAMES, Office, quicker

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]
W, VMID = "gamma", 100


class Trio(Office):
    def _boot(self, name):
        super()._boot(name)
        if name != W:
            libvirt.start(self.lab, name)

    def home(self, seen_by=W):
        """The node on which the VM really runs under a lease."""
        name = runs_on(self[seen_by], VMID)
        return name if name and self.qemu(name) else ""

    def qemu(self, name):
        return self.lab.init_pid(name) and libvirt.machines(self.lab, name).get(VMID)

    def roles(self):
        """A runs the VM, and B does not."""
        a = eventually("the VM runs", self.home, SOON_S)
        return a, "beta" if a == "alpha" else "alpha"

    def await_vm_on(self, name):
        eventually(f"the VM runs on {name}", lambda: self.home(name) == name, SOON_S)

    def write(self, name, path):
        def written():
            with contextlib.suppress(QuireError):
                return ask(self[name], StoreWrite(path, b"kept"))

        eventually(f"{name} writes", written, SOON_S)

    def has(self, name, path):
        return content(self[name], f"/etc/pve/{path}") == b"kept"

    def wipe(self, name):
        self.stop(name)
        self.at_store(name, lambda store: [each.unlink() for each in store.parent.glob("store.db*")])


@pytest.fixture(scope="module")
def formed():
    with demo_of("corosync", 3, disk_mib=128, hypervisor="libvirt") as here, powered(lab_of(here), here.nodes):
        trio = Trio(here, lab_of(here))
        trio.lab.kill(W)
        trio.power_on([W])
        here.create(link0=trio.lab.address("alpha"))
        set_totem(here, IDLE_TURNS)
        here.join("beta", link0=trio.lab.address("beta"))
        here.join(W, link0=trio.lab.address(W), witness=1)
        quicker(here)
        furnish(here)
        protected_counter(here, VMID)
        yield trio


@pytest.fixture
def trio(formed):
    """Afterwards all nodes return, and must have every acknowledged write."""
    with Load(formed.nodes, writers_each=1, pause_s=0.5) as load:
        yield formed
        formed.recover()
        recovered_s = time.monotonic()
        eventually("all write", lambda: all(load.acknowledged_by(name, recovered_s) for name in NAMES), SOON_S)
    await_one_store(formed.nodes, SOON_S)
    judge(load, formed.nodes)


def test_the_witness_is_left_out_of_guests_storages_and_networks(formed):
    alpha, witness = formed["alpha"], formed[W]
    for refused in (
        lambda: witness.post(f"/nodes/{W}/qemu", vmid=200),
        lambda: alpha.post(f"/nodes/alpha/qemu/{VMID}/migrate", target=W, online=1),
        lambda: alpha.post(f"/nodes/alpha/qemu/{VMID}/clone", target=W, newid=200),
        lambda: alpha.post("/cluster/replication", id=f"{VMID}-0", type="local", target=W),
    ):
        with pytest.raises(Refused, match="witness node"):
            refused()
    with pytest.raises(Refused, match="alpha has guests"):
        alpha.put("/cluster/config/nodes/alpha/role", witness=1)
    assert W not in str(alpha.get(f"/nodes/alpha/qemu/{VMID}/migrate"))
    alpha.post("/cluster/sdn/zones", zone="zone", type="simple")
    alpha.post("/cluster/sdn/vnets", vnet="inner", zone="zone")
    Machine(alpha, VMID).done(alpha.put("/cluster/sdn"))
    assert [node.command("ip", "link", "show", "inner").returncode for node in formed.nodes] == [0, 0, 1]
    assert [(row["type"], row["witness"]) for row in alpha.get("/cluster/resources") if row.get("node") == W] == [
        ("node", 1)
    ]
    assert "libvirt" not in str(alpha.get(f"/nodes/{W}/checks"))


def test_a_is_cut_off_and_b_takes_over(trio):
    a, b = trio.roles()
    with faults.isolated(trio.lab, a):
        trio.write(b, "cut-off")
        trio.await_vm_on(b)
        assert not trio.qemu(a)


@pytest.mark.exhaustive
def test_a_dies_b_takes_over_writes_and_dies_and_a_returns_with_everything(trio):
    a, b = trio.roles()
    for name in (a, b):
        add_fence_device(trio.visit, name)  # only to save the wait for the lease
    trio.cut_power([a])
    trio.await_vm_on(b)
    trio.write(b, "without-a")
    trio.cut_power([b])
    trio.power_on([a])
    trio.await_vm_on(a)
    assert trio.has(a, "without-a")


@pytest.mark.exhaustive
def test_only_the_link_between_a_and_b_breaks_and_the_vm_keeps_running(trio):
    a, b = trio.roles()
    qemu = trio.qemu(a)
    faults.cut(trio.lab, [a], [b])
    assert partitions.await_majority(trio.visit, {(a, b)}) == {a, W}
    trio.write(a, "one-link")
    assert trio.qemu(a) == qemu and not trio.qemu(b)
    partitions.repair(trio.visit)


@pytest.mark.exhaustive
def test_the_witness_dies_and_the_vm_keeps_running(trio):
    a, b = trio.roles()
    qemu = trio.qemu(a)
    trio.cut_power([W])
    trio.visit.await_online(2, [trio[a], trio[b]], SOON_S)
    trio.write(a, "without-witness")
    assert (trio.home(b), trio.qemu(a)) == (a, qemu)


def test_the_witness_loses_its_store_and_receives_it_again(trio):
    a, _ = trio.roles()
    qemu = trio.qemu(a)
    trio.write(a, "before-wipe")
    trio.wipe(W)
    trio.start([W])
    eventually("it has the store", lambda: trio.has(W, "before-wipe"), SOON_S)
    assert trio.qemu(a) == qemu and [row["node"] for row in trio[W].get("/nodes") if "witness" in row] == [W]


@pytest.mark.exhaustive
def test_all_lose_power_and_two_continue(trio):
    a, _ = trio.roles()
    trio.cut_power(NAMES)
    trio.power_on([a, W])
    trio.write(a, "after-outage")
    trio.await_vm_on(a)


def test_after_the_witness_a_node_dies_and_the_last_one_stops(trio):
    last, other = trio.roles()
    trio.cut_power([W])
    trio.write(last, "two-left")
    trio.cut_power([other])
    trio.visit.await_online(1, [trio[last]], SOON_S)
    with pytest.raises(QuireError):
        ask(trio[last], StoreWrite("alone", b"", timeout_s=1))
    assert not trio[last].get(f"/cluster/config/nodes/{other}/removal")["declarable"]
    eventually("the VM stops with its lease", lambda: not trio.qemu(last), SOON_S)


def test_two_lost_stores_never_replace_the_remaining_one(formed):
    formed.write("alpha", "on-all-three")
    await_one_store(formed.nodes, SOON_S)
    formed["alpha"].delete(f"/cluster/ha/resources/vm:{VMID}")
    eventually("HA has let go", lambda: not runs_on(formed["alpha"], VMID), SOON_S)
    for name in ("beta", W):
        formed.wipe(name)
    for name in ("beta", W):
        formed[name].demo.launch_again(name)
    formed.visit.await_online(3, [formed["alpha"]], SOON_S)
    assert formed.has("alpha", "on-all-three")
