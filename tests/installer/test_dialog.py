"""The dialog on real terminals. The host tests run it on the image's serial console."""

import os
import select
import termios
from concurrent.futures import ThreadPoolExecutor

import pytest

from installer.console import Console
from installer.dialog import Cancelled, Dialog
from installer.model import Addressing, Region
from tests.installer.examples import PASSWORD, disk, installed, machine, nic, usb_nic

CONVERSATION = [
    ("Press Enter.", ""),
    ("Keyboard layout [en-us]: ", "de"),
    ("[UTC]: ", "Vienna"),
    ("[UTC]: ", "Europe/Vienna"),
    ("mirror: ", ""),
    ("mirror: ", "sdc"),
    ("mirror: ", "sda sda"),
    ("mirror: ", "sda, sdb"),
    ("[ext4]: ", "XFS"),
    ("[eno1]: ", ""),
    ("[192.0.2.100/24]: ", "192.0.2.11/33"),
    ("[192.0.2.100/24]: ", "192.0.2.11/25\b4"),
    ("[192.0.2.1]: ", ""),
    ("[192.0.2.2]: ", "none"),
    ("example.com: ", "alpha"),
    ("example.com: ", "alpha.example.com"),
    ("Root password: ", PASSWORD),
    ("Repeat the password: ", "mistyped"),
    *[("password: ", PASSWORD)] * 2,
    ("settings: ", ""),
    ("settings: ", "back"),
    *[("]: ", "")] * 8,
    ("[alpha.example.com]: ", "beta.example.com"),
    *[("password: ", PASSWORD)] * 2,
    ("settings: ", "erase"),
]


MORE = "Press Enter for more: "


def reply(terminal, prompt, text):
    shown = ""
    while prompt not in shown:
        assert select.select([terminal], [], [], 30)[0], f"expected {prompt!r} after {shown!r}"
        shown += os.read(terminal, 4096).decode()
    os.write(terminal, f"{text}\r".encode())
    return shown


def test_mistakes_are_explained_and_going_back_keeps_the_settings(tmp_path):
    screen, serial = os.openpty(), os.openpty()
    console = Console([os.ttyname(screen[1]), str(tmp_path / "absent"), os.ttyname(serial[1])])
    server = machine(installed("sda"), disk("sdb", Region(("ext4",), "old\x1b[2J")), disk("sdc", remote=True))

    def converse():
        console.claim("Press Enter.")
        return Dialog(console, server, b"seed", lambda name: None).run()

    with ThreadPoolExecutor() as threads:
        result = threads.submit(converse)
        try:
            print(shown := "".join(reply(serial[0], *each) for each in CONVERSATION))
            plan = result.result(30)
            assert b"continues on /dev/pts/" in os.read(screen[0], 4096)
        finally:
            for each in (*screen, *serial):
                os.close(each)
    console.close()
    assert [each.name for each in plan.system.disks] == ["sda", "sdb"] and plan.system.filesystem == "xfs"
    assert (plan.host.fqdn, plan.host.addressing) == ("beta.example.com", Addressing("192.0.2.11/24", "192.0.2.1"))
    assert all(each in shown for each in ("sdc cannot be used", "prefix length", "needs a domain", "do not match"))
    assert PASSWORD not in shown and "\x1b" not in shown and max(map(len, shown.splitlines())) < 80


def screens(server, rows, replies):
    """Runs the dialog until the replies end. Returns each question with the lines that are visible above it."""
    terminal, device = os.openpty()
    termios.tcsetwinsize(device, (rows, 80))
    console, found, shown = Console([os.ttyname(device)]), [], ""
    with ThreadPoolExecutor() as threads:
        result = threads.submit(Dialog(console, server, b"seed", lambda name: None).run)
        try:
            for prompt, text in replies:
                while True:
                    new = ""
                    while not new.endswith((prompt, MORE)):
                        assert select.select([terminal], [], [], 30)[0], f"expected {prompt!r} after {new!r}"
                        new += os.read(terminal, 4096).decode()
                    shown += new
                    found.append("\n".join(shown.splitlines()[-(rows or 24) :]))
                    os.write(terminal, b"\r" if new.endswith(MORE) else f"{text}\r".encode())
                    if new.endswith(prompt):
                        break
            with pytest.raises(Cancelled):
                result.result(30)
        finally:
            os.close(terminal)
            os.close(device)
    console.close()
    return found


START = [("[en-us]: ", ""), ("[UTC]: ", "")]


@pytest.mark.parametrize("rows", [48, 0], ids=["1024x768", "serial port"])
def test_every_disk_is_shown_and_the_usable_ones_are_visible_at_the_question(rows):
    osds = [disk(f"sd{letter}", Region(("ceph_bluestore",))) for letter in "bcdefghijklmn"]
    server = machine(disk("sda", Region(("ext4",))), *osds)
    seen = screens(server, rows, [*START, ("mirror: ", "list"), ("mirror: ", "cancel")])
    assert "serial S-sda" in seen[-1]
    assert all(sum(f"serial S-{each.name}" in screen for screen in seen) >= 2 for each in osds)


def test_the_usb_interface_of_a_bmc_is_marked_and_is_not_the_default():
    server = machine(nics=(nic(carrier=False, lease=None), usb_nic()))
    *_, question = screens(server, 48, [*START, ("[sda]: ", ""), ("[ext4]: ", ""), ("]: ", "cancel")])
    assert question.endswith("Interface [eno1]: ") and "USB" in question
