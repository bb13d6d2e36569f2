"""The questions of an interactive installation. They lead to the same planner as an answer file."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

from cluster.errors import InvalidInput
from cluster.first_boot.root_login import KEYBOARDS
from cluster.secret import Secret
from installer import disk_choice, network_choice, planner, values
from installer.console import Console, wrapped
from installer.model import Addressing, Answer, DiskSetup, Machine, Network, Nic
from installer.table import Check

NONE, LIST = "none", "list"
_QUESTION_ROWS = 4  # below the last page of a list


class Cancelled(Exception):
    """The user left the dialog."""


class Dialog:
    def __init__(self, console: Console, machine: Machine, seed: bytes, set_keyboard: Callable[[str], None]) -> None:
        self._console, self._machine, self._seed, self._set_keyboard = console, machine, seed, set_keyboard
        self._earlier: dict[str, str] = {}

    def run(self) -> planner.Plan:
        """Returns the confirmed plan. Raises Cancelled, and InvalidInput if the hardware is insufficient."""
        if not self._machine.nics:
            raise InvalidInput("No wired network interface was found.")
        self._console.show('Press Enter to accept a [default]. Type "cancel" to leave the dialog.')
        while True:
            plan = planner.plan(self._answer(), self._machine, self._seed)
            self._console.heading("Step 5 of 5: Summary")
            self._console.show(planner.summary(plan))
            question = 'Type "erase" to install, or "back" to change the settings'
            if self._ask(question, values.choice("erase", "back")) == "erase":
                return plan
            del self._earlier[question]

    def _answer(self) -> Answer:
        self._console.heading("Step 1 of 5: Keyboard and time zone")
        self._console.show(f"  Layouts: {' '.join(sorted(KEYBOARDS))}\n")
        self._set_keyboard(keyboard := self._ask("Keyboard layout", values.keyboard, "en-us"))
        timezone = self._ask("Time zone, such as Europe/Vienna", values.timezone, "UTC")
        disks, network = self._disks(), self._network()
        self._console.heading("Step 4 of 5: Host name and password")
        fqdn = self._ask("Host name, such as alpha.example.com", values.fqdn)
        return Answer(fqdn, self._password(), network, disks, keyboard=keyboard, timezone=timezone)

    def _disks(self) -> DiskSetup:
        self._console.heading("Step 2 of 5: Disk")
        reasons = {disk.name: disk_choice.why_unusable(disk, self._machine) for disk in self._machine.disks}
        usable = [disk for disk in self._machine.disks if not reasons[disk.name]]
        # The usable disks come last, so that they are on the screen with the question.
        entries = [
            f"{disk_choice.listing([disk])}\n      Not available: {reasons[disk.name]}"
            for disk in self._machine.disks
            if reasons[disk.name]
        ] + [disk_choice.listing([disk]) for disk in usable]
        self._show_list(entries)
        if not usable:
            raise InvalidInput("No disk is available for the installation.")
        default = usable[0].name if len(usable) == 1 and not usable[0].regions else ""
        question = "Disk, or two disks for a mirror"
        names = self._ask(question, lambda text: " ".join(self._setup(text).names), default, entries)
        filesystem = self._ask("File system, ext4 or xfs", values.choice("ext4", "xfs"), "ext4")
        return replace(self._setup(names), filesystem=filesystem)

    def _setup(self, text: str) -> DiskSetup:
        names = tuple(each.removeprefix("/dev/") for each in text.replace(",", " ").split())
        if len(names) not in (1, 2):
            raise ValueError("Enter one or two disk names from the list.")
        # The user confirms the erasure at the summary.
        uuids = tuple(filter(None, map(disk_choice.installation_uuid, self._machine.disks)))
        setup = DiskSetup("ext4", names, mirror=len(names) == 2, overwrite=True, overwrite_uuids=uuids)
        try:
            disk_choice.choose(setup, self._machine)
        except InvalidInput as error:
            raise ValueError("".join(error.fields.values()).partition("\n")[0]) from None
        return setup

    def _network(self) -> Network:
        self._console.heading("Step 3 of 5: Network")
        nics = {nic.name.lower(): nic for nic in self._machine.nics}
        self._show_list(entries := [f"  {network_choice.describe(nic)}" for nic in nics.values()])
        nic = nics[self._ask("Interface", values.choice(*nics), max(nics.values(), key=_likelihood).name, entries)]
        offered = nic.lease.addressing if nic.lease else Addressing("")
        cidr = self._ask("Address, such as 192.0.2.11/24", values.cidr, offered.cidr)
        gateway = self._optional("Gateway", values.gateway_of(cidr), offered.gateway)
        dns = self._optional("DNS server", values.address, next(iter(offered.dns), ""))
        return Network(Addressing(cidr, gateway, (dns,) if dns else ()), {"ID_NET_NAME": (nic.udev["ID_NET_NAME"],)})

    def _password(self) -> Secret:
        while True:
            if (password := self._console.read("Root password: ", echo=False)) == "cancel":
                raise Cancelled
            try:
                if values.password(password) == self._console.read("Repeat the password: ", echo=False):
                    return Secret(password)
                self._console.show("  The passwords do not match.")
            except ValueError as error:
                self._console.show(f"  {error}")

    def _optional(self, question: str, check: Check, default: str) -> str:
        value = self._ask(f'{question}, or "{NONE}"', lambda text: text if text == NONE else check(text), default)
        return "" if value == NONE else value

    def _ask(self, question: str, check: Check, default: str = "", entries: Sequence[str] = ()) -> str:
        default = self._earlier.get(question, default)
        while True:
            text = self._read(f"{question} [{default}]: " if default else f"{question}: ")
            if text == LIST and entries:
                self._show_list(entries)
                continue
            try:
                self._earlier[question] = check(text or default)
                return self._earlier[question]
            except ValueError as error:
                self._console.show(f"  {error}")

    def _show_list(self, entries: Sequence[str]) -> None:
        """Page by page, because the console has no scrollback."""
        pages = list(_pages(entries, self._console.rows - _QUESTION_ROWS))
        for number, page in enumerate(pages):
            if number:
                self._read("Press Enter for more: ")
            self._console.show("\n".join(page))
        self._console.show(f'\nType "{LIST}" to see the list again.' if len(pages) > 1 else "")

    def _read(self, prompt: str) -> str:
        if (text := self._console.read(prompt).strip()) == "cancel":
            raise Cancelled
        return text


def _pages(entries: Sequence[str], rows: int) -> Iterator[list[str]]:
    page, used = list[str](), 0
    for entry in entries:
        height = len(list(wrapped(entry)))
        if page and used + height > rows:
            yield page
            page, used = [], 0
        page.append(entry)
        used += height
    yield page


def _likelihood(nic: Nic) -> tuple[bool, bool, bool]:
    return not nic.is_usb, bool(nic.lease and nic.lease.addressing.gateway), nic.carrier
