"""A root directory in which real apt installs packages."""

import os
import subprocess

import pytest

from cluster.node.host import apt, packages
from lab.apt_repository import add_package, source_line


@pytest.fixture
def root(tmp_path, monkeypatch):
    for folder in ("etc/apt/preferences.d", "var/lib/apt/lists", "var/cache/apt", "var/log/apt", "var/lib/dpkg/info"):
        (tmp_path / folder).mkdir(parents=True)
    (status := tmp_path / "var/lib/dpkg/status").touch()
    (tmp_path / "apt.conf").write_text(
        f'Dir "{tmp_path}/";\nDir::State::status "{status}";\nAPT::Sandbox::User "root";\n'
    )
    (tmp_path / ".dpkg.cfg").write_text(f"log=/dev/null\nforce-script-chrootless\nforce-not-root\nroot={tmp_path}\n")
    for name, value in {"APT_CONFIG": tmp_path / "apt.conf", "DPKG_ROOT": tmp_path, "HOME": tmp_path}.items():
        monkeypatch.setenv(name, str(value))
    monkeypatch.setattr(packages, "CHANGES", (status, tmp_path / "var/lib/apt/lists"))
    monkeypatch.setattr(packages, "REBOOT_REQUIRED", tmp_path / "reboot-required")
    monkeypatch.setattr(apt, "LOCKS", (tmp_path / "var/lib/apt/lists/lock",))
    install(offer(tmp_path, "tool", "1", {"etc/tool.conf": "one\n"}))
    return tmp_path


def offer(root, name, version, files=None, fields="", suite="lab"):
    package = add_package(root / "repository", suite, name, version, files, fields)
    suites = os.listdir(root / "repository/dists")
    (root / "etc/apt/sources.list").write_text("".join(source_line(root / "repository", each) for each in suites))
    return package


def install(package):
    subprocess.run(["dpkg", "-i", package], check=True, capture_output=True)
