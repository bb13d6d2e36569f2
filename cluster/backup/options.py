"""vzdump's options, from a request, a job and `/etc/vzdump.conf`.

Values are text, as in the files. `exclude-path` has one line for each path.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from cluster.errors import InvalidInput
from cluster.formats.key_values import before_comment, lines_of, read_pair
from cluster.guests.properties import is_true, parse_properties

Given = Mapping[str, str]
ROOT_ONLY = ("tmpdir", "dumpdir", "script", "job-id")
TUNING, RETENTION = ("bwlimit", "performance", "ionice"), ("prune-backups", "maxfiles")
# A job runs without these if they are invalid: they decide neither what is saved, nor where, nor what is pruned.
DISPENSABLE = (
    *TUNING, "compress", "pigz", "zstd", "quiet", "notes-template", "mailto", "mailnotification", "notification-mode",
    "pbs-change-detection-mode",
)  # fmt: skip
SELECTING = ("vmid", "all", "exclude", "pool", "node")
USUALLY_LEFT_OUT = ("/tmp/?*", "/var/tmp/?*", "/var/run/?*.pid")
VARIABLES = ("cluster", "guestname", "node", "vmid")

_FLAG = ("(?i:0|1|on|off|yes|no|true|false)", "0 or 1")
_COUNT = ("[0-9]{1,9}", "a whole number")
_IDS = (r"[,; ]*([1-9][0-9]{2,8}([,; ]+|$))*", "a comma-separated list of guest IDs")
_PATH = (r"/[^\0\n]{0,4000}", "an absolute path")
_STORAGE = r"[A-Za-z][A-Za-z0-9_.-]*[A-Za-z0-9]"
_KEEP = r"\s*keep-(all=[01]|(last|hourly|daily|weekly|monthly|yearly)=[0-9]{1,9})\s*"
_FLEECING = rf"((enabled=)?{_FLAG[0]}|storage={_STORAGE})"
_PERFORMANCE = r"(max-workers|pbs-entries-max)=[0-9]{1,9}"
_PATTERN = r"[^\0\n]{1,4000}"
# Each with what it must look like, and the words for that.
PARAMETERS: dict[str, tuple[str, str]] = {
    "vmid": _IDS, "exclude": _IDS, "pool": (r"[\w./-]{1,200}", "a pool name"),
    "node": ("[A-Za-z0-9-]{1,63}", "a node name"), "storage": (_STORAGE, "a storage name"),
    **dict.fromkeys(("all", "remove", "protected", "stdexcludes", "stop", "quiet"), _FLAG),
    **dict.fromkeys(("zstd", "pigz", "bwlimit", "lockwait", "stopwait", "maxfiles"), _COUNT),
    **dict.fromkeys(("dumpdir", "tmpdir", "script"), _PATH),
    "stall-timeout": ("[1-9][0-9]{0,4}", "a number of seconds"),
    "mode": ("snapshot|suspend|stop", "snapshot, suspend or stop"),
    "compress": ("0|1|gzip|lzo|zstd", "0, 1, gzip, lzo or zstd"),
    "ionice": ("[0-8]", "a number from 0 to 8"),
    "prune-backups": (f"({_KEEP}(,{_KEEP})*)?", "like keep-last=3,keep-daily=7"),
    "notes-template": (r"[^\0\n\r]{0,1024}", "one line of at most 1024 characters"),
    "fleecing": (f"({_FLEECING}(,{_FLEECING})?)?", "like enabled=1,storage=local"),
    "performance": (f"({_PERFORMANCE}(,{_PERFORMANCE})?)?", "like max-workers=16"),
    "exclude-path": (rf"{_PATTERN}(\n{_PATTERN}){{0,255}}", "at most 256 paths or patterns"),
    "notification-mode": ("auto|legacy-sendmail|notification-system", "auto, legacy-sendmail or notification-system"),
    "mailto": (r"[^\0\n\r]{0,2048}", "addresses"), "mailnotification": ("always|failure", "always or failure"),
    "pbs-change-detection-mode": ("legacy|data|metadata", "legacy, data or metadata"),
    "job-id": (r"\S{1,50}", "a job ID"),
}  # fmt: skip
DEFAULTS = {
    "all": "0", "bwlimit": "0", "compress": "0", "ionice": "7", "lockwait": "180", "mailnotification": "always",
    "mode": "snapshot", "notification-mode": "auto", "pigz": "0", "prune-backups": "keep-all=1", "quiet": "0",
    "remove": "1", "stall-timeout": "300", "stdexcludes": "1", "stop": "0", "stopwait": "10", "zstd": "1",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class BackupOptions:
    """Of one run. `compress` is empty, gzip, lzo or zstd; `keep` is the text of `prune-backups`."""

    storage: str
    dumpdir: str
    mode: str
    compress: str
    threads: int
    limit_kib_s: int
    workers: int
    ionice: int
    lock_wait_s: int
    stop_wait_s: int
    stall_s: int
    keep: str
    remove: bool
    protected: bool
    notes_template: str
    buffer_storage: str
    tmpdir: str
    left_out: tuple[str, ...]
    script: str


def checked(given: Given) -> dict[str, str]:
    """Normalizes flags to 0 and 1, and separates IDs with commas. Raises InvalidInput."""
    faults = {key: fault for key, value in given.items() if (fault := _fault(key, value))}
    values = {key: _normal(key, value) for key, value in given.items() if key not in faults}
    everything = values.get("all") == "1" or bool(values.get("exclude"))
    if everything and values.get("vmid"):
        faults["all" if values.get("all") == "1" else "exclude"] = "cannot be given with vmid"
    if "pool" in values and (everything or values.get("vmid")):
        faults["pool"] = "cannot be given with vmid, all or exclude"
    if "dumpdir" in values and "storage" in values:
        faults["dumpdir"] = "cannot be given with storage"
    if faults:
        raise InvalidInput("Parameter verification failed.", fields=faults)
    return values


def ignored(stored: Given) -> list[str]:
    """The invalid settings that a job runs without."""
    return [key for key in DISPENSABLE if key in stored and _fault(key, stored[key])]


def read_conf(data: bytes) -> tuple[dict[str, str], list[str]]:
    """Returns the values of `vzdump.conf`, and a note for each ignored line."""
    values: dict[str, str] = {}
    notes = []
    for number, line in enumerate(lines_of(data), 1):
        if not line or line.startswith("#"):
            continue
        key, value = read_pair(line) or ("", "")
        value = value if key == "notes-template" else before_comment(value)
        if key == "exclude-path":
            paths = ("".join(found) for found in re.findall(r"""\"([^"]*)"|'([^']*)'|(\S+)""", value))
            value = "\n".join(filter(None, (values.get(key), *paths)))
        if key in SELECTING or _fault(key, value):
            notes.append(f"Line {number} of vzdump.conf is invalid and is ignored.")
        else:
            values[key] = _normal(key, value)
    return values, notes


