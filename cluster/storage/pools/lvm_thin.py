"""Volumes in an LVM thin pool. A snapshot is a read-only thin volume, named `snap_VOLUME_SNAPSHOT`."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping, Sequence

from cluster.errors import Conflict, Unavailable
from cluster.formats.pool_names import pool_name
from cluster.guests.source import Source
from cluster.message import Message
from cluster.storage.definition import Storage
from cluster.storage.pools.pool import BASE, Entry, rounded_up
from cluster.storage.tools import run
from cluster.storage.usage import Usage

SECTOR = 512
_FIELDS = "lv_name,lv_size,lv_attr,lv_time,pool_lv,data_percent,metadata_percent,transaction_id"
# Letters of lv_attr, by position: lvs(8)
_TYPE, _PERMISSION, _STATE, _ZEROING, _HEALTH, _SKIP = 0, 1, 4, 7, 8, 9
_HEALTH_NAMES = {"F": "failed", "D": "out of data space", "M": "metadata read-only", "p": "partial"}
# Debian 13's LVM would put its errors into the JSON report.
_REPORT = 'report/time_format="%s" log/report_command_log=0'
_RESTORED = "rollback_{}"

Row = Mapping[str, str]


class ThinPool:
    """An instance serves one operation. `lvs` scans the disks, so its report is reused until something is changed."""

    def __init__(self, storage: Storage) -> None:
        self._group, self._pool = (storage.properties.get(key, "") for key in ("vgname", "thinpool"))
        self._report: list[Row] | None = None

    def usage(self) -> Usage:
        row = self._own_row()
        if not row["data_percent"]:
            self._change("lvchange", "--activate", "y", self._full(self._pool))
            row = self._own_row()
        total = int(row["lv_size"])
        used = int(total * float(row["data_percent"] or 0) / 100)
        metadata = round(float(row["metadata_percent"] or 0) / 100, 4)
        return Usage(total, used, total - used, metadata, _HEALTH_NAMES.get(row["lv_attr"][_HEALTH], ""))

    def entries(self) -> Sequence[Entry]:
        return [_entry(row) for row in self._volumes().values()]

    def entry(self, name: str) -> Entry | None:
        rows = self._volumes()
        if name not in rows and _RESTORED.format(name) in rows:  # a rollback was interrupted before its last step
            self._finish_rollback(name)
            rows = self._volumes()
        return _entry(rows[name]) if name in rows else None

    def path(self, name: str) -> str:
        return f"/dev/{self._full(name)}"

    def attach(self, name: str, device: bool) -> Source:
        if self._volumes()[name]["lv_attr"][_STATE] != "a" or not os.path.exists(self.path(name)):
            self._change("lvchange", "--activate", "y", "--ignoreactivationskip", self._full(name))
        return Source(self.path(name), is_block=True)

    def detach(self, name: str) -> None:
        """No other node can use the pool, so a volume stays active."""

    def create(self, name: str, size: int) -> None:
        if self._own_row()["lv_attr"][_ZEROING] != "z":
            raise Conflict(
                Message(
                    "The thin pool {pool} does not zero new blocks, so a guest could read deleted data. "
                    "Run 'lvchange -Zy {pool}'.",
                    pool=self._full(self._pool),
                )
            )
        wanted = ("--virtualsize", f"{rounded_up(size, SECTOR)}b", "--name", name)
        self._change("lvcreate", "--yes", *wanted, "--thinpool", self._full(self._pool))

    def delete(self, name: str) -> None:
        """The volume goes last: a new one of this name must not find snapshots."""
        self._check_closed(name)
        rows = self._volumes()
        others = [*(f"snap_{name}_{each}" for each in self.snapshots(name)), _RESTORED.format(name)]
        if left := [self._full(each) for each in others if each in rows]:
            self._change("lvremove", "--force", *left)
        self._change("lvremove", "--force", self._full(name))

    def resize(self, name: str, size: int) -> None:
        self._change("lvextend", "--size", f"{rounded_up(size, SECTOR)}b", self._full(name))

    def rename(self, name: str, new: str) -> None:
        if self.snapshots(name):
            raise Conflict(f"{self._full(name)} cannot be renamed, because it has snapshots.")
        self._change("lvrename", self._group, name, new)

    def rename_with_snapshots(self, name: str, new: str) -> None:
        """Repeating an interrupted call completes it, and a call with the names exchanged undoes it."""
        pairs = {name: new, _RESTORED.format(name): _RESTORED.format(new)}
        pairs |= {f"snap_{name}_{each}": f"snap_{new}_{each}" for each in self.snapshots(name)}
        for old in [each for each in pairs if each in self._volumes()]:
            self._change("lvrename", self._group, old, pairs[old])

    def protect(self, name: str) -> None:
        attributes = self._volumes()[name]["lv_attr"]
        if attributes[_PERMISSION] == "w":
            self._change("lvchange", "--permission", "r", self._full(name))
        if attributes[_SKIP] != "k":
            self._change("lvchange", "--setactivationskip", "y", self._full(name))

    def unprotect(self, name: str) -> None:
        if self._volumes()[name]["lv_attr"][_PERMISSION] != "w":
            self._change("lvchange", "--permission", "rw", self._full(name))

    def clone(self, name: str, snapshot: str, new: str) -> None:
        origin = name if snapshot == BASE else f"snap_{name}_{snapshot}"
        writable = ("--permission", "rw", "--setactivationskip", "n")
        self._change("lvcreate", "--snapshot", *writable, "--name", new, self._full(origin))

    def clones(self, name: str) -> Sequence[str]:
        """A thin snapshot outlives its origin."""
        return ()

    def snapshots(self, name: str) -> Sequence[str]:
        rows, start = self._volumes(), f"snap_{name}_"
        # The snapshot `b` of `vm-1-x_a` looks like the snapshot `a_b` of `vm-1-x`.
        longer = tuple(f"snap_{each}_" for each in rows if each.startswith(f"{name}_") and pool_name(each))
        own = (row for each, row in rows.items() if each.startswith(start) and not each.startswith(longer))
        ordered = sorted(own, key=lambda row: int(row["transaction_id"] or 0))
        return [row["lv_name"].removeprefix(start) for row in ordered]

    def create_snapshot(self, name: str, snapshot: str) -> None:
        self._change(
            "lvcreate", "--snapshot", "--permission", "r", "--name", f"snap_{name}_{snapshot}", self._full(name)
        )

    def delete_snapshot(self, name: str, snapshot: str) -> None:
        self._change("lvremove", "--force", self._full(f"snap_{name}_{snapshot}"))

    def roll_back(self, name: str, snapshot: str) -> None:
        """The replacement exists before the volume is removed, so that a crash loses neither."""
        self._check_closed(name)
        restored = _RESTORED.format(name)
        if restored in self._volumes():
            self._change("lvremove", "--force", self._full(restored))
        self.clone(name, snapshot, restored)
        self._change("lvremove", "--force", self._full(name))
        self._finish_rollback(name)

    def _finish_rollback(self, name: str) -> None:
        try:
            self._change("lvrename", self._group, _RESTORED.format(name), name)
        except Unavailable:
            if name not in self._volumes():  # otherwise another worker has renamed it
                raise

    def _check_closed(self, name: str) -> None:
        row = self._volumes()[name]
        if row["lv_attr"][_STATE] == "a":  # LVM waits for udev, which opens a device after every write
            self._change("lvchange", "--activate", "n", self._full(name))

    def _own_row(self) -> Row:
        row = next((each for each in self._rows() if each["lv_name"] == self._pool), None)
        if row is None or row["lv_attr"][_TYPE] != "t":
            raise Unavailable(
                Message("The volume group {group} has no thin pool {pool}.", group=self._group, pool=self._pool)
            )
        return row

    def _volumes(self) -> dict[str, Row]:
        return {row["lv_name"]: row for row in self._rows() if row["pool_lv"] == self._pool}

    def _rows(self) -> list[Row]:
        if self._report is None:
            form = ("--reportformat", "json", "--units", "b", "--nosuffix", "--config", _REPORT)
            self._report = json.loads(run("lvs", *form, "--options", _FIELDS, "--", self._group))["report"][0]["lv"]
        return self._report

    def _change(self, *command: str) -> None:
        self._report = None
        run(*command)

    def _full(self, name: str) -> str:
        return f"{self._group}/{name}"


def _entry(row: Row) -> Entry:
    size = int(row["lv_size"])
    used = int(size * float(row["data_percent"]) / 100) if row["data_percent"] else None
    return Entry(row["lv_name"], size, used, int(row["lv_time"] or 0))
