"""Installs the rules and LVM's filter, applies them to the present devices, and stops what the host has assembled.

Blocking. Every pass starts from the state of udev and the kernel, so it also completes one that was interrupted.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable, Iterator, Mapping, Set
from dataclasses import dataclass
from pathlib import Path

import msgspec

from cluster import codec
from cluster.errors import QuireError
from cluster.formats import lvm_filter
from cluster.host_disks.isolation import identity, plan, rules
from cluster.host_disks.isolation.blocks import Block, above
from cluster.host_disks.isolation.devices import Devices, text_of
from cluster.host_disks.isolation.host_use import PHYSICAL_VOLUME, Facts, Group, Pools
from cluster.host_disks.isolation.plan import Attachment, Plan, Record
from cluster.message import Message
from cluster.storage import durable, tools

COMMAND_S = 60.0
TRIGGER_AT_ONCE = 50
LIST_GROUPS = ("pvs", "--readonly", "--reportformat=json", "--options=pv_name,vg_uuid,vg_name,lv_tags")


@dataclass(frozen=True, slots=True)
class Wanted:
    """What the configs say. `remote` are the attachments of VMs that run on another node.

    Without `is_current`, the store may be outdated or blank, so a missing attachment releases no disk."""

    attached: frozenset[Attachment] = frozenset()
    remote: frozenset[Attachment] = frozenset()
    container_paths: frozenset[str] = frozenset()
    pools: Pools = Pools()
    is_current: bool = True


@dataclass(frozen=True, slots=True)
class Result:
    """`problems` are by subject. `for_initramfs` are the files that it must have; none before the first guest disk."""

    problems: dict[str, str]
    stopped: list[str]
    for_initramfs: list[Path]


def _run(*command: str) -> str:
    return tools.run(*command, timeout_s=COMMAND_S)


class Isolation:
    def __init__(self, name: str, root: Path, record: Path, pid_dir: Path, run: Callable[..., str] = _run) -> None:
        self._name, self._root, self._record, self._pid_dir, self._run = name, root, record, pid_dir, run
        self._devices = Devices(root)

    def apply(self, wanted: Wanted, starting: int = 0) -> Result:
        """`starting` is a VM that is about to open its disks. Raises OSError and QuireError."""
        known = self._read_record()
        blocks = self._devices.blocks()
        decided = self._decide(blocks, wanted, known, starting)
        _write(self._record, codec.pack_json(decided.record).decode())
        passed = [(each.path, one) for each in decided.record.disks for one in each.identities]
        files = rules.files(decided.record.host_volumes, passed)
        has_changed = [path for path, text in files.items() if _write(self._root / path, text)]
        self._write_lvm_filter()
        if has_changed:
            self._run("udevadm", "control", "--reload")

        problems: dict[str, str] = {
            subject: Message(
                "The host {name} uses the guest disk {disk}: {use} Stop using it there, or detach or rename it.",
                name=self._name,
                disk=subject,
                use=use,
            )
            for subject, use in decided.conflicts.items()
        }
        stopped = []
        if rules.DISABLED not in text_of(self._root / "proc/cmdline").split():
            for block in self._to_stop(blocks, decided):
                try:
                    self._stop(block)
                    stopped.append(f"/dev/{block.name}")
                except (QuireError, OSError) as error:
                    problems[block.name] = Message(
                        "The host {name} has assembled {device} from guest disks, and cannot stop it: {reason}",
                        name=self._name,
                        device=f"/dev/{block.name}",
                        reason=str(error),
                    )
            self._trigger(decided, renamed=bool(has_changed))
        is_needed = decided.hidden or decided.record != Record() or self._in_initramfs.exists()
        if is_needed:
            self._in_initramfs.touch()
        lasting = [self._root / each for each in files if each != rules.UNTIL_REBOOT]
        return Result(problems, stopped, lasting if is_needed else [])

    @property
    def _in_initramfs(self) -> Path:
        """Once the initramfs has the rules, it must also follow the removal of the last disk."""
        return self._record.with_suffix(".initramfs")

    def _read_record(self) -> Record:
        try:
            return codec.unpack_json(text_of(self._record), Record)
        except msgspec.DecodeError:  # also before the first pass
            return Record()

    def _decide(self, blocks: dict[str, Block], wanted: Wanted, known: Record, starting: int) -> Plan:
        devices, boot = self._devices, self._devices.boot()
        named = {each: devices.name_of(each[1]) for each in wanted.attached}
        kept = wanted.attached | {(each.guest_id, each.path) for each in known.disks if not wanted.is_current}
        disks = plan.passed_disks(blocks, boot, known, kept, self._opened(named, wanted.remote, starting))
        bases = plan.candidates(blocks, boot, disks)
        stack = above(blocks, bases)
        # Opening a guest's volume exclusively could make a container's mount or a deletion fail.
        volumes = {name for name in bases if rules.is_guest_volume(blocks[name].volume)}
        volumes -= {holder for each in stack for holder in each.holders}
        new = above(blocks, (name for name in bases - volumes if not blocks[name].is_hidden))
        groups, error = self._groups() if any(each.signature == PHYSICAL_VOLUME for each in new) else ({}, "")
        places = [*known.host_volumes.values(), *(place for each in blocks.values() for place in each.mount_points)]
        facts = Facts(
            blocks,
            boot,
            exclusive=devices.exclusive(blocks, (each for each in stack if each.name not in volumes)),
            boot_mounts=devices.boot_mounts(places),
            references=devices.references(),
            groups=groups,
            groups_error=error,
            pools=wanted.pools,
            imported_pools=devices.imported_pools(),
            has_osds=devices.has_osds(),
            of_containers={
                name
                for path in wanted.container_paths
                if (name := devices.name_of(path)) not in volumes or rules.is_content_link(path)
            },
            of_vms=set(named.values()),
        )
        return plan.decide(facts, disks, known)

    def _opened(self, named: Mapping[Attachment, str], remote: Set[Attachment], starting: int) -> dict[Attachment, str]:
        """Those that a VM has open here, is about to open, or has open on another node by the disk's own identity."""
        open_by = {each: self._devices.opened_by(self._pid_dir / f"{each}.pid") for each, _ in named}
        return {
            (guest_id, path): name
            for (guest_id, path), name in named.items()
            if guest_id == starting
            or name in open_by[guest_id]
            or ((guest_id, path) in remote and identity.is_global(path))
        }

    def _groups(self) -> tuple[dict[str, Group], str]:
        """By physical volume, or else the reason why they are unknown. A host without LVM has none."""
        if not (self._root / "etc/lvm").is_dir():
            return {}, ""
        try:
            (report,) = json.loads(self._run(*LIST_GROUPS))["report"]
        except (QuireError, ValueError) as error:
            return {}, str(error)
        rows = [row for table in report.values() for row in table if row["vg_uuid"]]
        with_osd = {row["vg_uuid"] for row in rows if "ceph.osd_id=" in row["lv_tags"]}
        return {
            self._devices.name_of(row["pv_name"]): Group(row["vg_uuid"], row["vg_name"], row["vg_uuid"] in with_osd)
            for row in rows
        }, ""

    def _write_lvm_filter(self) -> None:
        directory = self._root / "etc/lvm"
        if not directory.is_dir():
            return
        local = directory / "lvmlocal.conf"
        text = local.read_text(errors="surrogateescape") if local.exists() else ""
        if (directory / "devices/system.devices").exists():  # LVM then ignores filters, and warns about them
            _write(local, lvm_filter.without_own_filter(text))
        else:
            _write(local, lvm_filter.with_own_filter(text, text_of(directory / "lvm.conf")))

    def _to_stop(self, blocks: dict[str, Block], decided: Plan) -> Iterator[Block]:
        """Topmost first. bcache is stopped through its members."""
        layers = {each.name for each in decided.layers if each.kind != "bcache"}
        for block in above(blocks, decided.hidden):
            if block.name in layers or self._devices.is_bcache_member(block):
                yield block

    def _stop(self, block: Block) -> None:
        directory = self._devices.sysfs / block.name
        if self._devices.is_bcache_member(block):
            is_cache = not (directory / "bcache/stop").exists()
            (directory / ("bcache/set/stop" if is_cache else "bcache/stop")).write_text("1")
        elif block.kind == "md":
            _prevent_writes(directory / "md")
            self._run("mdadm", "--stop", f"/dev/{block.name}")
        else:
            self._run("dmsetup", "remove", "--retry", text_of(directory / "dm/name"))

    def _trigger(self, decided: Plan, *, renamed: bool) -> None:
        """Only the devices whose state differs, because a host may have thousands."""
        names = []
        for block in self._devices.blocks().values():
            is_wanted, is_passed = block.name in decided.hidden, block.name in decided.passed
            # A partition that was in use could not be deleted. A passed disk may have got another link.
            is_outdated = renamed if is_passed else bool(block.disk)
            if block.is_hidden != is_wanted or (is_wanted and is_outdated):
                names.append(block.name)
        for start in range(0, len(names), TRIGGER_AT_ONCE):
            paths = [self._devices.sysfs / each for each in names[start : start + TRIGGER_AT_ONCE]]
            if present := [str(each) for each in paths if each.exists()]:
                self._run("udevadm", "trigger", "--action=change", "--settle", *present)


def _prevent_writes(array: Path) -> None:
    """Stopping an array writes its bitmap to each working member, over whatever the guest has stored there since.

    An array that was never writable does not record that its members have failed."""
    has_bitmap = text_of(array / "bitmap/location") not in ("", "none")
    if has_bitmap and text_of(array / "array_state") in ("read-auto", "readonly"):
        (array / "fail_last_dev").write_text("1")
        for state in array.glob("dev-*/state"):
            with contextlib.suppress(OSError):  # the kernel reports EBUSY once too few members are left
                state.write_text("faulty")


def _write(path: Path, text: str) -> bool:
    """Returns whether the file has changed."""
    data = text.encode(errors="surrogateescape")
    if (path.read_bytes() if path.exists() else b"") == data:
        return False
    path.parent.mkdir(parents=True, exist_ok=True)
    new = path.with_name(f".{path.name}.new")
    new.write_bytes(data)
    new.chmod(path.stat().st_mode if path.exists() else 0o644)
    durable.replace(new, path)
    return True
