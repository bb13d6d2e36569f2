"""The program that the image boots. Only this module names the host's real devices."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from cluster.errors import InvalidInput, QuireError, Unavailable
from cluster.version import VERSION
from installer import (
    answer,
    disk_inventory,
    download,
    executor,
    nic_inventory,
    planner,
    programs,
    sources,
    system_steps,
)
from installer.actions import MEDIUM, TARGET
from installer.console import Console
from installer.dialog import Cancelled, Dialog
from installer.disk_choice import AlreadyInstalled
from installer.model import Disk, Machine, Nic

LATE_DEVICES_S = 5  # USB drives appear after udev's queue has emptied
READING_S, RETRY_S, FETCH_ATTEMPTS = 10, 10, 6
DIALOG_DHCP_S = 9  # the lease only provides defaults


class Installation:
    def __init__(self, console: Console, kernel_options: Sequence[str]) -> None:
        self._console, self._kernel_options = console, kernel_options
        self._source, self._seed = sources.configured(Path(MEDIUM)), os.urandom(32)
        self.has_written = self.reboot_on_error = False

    def run(self, interactive: bool) -> str:
        """Returns the systemctl command that ends the installer."""
        self._console.show("Detecting the hardware...")
        machine = self._machine()
        unattended = None if interactive else self._unattended(machine)
        plan = unattended or self._interactive(machine)
        self._check_medium()
        if self._disks() != machine.disks:
            raise InvalidInput("The disks have changed since the installer listed them. Start again.")
        self.has_written = True
        executor.execute(plan.steps, Path(TARGET), self._console.show)
        self._console.heading("The installation is complete")
        self._console.show(f"After the next boot, open {plan.host.url} and sign in as root.")
        if unattended:
            time.sleep(READING_S)
        else:
            self._console.read("Press Enter to reboot, then remove the installation medium: ")
        return "poweroff" if plan.answer.power_off else "reboot"

    def _machine(self) -> Machine:
        programs.attempt("udevadm", "settle")
        time.sleep(LATE_DEVICES_S)
        nics = nic_inventory.read_all(Path("/sys/class/net"))
        memory_mib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 20
        uefi = Path("/sys/firmware/efi").exists()
        return Machine(self._disks(), nics, memory_mib, uefi, time.time(), (*self._kernel_options,))

    def _disks(self) -> tuple[Disk, ...]:
        programs.attempt("udevadm", "settle")
        return disk_inventory.read_all(Path("/sys/block"), self._source.label)

    def _unattended(self, machine: Machine) -> planner.Plan | None:
        if served := self._source.mode == "http":
            machine = self._with_leases(machine)
        if (data := self._fetch(machine.nics) if served else self._local_answer()) is None:
            return None
        answers = answer.parse(data)
        self.reboot_on_error = answers.reboot_on_error
        if not served and not (answers.network.static and answers.fqdn):
            machine = self._with_leases(machine)
        hook = path.read_bytes() if (path := Path(MEDIUM, sources.HOOK)).exists() else b""
        plan = planner.plan(answers, machine, self._seed, hook=hook)
        self._console.heading("Unattended installation")
        self._console.show(planner.summary(plan))
        return plan

    def _local_answer(self) -> bytes | None:
        if self._source.mode == "iso":
            return sources.read_file(Path(MEDIUM, sources.ANSWER))
        data = sources.from_partition(self._source.label, sources.file_systems())
        if data is None and self._source.mode:
            raise InvalidInput(f"No file system is labelled {self._source.label}. Connect the drive with answer.toml.")
        return data

    def _fetch(self, nics: Sequence[Nic]) -> bytes:
        nic, lease, source = sources.server(self._source, nics)
        nic_inventory.connect(nic, lease.addressing, Path("/etc/resolv.conf"))
        system = sources.system_information(nics, Path("/sys/class/dmi/id"))
        fetch = partial(download.fetch, source.url, source.fingerprint, system, token=source.token)
        for _ in range(FETCH_ATTEMPTS - 1):
            try:
                return fetch()
            except Unavailable as error:
                self._console.show(f"{error.message} Retrying in {RETRY_S} s.")
                time.sleep(RETRY_S)
        return fetch()

    def _with_leases(self, machine: Machine, timeout_s: int = nic_inventory.DHCP_S) -> Machine:
        self._console.show("Requesting an address with DHCP...")
        return replace(machine, nics=nic_inventory.with_leases(machine.nics, timeout_s))

    def _interactive(self, machine: Machine) -> planner.Plan:
        machine = self._with_leases(machine, DIALOG_DHCP_S)
        terminal = self._console.claim("\nNo disk is changed until you confirm the summary. Press Enter to begin.")

        def set_keyboard(name: str) -> None:
            if terminal == "/dev/tty1":
                executor.write(system_steps.keyboard(name), Path("/"))
                programs.run("setupcon", "--keyboard-only", "--force")

        return Dialog(self._console, machine, self._seed, set_keyboard).run()

    def _check_medium(self) -> None:
        self._console.show("Checking the installation medium...")
        started_s = time.monotonic()
        if programs.attempt("env", "-C", MEDIUM, "md5sum", "--check", "system.md5", timeout_s=programs.COPY_S).status:
            raise InvalidInput("The installation medium is damaged. Write the image to it again.")
        self._console.show(f"      done in {time.monotonic() - started_s:.1f} s")


def _attempt(console: Console, options: Sequence[str], interactive: bool) -> str:
    """Returns what to do next: reboot, poweroff or dialog."""
    installation = Installation(console, options)
    try:
        return installation.run(interactive)
    except Cancelled:
        reason = "The dialog was cancelled."
    except InvalidInput as error:
        # The console has no scrollback, so a list of disks or NICs goes above the reason.
        reason, _, listing = error.message.partition("\n\n")
        console.show(f"\n{listing}")
        if isinstance(error, AlreadyInstalled):
            installation.reboot_on_error = False
    except QuireError as error:
        reason = error.message
    except Exception as error:  # a traceback would reach only one of the consoles
        reason = f"{type(error).__name__}: {error}"
    console.heading("The installation has stopped")
    state = "The installation is incomplete. Reboot to retry." if installation.has_written else "No disk was changed."
    console.show(f"{reason}\n\n{state}")
    if installation.reboot_on_error and not installation.has_written:
        time.sleep(READING_S)
        return "reboot"
    return _menu(console, ("reboot", "poweroff") if installation.has_written else ("dialog", "reboot", "poweroff"))


def _menu(console: Console, choices: Sequence[str]) -> str:
    console.claim("Press Enter for options.")
    while (choice := console.read(f"Type {', '.join(choices)} or shell: ").strip()) not in choices:
        if choice == "shell":
            console.show('Type "exit" to return to the installer.')
            console.run_shell()
    return choice


def main() -> None:
    options = Path("/proc/cmdline").read_text().split()
    if "boot=installer" not in options:
        sys.exit("The installer runs only from its image.")
    serial = [each for each in Path("/sys/class/tty/console/active").read_text().split() if each != "tty0"]
    console = Console(f"/dev/{each}" for each in dict.fromkeys(["tty1", *serial]))
    # A login prompt on a serial port that does not exist would fail at every boot.
    present = tuple(path.replace("/dev/", "console=") for path in console.terminals.values())
    kept = options[options.index("---") + 1 :] if "---" in options else []
    kept = [each for each in kept if not each.startswith("console=ttyS") or each.startswith(present)]
    console.heading(f"Quire {VERSION} installer")
    action = _attempt(console, kept, interactive=False)
    while action == "dialog":
        action = _attempt(console, kept, interactive=True)
    programs.attempt("dmesg", "--console-off")  # systemd would report that it cannot unmount the image it runs from
    programs.run("systemctl", "--force", action)


if __name__ == "__main__":
    main()
