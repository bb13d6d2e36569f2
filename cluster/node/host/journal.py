"""Reads this host's log from journald, or else from /var/log/syslog.

A cursor identifies an entry, so that a reader can continue from there: journald's own cursor, or an offset in the file.
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

import msgspec

from cluster.control.host_requests import HostJournal, JournalPage
from cluster.errors import InvalidInput, Unavailable
from cluster.node.host.services import KNOWN
from cluster.process import blocking

JOURNAL_FOLDERS = (Path("/run/log/journal"), Path("/var/log/journal"))
PROGRAM = ("journalctl",)
SYSLOG = Path("/var/log/syslog")
ENTRIES_MAX = 5000
TEXT_BYTES_MAX = 2 << 20
DEADLINE_S = 10.0
FIELDS = "MESSAGE,SYSLOG_IDENTIFIER,_COMM,_PID,_HOSTNAME"
_CURSOR = re.compile(r"file=([0-9]{1,20});end=([0-9]{1,20})")


@dataclass(frozen=True, slots=True)
class Entry:
    cursor: str
    text: str


def read(request: HostJournal) -> JournalPage:
    """Raises InvalidInput, Unavailable."""
    unit = _unit(request.service)
    if request.since is not None and request.until is not None and request.since > request.until:
        raise InvalidInput("The time range ends before it starts.", fields={"until": "is before since"})
    if shutil.which(PROGRAM[0]) is not None and any(folder.exists() for folder in JOURNAL_FOLDERS):
        entries = _query(request, unit)
    elif SYSLOG.exists():
        entries = [one for one in _tail(SYSLOG, request) if unit is None or f" {unit}[" in one.text]
    else:
        raise Unavailable("This host has no journal: neither journald nor a syslog daemon writes one.")
    total = len(entries)
    if request.last is not None:
        entries = entries[-request.last :] if request.last else []
    else:
        entries = entries[request.start :][: request.limit or ENTRIES_MAX]
    ends = (entries[0].cursor, entries[-1].cursor) if entries else (request.after or request.before,) * 2
    return {"lines": [one.text for one in entries], "total": total, "first": ends[0], "last": ends[1]}


def _unit(service: str | None) -> str | None:
    if service is None:
        return None
    found = next((unit for name, unit, _program in KNOWN if service in (name, unit)), None)
    if found is None:
        raise InvalidInput("Unknown service.", fields={"service": "is not a service of this list"})
    return found


def _query(request: HostJournal, unit: str | None) -> list[Entry]:
    command = [
        *PROGRAM,
        "--no-pager",
        "--quiet",
        "--output=json",
        f"--output-fields={FIELDS}",
        f"--lines={ENTRIES_MAX}",
    ]
    command += [f"--since={_when(request.since)}"] if request.since is not None else []
    command += [f"--until={_when(request.until)}"] if request.until is not None else []
    command += [f"--unit={unit}"] if unit is not None else []
    command += [f"--after-cursor={request.after}"] if request.after else []
    backwards = bool(request.before) and not request.after
    command += [f"--after-cursor={request.before}", "--reverse"] if backwards else []
    try:
        result = blocking.run(*command, timeout_s=DEADLINE_S)
    except Unavailable as error:
        raise Unavailable(f"The journal cannot be read: {error.message}") from None
    if result.status:
        reason = result.stderr[:200].strip()
        if "cursor" in reason:
            raise InvalidInput("Invalid cursor.", fields={"startcursor": "is not a cursor of this journal"})
        raise Unavailable(f"The journal cannot be read: {reason}")
    entries = [entry for line in result.output.splitlines() for entry in _entry(msgspec.json.decode(line))]
    return entries[::-1] if backwards else entries


def _entry(fields: dict[str, Any]) -> Iterator[Entry]:
    """One entry for each line of the message."""
    time = datetime.fromtimestamp(int(fields["__REALTIME_TIMESTAMP"]) / 1e6).astimezone()
    who = _text(fields.get("SYSLOG_IDENTIFIER") or fields.get("_COMM") or "unknown")
    pid = f"[{fields['_PID']}]" if "_PID" in fields else ""
    head = f"{time:%Y-%m-%dT%H:%M:%S%z} {_text(fields.get('_HOSTNAME'))} {who}{pid}: "
    for line in _text(fields.get("MESSAGE")).splitlines() or [""]:
        yield Entry(fields["__CURSOR"], head + "".join(char if char.isprintable() else " " for char in line))


def _text(value: Any) -> str:
    """journald returns binary data as a list of bytes, an oversized field as null, and a repeated field as a list."""
    if isinstance(value, list):
        return bytes(value).decode(errors="replace") if all(isinstance(one, int) for one in value) else _text(value[0])
    return value if isinstance(value, str) else ""


def _when(time_s: int) -> str:
    return datetime.fromtimestamp(time_s).strftime("%Y-%m-%d %H:%M:%S")


def _tail(path: Path, request: HostJournal) -> list[Entry]:
    try:
        with path.open("rb") as file:
            number, size = os.fstat(file.fileno()).st_ino, file.seek(0, os.SEEK_END)
            end = max(0, size - TEXT_BYTES_MAX)
            file.seek(end)
            text = file.read(TEXT_BYTES_MAX)
    except OSError as error:
        raise Unavailable(f"{path} cannot be read: {error.strerror}.") from None
    after, before = (_offset(cursor, number) for cursor in (request.after, request.before))
    found = []
    for line in text.splitlines(keepends=True):
        end += len(line)
        if (after is None or end > after) and (before is None or end < before):
            found.append(Entry(f"file={number};end={end}", line.decode(errors="replace").rstrip("\r\n")))
    return found[-ENTRIES_MAX:]


def _offset(cursor: str, number: int) -> int | None:
    """None if the log was rotated after the cursor was issued."""
    named = _CURSOR.fullmatch(cursor)
    return int(named[2]) if named is not None and int(named[1]) == number else None
