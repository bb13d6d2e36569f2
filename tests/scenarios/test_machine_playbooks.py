"""Virtual machines as a playbook has them: Ansible's modules as they are, on a node whose machines are simulated."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from demo.sample_images import TEMPLATE, upload_placeholder
from tests.scenarios.ansible import Ansible
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:Unverified HTTPS request"), pytest.mark.exhaustive]

WEB: dict[str, Any] = {"node": "alpha", "name": "web"}


@pytest.fixture(scope="module")
def ansible(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ansible]:
    with demo_of("loopback", 1) as visit:
        for name in ("vm", "fast"):
            path: Path = tmp_path_factory.mktemp(name)
            visit["alpha"].post("/storage", storage=name, type="dir", path=str(path), content="images")
        yield Ansible(visit)


def changed(*told: dict[str, Any]) -> list[bool | None]:
    """What each module reports; a failure's text shows in the assertion."""
    return [each.get("msg") if each.get("failed") else each.get("changed") for each in told]


def test_a_playbook_makes_a_machine_once_and_turns_it_on_and_off(ansible: Ansible) -> None:
    wanted = WEB | {
        "memory": 512, "cores": 2, "scsi": {"scsi0": "vm:1,format=qcow2"}, "net": {"net0": "virtio,bridge=vmbr0"},
        "agent": "enabled=1", "onboot": True, "tags": ["web", "office"],
        "sshkeys": f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} alice",
        "ciuser": "alice", "ipconfig": {"ipconfig0": "ip=dhcp"}, "boot": "order=scsi0", "ostype": "l26",
    }  # fmt: skip
    made = ansible.run("proxmox_kvm", **wanted)
    assert changed(made, ansible.run("proxmox_kvm", **wanted)) == [True, False]
    assert made["mac"]["net0"].startswith("BC:24:11:") and made["devices"]["scsi0"] == "vm:100/vm-100-disk-0.qcow2"
    turns = ("started", "started", "restarted", "current")
    assert changed(*(ansible.run("proxmox_kvm", **WEB, state=turn) for turn in turns)) == [True, False, True, False]


def test_what_is_known_of_a_machine_has_its_settings_and_addresses(ansible: Ansible) -> None:
    (found,) = ansible.run("proxmox_vm_info", name="web", config="current", network=True)["proxmox_vms"]
    assert (found["vmid"], found["status"], found["template"]) == (100, "running", False)
    assert (found["config"]["cores"], found["config"]["memory"]) == (2, "512")
    assert found["network"][1]["hardware-address"] in found["config"]["net0"]


def test_a_playbook_changes_settings_and_disks(ansible: Ansible) -> None:
    disk = {"vmid": 100, "disk": "scsi1"}
    assert changed(
        ansible.run("proxmox_kvm", **WEB, update=True, memory=1024),
        ansible.run("proxmox_disk", **disk, storage="vm", size="1", cache="none"),
        ansible.run("proxmox_disk", **disk, storage="vm", size="1", cache="none"),
        ansible.run("proxmox_disk", **disk, state="resized", size="2G"),
        ansible.run("proxmox_disk", **disk, state="moved", target_storage="fast", delete_moved=True),
        ansible.run("proxmox_disk", **disk, state="moved", target_storage="fast", delete_moved=True),
        ansible.run("proxmox_disk", **disk, state="detached"),
        ansible.run("proxmox_disk", vmid=100, disk="unused0", state="absent"),
    ) == [True, True, False, True, True, False, True, True]
    config = ansible.visit["alpha"].get("/nodes/alpha/qemu/100/config")
    assert "scsi1" not in config and "unused0" not in config


def test_a_playbook_takes_snapshots_and_goes_back(ansible: Ansible) -> None:
    snapshot = {"vmid": 100, "snapname": "before"}
    assert changed(
        ansible.run("proxmox_snap", **snapshot, description="Alice's"), ansible.run("proxmox_snap", **snapshot),
        ansible.run("proxmox_snap", **snapshot, state="rollback"),
        ansible.run("proxmox_snap", vmid=100, snapname="next", retention=1),
        ansible.run("proxmox_snap", **snapshot, state="absent"),
    ) == [True, False, True, True, False]  # fmt: skip
    names = [each["name"] for each in ansible.visit["alpha"].get("/nodes/alpha/qemu/100/snapshot")]
    assert names == ["next", "current"]


