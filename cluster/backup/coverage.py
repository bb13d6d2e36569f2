"""Which guests and volumes a job selects, each guest's backup status, and the order of restore tests."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Literal

from cluster.backup.job_file import Job, JobFile
from cluster.backup.record import FAILED, Record
from cluster.formats.sections import is_true
from cluster.guests.keys import is_drive, is_mount
from cluster.guests.machine import disk_size
from cluster.guests.properties import parse_properties

DAY_S = 86_400
PROOF_HOLDS_S = 14 * DAY_S
PROVE_AGAIN_S = 6 * DAY_S  # an unchanged backup is tested again, because stored data can decay
GUESSED_BYTES_S = 100 << 20

Standing = Literal["proven", "saved", "excused", "unproven", "no-backup", "no-job", "failed", "drill-failed"]
SOUND: tuple[Standing, ...] = ("proven", "saved", "excused")


@dataclass(frozen=True, slots=True)
class Guest:
    """`kind` is qemu or lxc, `values` are its settings."""

    guest_id: int
    kind: str
    node: str
    pool: str
    values: Mapping[str, str]
    record: Record

    @property
    def name(self) -> str:
        return self.values.get("name") or self.values.get("hostname", "")

    @property
    def is_template(self) -> bool:
        return self.values.get("template") == "1"


def selected(job: Job, guests: Iterable[Guest], excuses: Mapping[int, str]) -> list[Guest]:
    """An exclusion does not apply to a job that names the guest."""
    named, left_out = job.ids("vmid"), job.ids("exclude") | excuses.keys()
    pool, tags = job.values.get("pool"), {tag.lower() for tag in job.listed("tag")}
    everything = job.is_on("all") or ("exclude" in job.values and not pool and not tags)

    def is_meant(guest: Guest) -> bool:
        has_tag = tags and tags.intersection(re.split(r"[,;\s]+", guest.values.get("tags", "").lower()))
        return guest.guest_id not in left_out and bool(everything or guest.pool == pool or has_tag)

    return [guest for guest in guests if job.is_for(guest.node) and (guest.guest_id in named or is_meant(guest))]


def jobs_by_guest(file: JobFile, guests: list[Guest]) -> dict[int, list[Job]]:
    """Includes disabled jobs."""
    found: dict[int, list[Job]] = {guest.guest_id: [] for guest in guests}
    for job in file.jobs.values():
        for guest in selected(job, guests, file.excuses):
            found[guest.guest_id].append(job)
    return found


def standing(guest: Guest, jobs: Iterable[Job], file: JobFile, now_s: float) -> Standing:
    """`saved` is the best status of a template, which never starts, and of any guest if restore tests are off."""
    record, is_in_a_job = guest.record, any(job.enabled and job.event for job in jobs)
    if guest.guest_id in file.excuses and not is_in_a_job:
        return "excused"
    if record.failure is not None:
        return "failed"
    if record.drill is not None and record.drill.outcome == FAILED:
        return "drill-failed"
    if not is_in_a_job:
        return "no-job"
    if record.good is None:
        return "no-backup"
    if record.proof is not None and now_s - record.proof.time < PROOF_HOLDS_S:
        return "proven"
    return "saved" if guest.is_template or not file.drill.enabled else "unproven"


def to_drill(guests: Iterable[Guest], excuses: Mapping[int, str], now_s: float) -> list[Guest]:
    """The longest untested guests come first, so that short windows still reach every guest eventually."""

    def needs_it(guest: Guest) -> bool:
        good, last = guest.record.good, guest.record.drill
        if good is None or guest.is_template or guest.guest_id in excuses:
            return False
        return last is None or last.outcome == FAILED or last.volid != good.volid or now_s - last.time >= PROVE_AGAIN_S

    return sorted(filter(needs_it, guests), key=lambda guest: guest.record.drill.time if guest.record.drill else 0)


def volumes(guest: Guest) -> list[dict[str, str | int]]:
    """Whether each volume is backed up, and why. API clients match the reasons."""
    rows: list[dict[str, str | int]] = []
    for key, value in sorted(guest.values.items()):
        if (is_drive(key) or is_mount(key)) and "media=cdrom" not in value:
            said = parse_properties(value, "file")
            name = said.get("file") or said.get("volume", "")
            included, reason = _verdict(key, name, said.get("backup"))
            rows.append({"id": f"{guest.guest_id}:{key}", "name": name, "included": int(included), "reason": reason})
    return rows


def backup_lasts_s(guest: Guest) -> float:
    """The duration of the last backup. The first one is estimated from the disk sizes."""
    if guest.record.good is not None:
        return guest.record.good.seconds
    keys = (str(row["id"]).partition(":")[2] for row in volumes(guest) if row["included"])
    return sum(disk_size(guest.values[key]) for key in keys) / GUESSED_BYTES_S


def _verdict(key: str, name: str, wish: str | None) -> tuple[bool, str]:
    if key == "rootfs":
        return True, "rootfs"
    if not is_mount(key):
        return (True, "backup=yes") if wish is None or is_true(wish) else (False, "backup=no")
    if name.startswith("/"):
        return False, "not a volume"
    return (True, "enabled") if wish is not None and is_true(wish) else (False, "disabled")