def target_of(given: Given, conf: Given) -> dict[str, str]:
    """Either `storage` or `dumpdir`."""
    said = ({key: each[key]} for each in (given, conf) for key in ("storage", "dumpdir") if key in each)
    return next(said, {"storage": "local"})


def in_force(given: Given, conf: Given, storage: Given) -> dict[str, str]:
    """The request overrides `vzdump.conf`. For retention, the storage's settings rank between them."""
    values = {key: value for key, value in {**DEFAULTS, **conf, **given}.items() if key not in ("storage", "dumpdir")}
    keep = next((found for each in (given, storage, conf) if (found := _keep(each))), DEFAULTS["prune-backups"])
    return values | target_of(given, conf) | {"prune-backups": keep}


def options_of(values: Given) -> BackupOptions:
    """From the result of `in_force`."""
    usual = USUALLY_LEFT_OUT if values["stdexcludes"] == "1" else ()
    return BackupOptions(
        storage=values.get("storage", ""),
        dumpdir=values.get("dumpdir", ""),
        mode=values["mode"],
        compress={"0": "", "1": "lzo"}.get(values["compress"], values["compress"]),
        threads=int(values["zstd"]),
        limit_kib_s=int(values["bwlimit"]),
        workers=int(parse_properties(values.get("performance", "")).get("max-workers", 0)),
        ionice=int(values["ionice"]),
        lock_wait_s=int(values["lockwait"]) * 60,
        stop_wait_s=int(values["stopwait"]) * 60,
        stall_s=int(values["stall-timeout"]),
        keep=values["prune-backups"],
        remove=values["remove"] == "1",
        protected=values.get("protected") == "1",
        notes_template=values.get("notes-template", ""),
        buffer_storage=parse_properties(values.get("fleecing", ""), "enabled").get("storage", "local"),
        tmpdir=values.get("tmpdir", ""),
        left_out=(*usual, *filter(None, values.get("exclude-path", "").split("\n"))),
        script=values.get("script", ""),
    )


def ids_of(text: str) -> list[int]:
    return sorted({int(each) for each in re.findall("[0-9]+", text)})


def notes_of(template: str, **variables: object) -> str:
    """Expands a notes template. The values of variables are not expanded again."""
    escapes = {"\\n": "\n", "\\\\": "\\"}
    return re.sub(r"\\[n\\]|\{\{([^\s{}]+)\}\}", lambda it: escapes.get(it[0]) or str(variables[it[1]]), template)


def _fault(key: str, value: str) -> str:
    if key not in PARAMETERS:
        return "is not a backup parameter"
    if not re.fullmatch(PARAMETERS[key][0], value, re.ASCII):
        return f"must be {PARAMETERS[key][1]}"
    if key == "notes-template" and set(re.findall(r"\{\{([^\s{}]+)\}\}", value)) - set(VARIABLES):
        return f"may only use the variables {', '.join(VARIABLES)}"
    if key == "prune-backups" and "keep-all=1" in value and re.search("(?<!all)=0*[1-9]", value):
        return "cannot combine keep-all=1 with other options"
    return ""


def _normal(key: str, value: str) -> str:
    if key == "prune-backups":
        return value or "keep-all=1"  # not the storage's retention, which could delete backups
    if PARAMETERS[key] is _IDS:
        return ",".join(map(str, ids_of(value)))
    return str(int(is_true(value))) if PARAMETERS[key] is _FLAG else value


def _keep(values: Given) -> str:
    """`maxfiles` is the older word for keep-last."""
    return values.get("prune-backups") or (f"keep-last={values['maxfiles']}" if "maxfiles" in values else "")
