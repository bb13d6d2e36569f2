"""Demos to visit: one on each engine, started once per module."""

from __future__ import annotations

import contextlib
import shutil
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from cluster.control import store_requests
from cluster.corosync import conf
from demo import containers
from demo.machines import furnish
from demo.visitor import Visit, eventually, visit
from tests import node_logs
from tests.cheap import EXHAUSTIVE
from tests.forked_demo import forked_visit
from tests.places import own_network
from tests.scenarios.evidence import ask

if TYPE_CHECKING:
    from tests.scenarios.office import Office

NETWORK = own_network()
FIRST_ADDRESS = f"{NETWORK}.31"
ENGINES = [pytest.param("loopback", marks=pytest.mark.exhaustive), pytest.param("corosync", marks=pytest.mark.corosync)]
# How often corosync passes its token round after a message before it rests. Its own 30 are meant for a network: on one
# machine they take every processor, at real-time priority, as soon as anybody writes.
IDLE_TURNS = {"seqno_unchanged_const": "2"}


@contextlib.contextmanager
def demo_of(
    engine: str,
    nodes: int,
    first_address: str = FIRST_ADDRESS,
    disk_mib: int = 0,
    hypervisor: str = "",
    program: Sequence[str] = (),
    ceph_disks: int = 0,
) -> Iterator[Visit]:
    """A demo of stand-alone nodes. Its folder's path is short, because sockets live below it.

    With `program` it is started as users start it; otherwise its nodes are forked, which is much cheaper."""
    state = Path(tempfile.mkdtemp(prefix="quire-t"))
    try:
        chosen = (state, nodes, engine, first_address, disk_mib, hypervisor)
        options = ("--ceph-disks", str(ceph_disks)) if ceph_disks else ()
        demo = visit(*chosen, program, options) if program else forked_visit(*chosen, ceph_disks)
        with demo as visiting, node_logs.reported(state):
            yield visiting
    finally:
        shutil.rmtree(state, ignore_errors=True)


def set_totem(visit: Visit, settings: Mapping[str, str]) -> None:
    """Change settings of corosync through the store, like any other change."""
    before = ask(visit.first, store_requests.StoreRead("corosync.conf"))
    document = conf.raise_version(conf.parse(before["data"]))
    assert (totem := document.totem) is not None
    for key, value in settings.items():
        totem = totem.with_value(key, value)
    text = conf.render(conf.Document(document.root.with_sections("totem", [totem])))
    ask(visit.first, store_requests.StoreWrite("corosync.conf", text.encode(), before["digest"]))
    members = [visit[name] for name in visit.first.online()]
    eventually(
        "every member has it on disk",
        lambda: all(node.command("cat", "/etc/corosync/corosync.conf").stdout == text for node in members),
        30,
    )
    assert visit.first.command("corosync-cfgtool", "-R").returncode == 0


def form_quietly(visit: Visit) -> None:
    """`Visit.form` on real corosync, with `IDLE_TURNS`."""
    visit.create()
    set_totem(visit, IDLE_TURNS)
    for name in list(visit.nodes)[1:]:
        visit.join(name)


@pytest.fixture(scope="module", params=ENGINES)
def engine(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="package")
def shared_office() -> Iterator[Office]:
    """Three nodes on real corosync, each with a disk of its own, for all the tests that leave them whole."""
    from tests.scenarios.office import office_of

    with office_of(disk_mib=128 if EXHAUSTIVE else 64) as here:
        yield here


@pytest.fixture
def office(shared_office: Office) -> Iterator[Office]:
    yield shared_office
    shared_office.recover()


@contextlib.contextmanager
def hosts_with_libvirt(nodes: int) -> Iterator[Visit]:
    """A cluster on real corosync whose machines are real QEMU."""
    with demo_of("corosync", nodes, hypervisor="libvirt") as here:
        form_quietly(here)
        here.first.put("/cluster/jobs/drill", schedule="2100-01-01")  # at its hour it would start machines of its own
        furnish(here)
        containers.furnish(here)
        yield here
