"""CPU models, topology and NUMA on recordings of real hosts, against the answers of QEMU, libvirt and lscpu."""

import json

import pytest

from cluster.devices.sysfs import Sysfs
from cluster.guests.config import parse
from cluster.guests.cpu import MODELS
from cluster.guests.machine import Node, describe
from cluster.guests.processors import OLDEST, common_model, read_processor
from cluster.guests.source import Source
from cluster.node.devices.claims import Claim
from cluster.node.devices.huge_pages import free_pages, reserve_pages
from cluster.node.guests.runtime import host as runtime
from cluster.node.host import facts
from tests.guests.cpu_comparison import CPU_MAP, host_with, refusal
from tests.node.checks.facts import write
from tests.peers import peer_data

CPUS, TOPOLOGIES, MACHINES = (
    json.loads(peer_data(f"hardware/{each}.json").read_text()) for each in ("cpus", "topologies", "machines")
)
VENDORS = {"GenuineIntel": "Intel", "AuthenticAMD": "AMD", "HygonGenuine": "Hygon"}


def each(name, cases):
    return pytest.mark.parametrize(name, cases, ids=lambda case: case["name"])


def refusal_on(cpu, model):
    """Before a start, libvirt compares with everything that either the CPU or KVM offers."""
    return refusal(host_with({*cpu["cpuid"], *cpu["kvm"]}, VENDORS[cpu["vendor"]]), model)


@each("cpu", [cpu for cpu in CPUS if cpu["unavailable"]])
def test_every_model_that_qemu_can_run_starts(cpu):
    runnable = [model for model, missing in cpu["unavailable"].items() if not missing]
    known = [model for model in runnable if (CPU_MAP / f"x86_{model}.xml").exists()]
    assert known and {model: reason for model in known if (reason := refusal_on(cpu, model))} == {}


def _same_cpu():
    """Linux's flags from one recording, with libvirt's view of the same CPU model from another."""
    by_model = {" ".join(cpu["model"].split()): cpu for cpu in CPUS if cpu["model"]}
    return [
        one | {"twin": by_model[name]}
        for one in MACHINES
        if (name := " ".join(one["cpu"]["model"].split())) in by_model
    ]


@each("machine", _same_cpu())
def test_the_suggested_model_is_the_newest_that_libvirt_accepts(machine):
    accepted = [model for model in (OLDEST, *MODELS) if not refusal_on(machine["twin"], model)]
    assert common_model([read_processor(f"flags : {' '.join(machine['cpu']['flags'])}", frozenset())]) == accepted[-1]


@each("host", TOPOLOGIES)
def test_the_processor_is_described_as_by_lscpu(host, tmp_path, monkeypatch):
    cpuinfo, shown = write(tmp_path, "cpuinfo", host["cpuinfo"]), host["lscpu"]
    monkeypatch.setattr(facts, "CPUINFO", cpuinfo)
    monkeypatch.setattr(runtime, "Path", lambda _: cpuinfo)
    found, for_guests = facts.read_facts()["cpuinfo"], runtime.host_cpu.__wrapped__()
    cpus, cores, sockets, _ = (len(set(column)) for column in zip(*host["cpus"], strict=True))
    assert (found["cpus"], found["cores"], found["sockets"]) == (cpus, cores, sockets)
    assert (found["model"], found["hvm"]) == (shown["Model name"], "Virtualization" in shown)
    assert found["vendor"] == for_guests.vendor == shown["Vendor ID"]
    assert shown["Address sizes"].startswith(f"{for_guests.address_bits} bits physical")


@each("host", TOPOLOGIES)
def test_huge_pages_come_from_the_numa_node_that_a_vm_is_bound_to(host, tmp_path):
    pools = {node: f"devices/system/node/node{node}/hugepages/hugepages-2048kB" for node in host["nodes"]}
    write(tmp_path, "proc/mounts", "hugetlbfs /dev/hugepages hugetlbfs rw,pagesize=2M 0 0\n")
    for pool in (*pools.values(), "kernel/mm/hugepages/hugepages-2048kB"):
        for name in ("nr_hugepages", "free_hugepages"):
            write(tmp_path / "sys", f"{pool}/{name}", host["pools"].get(f"{pool}/{name}", "0"))

    def sizes():
        return {node: int((tmp_path / "sys" / pool / "nr_hugepages").read_text()) for node, pool in pools.items()}

    sysfs, before = Sysfs(tmp_path / "sys"), sizes()
    for node in {row[3] or "0" for row in host["cpus"]}:
        config = parse(f"memory: 65536\nnuma: 1\nnuma0: cpus=0,memory=65536,hostnodes={node},policy=bind\n".encode())
        reserve_pages(sysfs, describe(config, 100, Node(Source)), "2", claim := Claim())
        assert {one for one, size in sizes().items() if size > before[one]} == {node}
        free_pages(sysfs, claim)
        assert sizes() == before
