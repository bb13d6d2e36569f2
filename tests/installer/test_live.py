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
