"""What the image's program does after a failure. The installation itself is replaced, so no device is opened."""

from unittest.mock import Mock

import pytest

from installer import live, sources
from tests.installer.examples import ANSWER, disk, installed, plan


@pytest.mark.parametrize(
    ("target", "reboots"),
    [(disk("sdb"), True), (installed("sda"), False), (disk("sda"), False)],
    ids=["no disk", "already installed", "after a write"],
)
def test_reboot_on_error_repeats_neither_a_complete_installation_nor_a_write(monkeypatch, target, reboots):
    def run(installation, interactive):
        installation.reboot_on_error = True
        plan(ANSWER, target)
        installation.has_written = True
        raise OSError("Input/output error")

    monkeypatch.setattr(sources, "configured", Mock())
    monkeypatch.setattr(live.Installation, "run", run)
    monkeypatch.setattr(live, "READING_S", 0)
    console = Mock(read=lambda prompt: "poweroff")
    assert live._attempt(console, (), interactive=False) == ("reboot" if reboots else "poweroff")


def test_the_reason_for_a_stop_is_on_the_screen_however_many_disks_there_are(monkeypatch):
    disks = [disk(f"nvme{number}n1") for number in range(30)]
    monkeypatch.setattr(sources, "configured", Mock())
    monkeypatch.setattr(live.Installation, "run", lambda installation, interactive: plan(ANSWER, *disks))
    shown = []
    live._attempt(Mock(read=lambda prompt: "poweroff", show=shown.append, heading=shown.append), (), interactive=False)
    lines = "\n".join(shown).splitlines()
    assert "This matches no disk" in str(lines[-10:]) and "S-nvme0n1" in str(lines)
