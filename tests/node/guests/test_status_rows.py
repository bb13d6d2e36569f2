"""The figures in a guest's status, from its config and from what its node and its agent report."""

from dataclasses import replace

from cluster.guests.keys import Kind
from cluster.model import FileSystem, MachineState, NodeState, Sample
from cluster.node.guests.status.addresses import configured
from cluster.node.guests.status.file_systems import fullest
from cluster.node.guests.status.listing import cores_and_memory, current_row, stopped_row

STATE = MachineState(100, "paused", 400, 1.5, 11, 12, 13, 14, 15, 16, 17, 18, 19)
NODE = NodeState("beta", 2, 1, online=True, sample=Sample(0, {"maxcpu": 12}), machines=(STATE,))


def row(guest_id, node, kind, values, now_s):
    return current_row(stopped_row(guest_id, node.name, kind, values), node, node.machines[0], now_s)


def test_a_vms_row():
    values = {"cores": "3", "sockets": "2", "memory": "current=2048", "lock": "backup", "tags": "a;b"}
    known = {
        "vmid": 100,
        "type": "qemu",
        "node": "beta",
        "template": 0,
        "name": "VM 100",
        "lock": "backup",
        "tags": "a;b",
    }
    assert row(100, replace(NODE, online=False), Kind.MACHINE, values, 1000) == known | {"status": "unknown"}
    assert row(100, NODE, Kind.MACHINE, values, 1000) == known | {
        "status": "running",
        "qmpstatus": "paused",
        "cpus": 6,
        "cpu": 0.25,
        "maxmem": 2 << 30,
        "maxdisk": 0,
        "mem": 11,
        "memhost": 12,
        "diskread": 13,
        "diskwrite": 14,
        "netin": 15,
        "netout": 16,
        "disk": 17,
        "pid": 19,
        "uptime": 600,
    }


def test_a_container_without_cores_has_all_of_the_nodes():
    for values, expected in (({}, (12, 512 << 20)), ({"cores": "2", "swap": "0"}, (2, 0))):
        found = row(100, NODE, Kind.CONTAINER, values, 1000)
        assert (found["name"], found["swap"], (found["cpus"], found["maxswap"])) == ("CT100", 18, expected)


def test_without_the_guests_own_figure_the_hosts_counts_up_to_the_configured_memory():
    for run, host_mib, expected in (("running", 40, (40, 600)), ("running", 90, (64, 600)), ("stopped", 40, (0, 0))):
        node = replace(NODE, machines=(replace(STATE, run=run, memory=0, memory_host=host_mib << 20),))
        found = row(100, node, Kind.MACHINE, {"memory": "64"}, 1000)
        assert (found["mem"] >> 20, found["uptime"]) == expected


def test_vcpus_override_the_topology_and_invalid_values_count_as_defaults():
    assert cores_and_memory({"cores": "4", "sockets": "2", "vcpus": "3", "memory": "64"}) == (3, 64 << 20)
    assert cores_and_memory({"cores": "many", "memory": "-1"}) == (1, 512 << 20)


def test_at_most_four_configured_addresses_are_listed_with_ipv4_first():
    values = {
        "net1": "name=eth1,ip=192.0.2.2/24,ip6=2001:db8::2/64",
        "net0": "name=eth0,ip=dhcp,ip6=2001:db8::1/64,gw6=2001:db8::f",
        "net2": "name=eth2,ip=192.0.2.2/24,ip6=2001:db8::3/64",
        "ipconfig0": "ip=192.0.2.1/24,gw=192.0.2.254",
    }
    assert configured(values) == ("192.0.2.1", "192.0.2.2", "2001:db8::1", "2001:db8::2")


def test_the_fullest_file_system_is_writable_and_chosen_by_its_share():
    def entry(path, kind, used, total):
        return {"mountpoint": path, "type": kind, "used-bytes": used, "total-bytes": total}

    discs = [entry("/cd", kind, 5, 5) for kind in ("CDFS", "UDF", "iso9660", "cd9660", "squashfs", "erofs", "cramfs")]
    ignored = [*discs, entry("System Reserved", "NTFS", 5, 5), entry("/a", "xfs", 6, 5), entry("/b", "xfs", 0, 0)]
    assert fullest(ignored) is None
    assert fullest([entry("/", "ext4", 90, 100), entry("/bo\not", "ext4", 5, 5)]) == FileSystem("/boot", 5, 5)