def test_a_playbook_clones_a_machine_makes_a_template_and_removes_both(ansible: Ansible) -> None:
    clone = {"node": "alpha", "clone": "web", "name": "copy", "newid": 200}
    assert changed(
        ansible.run("proxmox_kvm", **clone, full=True, storage="fast", format="qcow2"),
        ansible.run("proxmox_kvm", **clone),
        ansible.run("proxmox_kvm", node="alpha", name="copy", state="template"),
        ansible.run("proxmox_kvm", node="alpha", clone="copy", name="linked", newid=201, full=False),
        ansible.run("proxmox_kvm", node="alpha", name="linked", state="absent"),
        ansible.run("proxmox_kvm", node="alpha", name="copy", state="absent"),
        ansible.run("proxmox_kvm", **WEB, state="absent", force=True),
        ansible.run("proxmox_kvm", **WEB, state="absent"),
    ) == [True, False, True, True, True, True, True, False]
    assert ansible.visit["alpha"].get("/cluster/resources", type="vm") == []


def test_a_playbook_sets_and_changes_the_lists_of_a_vm(ansible: Ansible) -> None:
    first = {"tags": ["b", "a"], "nameservers": ["192.0.2.53", "192.0.2.54"], "searchdomains": ["a.test", "b.test"]}
    second = {"tags": ["c", "a"], "nameservers": ["192.0.2.55", "2001:db8::53"], "searchdomains": ["c.test", "a.test"]}

    def lists():
        config = ansible.visit["alpha"].get("/nodes/alpha/qemu/300/config")
        return [config[key] for key in ("tags", "nameserver", "searchdomain")]

    vm = WEB | {"vmid": 300}
    assert changed(*(ansible.run("proxmox_kvm", **vm, **first) for _ in range(2))) == [True, False]
    assert lists() == ["a;b", "192.0.2.53 192.0.2.54", "a.test b.test"]
    assert changed(ansible.run("proxmox_kvm", **vm, **second, update=True)) == [True]
    assert lists() == ["a;c", "192.0.2.55 2001:db8::53", "c.test a.test"]
    # With `update`, the module reports a change whatever the server does.
    before = ansible.visit["alpha"].get("/nodes/alpha/qemu/300/config")
    assert "failed" not in ansible.run("proxmox_kvm", **vm, **second, update=True)
    assert ansible.visit["alpha"].get("/nodes/alpha/qemu/300/config") == before


def test_a_playbook_sets_and_changes_the_lists_of_a_container(ansible: Ansible) -> None:
    def lists(tag, feature, order, size, device):
        return {
            "tags": ["web", tag],
            "features": ["nesting=1", feature],
            "startup": [order, "up=2"],
            "mount_volumes": [{"id": "mp0", "storage": "local", "size": size, "mountpoint": "/data"}],
            "mount_devices": [{"id": "dev0", "path": device}],
        }

    def run_twice(**given):
        return changed(*(ansible.run("proxmox", vmid=301, node="alpha", hostname="ct", **given) for _ in range(2)))

    def settings():
        config = ansible.visit["alpha"].get("/nodes/alpha/lxc/301/config")
        return [sorted(str(config.get(key, "")).split(",")) for key in ("tags", "features", "startup", "dev0", "cores")]

    ansible.visit["alpha"].put("/storage/local", content="rootdir,vztmpl")
    assert ansible.visit["alpha"].task_end(upload_placeholder(ansible.visit["alpha"])) == "OK"
    first = lists("db", "keyctl=1", "order=1", 1, "/dev/null")
    assert run_twice(ostemplate=TEMPLATE, disk_volume={"storage": "local", "size": 1}, cores=1, **first) == [
        True,
        False,
    ]
    assert settings() == [["db;web"], ["keyctl=1", "nesting=1"], ["order=1", "up=2"], ["/dev/null"], ["1"]]
    second = lists("app", "fuse=1", "order=2", 1, "/dev/zero")
    assert run_twice(**second) == [True, False]
    assert changed(ansible.run("proxmox", vmid=301, node="alpha", hostname="ct", delete=["cores"])) == [True]
    assert settings() == [["app;web"], ["fuse=1", "nesting=1"], ["order=2", "up=2"], ["/dev/zero"], [""]]
