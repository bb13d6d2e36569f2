"""The files that a start writes into a container, with a real chroot."""

from __future__ import annotations

import os
from functools import partial
from pathlib import Path

import pytest

from cluster.hypervisor.containers import inside
from cluster.hypervisor.containers.namespaces import as_its_root

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")

VALUES = {"hostname": "web", "net0": "name=eth0,ip=dhcp"}
WANTS = "multi-user.target.wants/systemd-networkd.service"


def start(root: Path, ostype: str) -> bool:
    return as_its_root([], partial(inside.set_up, VALUES | {"ostype": ostype}, ""), root)


def add(path: Path, link: str = "") -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.symlink_to(link) if link else path.touch()


def content(folder: Path) -> dict[Path, str]:
    return {each: os.readlink(each) if each.is_symlink() else "" for each in folder.rglob("*")}


def test_nixos_gets_its_network_file_from_the_first_start_and_keeps_its_store(tmp_path: Path) -> None:
    store = tmp_path / "nix/store"
    add(store / "abc-systemd/systemd")
    add(store / "abc-systemd/systemd-networkd.service")
    add(store / "def-units" / WANTS, "/nix/store/abc-systemd/systemd-networkd.service")
    before = content(store)
    assert start(tmp_path, "nixos")
    assert "DHCP=ipv4" in (tmp_path / "etc/systemd/network/05-eth0.network").read_text()
    assert as_its_root([], inside.system, tmp_path) == "nixos"

    add(tmp_path / "etc/systemd/system", "/nix/store/def-units")  # as the first boot does
    add(tmp_path / "sbin/init", "/nix/store/abc-systemd/systemd")
    assert start(tmp_path, "nixos") and content(store) == before


@pytest.mark.parametrize("existing", ["", "/etc/own.service"])
def test_networkd_is_enabled_unless_its_link_exists(tmp_path: Path, existing: str) -> None:
    add(tmp_path / "lib/systemd/systemd-networkd")
    link = tmp_path / "etc/systemd/system" / WANTS
    if existing:
        add(link, existing)
    assert start(tmp_path, "debian")
    assert os.readlink(link) == (existing or "/lib/systemd/system/systemd-networkd.service")
