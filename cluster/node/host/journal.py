"""This host's journal, in lines: journald's where it runs, else the text log that the host's syslog keeps.

journald keeps its entries in a form of its own, which its own program reads best: that is run with fixed arguments,
and bounded in time and size. A cursor names an entry, so that a reader can go on from there: journald's own, or the
place in the text log. Nothing of ours is logged here.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

import msgspec

from cluster.control.host_requests import HostJournal
from cluster.errors import InvalidInput, Unavailable
from cluster.node.host.services import KNOWN

JOURNAL_FOLDERS = (Path("/run/log/journal"), Path("/var/log/journal"))
PROGRAM = ("journalctl",)
SYSLOG = Path("/var/log/syslog")
ENTRIES_MAX = 5000
TEXT_BYTES_MAX = 2 << 20
DEADLINE_S = 10.0
FIELDS = "MESSAGE,SYSLOG_IDENTIFIER,_COMM,_PID,_HOSTNAME"
_PLACE = re.compile(r"file=([0-9]{1,20});end=([0-9]{1,20})")


@dataclass(frozen=True, slots=True)
class Entry:
    cursor: str
    text: str


def read(asked: HostJournal) -> dict[str, object]:
    """`{lines, total, first, last}`, the last two cursors. Raises InvalidInput, Unavailable."""
    unit = _unit(asked.service)
    if asked.since is not None and asked.until is not None and asked.since > asked.until:
        raise InvalidInput("The time asked for ends before it begins.", fields={"until": "is before since"})
    if shutil.which(PROGRAM[0]) is not None and any(folder.exists() for folder in JOURNAL_FOLDERS):
        entries = _ask(asked, unit)
    elif SYSLOG.exists():
        entries = [one for one in _tail(SYSLOG, asked) if unit is None or f" {unit}[" in one.text]
    else:
        raise Unavailable("This host keeps no journal: neither journald nor a syslog writes one here.")
    total = len(entries)
    if asked.last is not None:
        entries = entries[-asked.last :] if asked.last else []
    else:
        entries = entries[asked.start :][: asked.limit or ENTRIES_MAX]
    ends = (entries[0].cursor, entries[-1].cursor) if entries else (asked.after or asked.before,) * 2
    return {"lines": [one.text for one in entries], "total": total, "first": ends[0], "last": ends[1]}


def _unit(service: str | None) -> str | None:
    if service is None:
        return None
    found = next((unit for name, unit, _program in KNOWN if service in (name, unit)), None)
    if found is None:
        raise InvalidInput("There is no such service here.", fields={"service": "is not a service of this list"})
    return found


# --- journald ---------------------------------------------------------------------------------------------------------


def _ask(asked: HostJournal, unit: str | None) -> list[Entry]:
    words = [*PROGRAM, "--no-pager", "--quiet", "--output=json", f"--output-fields={FIELDS}", f"--lines={ENTRIES_MAX}"]
    words += [f"--since={_when(asked.since)}"] if asked.since is not None else []
    words += [f"--until={_when(asked.until)}"] if asked.until is not None else []
    words += [f"--unit={unit}"] if unit is not None else []
    words += [f"--after-cursor={asked.after}"] if asked.after else []
    backwards = bool(asked.before) and not asked.after
    words += [f"--after-cursor={asked.before}", "--reverse"] if backwards else []
    try:
        ran = subprocess.run(words, capture_output=True, timeout=DEADLINE_S, stdin=subprocess.DEVNULL, check=False)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Unavailable(f"The journal cannot be read: {type(error).__name__}.") from None
    if ran.returncode:
        said = ran.stderr.decode(errors="replace")[:200].strip()
        if "cursor" in said:
            raise InvalidInput("The journal has no such place.", fields={"startcursor": "is no cursor of this journal"})
        raise Unavailable(f"The journal cannot be read: {said}")
    entries = [entry for line in ran.stdout.splitlines() for entry in _entry(msgspec.json.decode(line))]
    return entries[::-1] if backwards else entries


def _entry(told: dict[str, Any]) -> Iterator[Entry]:
    """A line for each of its message's."""
    time = datetime.fromtimestamp(int(told["__REALTIME_TIMESTAMP"]) / 1e6).astimezone()
    who = _text(told.get("SYSLOG_IDENTIFIER") or told.get("_COMM") or "unknown")
    pid = f"[{told['_PID']}]" if "_PID" in told else ""
    head = f"{time:%Y-%m-%dT%H:%M:%S%z} {_text(told.get('_HOSTNAME'))} {who}{pid}: "
    for line in _text(told.get("MESSAGE")).splitlines() or [""]:
        yield Entry(told["__CURSOR"], head + "".join(char if char.isprintable() else " " for char in line))


def _text(value: Any) -> str:
    """journald gives what is no text as a list of bytes, what is too long as null, and a field it has twice as both."""
    if isinstance(value, list):
        return bytes(value).decode(errors="replace") if all(isinstance(one, int) for one in value) else _text(value[0])
    return value if isinstance(value, str) else ""


def _when(time_s: int) -> str:
    return datetime.fromtimestamp(time_s).strftime("%Y-%m-%d %H:%M:%S")


# --- a text log -------------------------------------------------------------------------------------------------------


def _tail(path: Path, asked: HostJournal) -> list[Entry]:
    try:
        with path.open("rb") as file:
            number, size = os.fstat(file.fileno()).st_ino, file.seek(0, os.SEEK_END)
            end = max(0, size - TEXT_BYTES_MAX)
            file.seek(end)
            text = file.read(TEXT_BYTES_MAX)
    except OSError as error:
        raise Unavailable(f"{path} cannot be read: {error.strerror}.") from None
    after, before = (_place(cursor, number) for cursor in (asked.after, asked.before))
    found = []
    for line in text.splitlines(keepends=True):
        end += len(line)
        if (after is None or end > after) and (before is None or end < before):
            found.append(Entry(f"file={number};end={end}", line.decode(errors="replace").rstrip("\r\n")))
    return found[-ENTRIES_MAX:]


def _place(cursor: str, number: int) -> int | None:
    """None where the cursor is of another file: the log was begun anew since."""
    named = _PLACE.fullmatch(cursor)
    return int(named[2]) if named is not None and int(named[1]) == number else None
