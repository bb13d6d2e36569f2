"""Compares two results or states, and describes each difference in a form that is the same whenever it recurs."""

import json
import re
from collections import Counter
from itertools import product
from urllib.parse import unquote

from tests.compare import faults

# Values that differ between any two nodes or runs.
_VOLATILE = {
    r"UPID:\S+:": "UPID",
    r"(?i)\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b": "UUID",
    r"\b[0-9a-f]{40}(?:[0-9a-f]{24})?\b": "DIGEST",
    r"(?i)\b(?!bc:24:11:00:00)(bc:24:11(:[0-9a-f]{2}){3}|02:00(:[0-9a-f]{2}){4})\b": "MAC",
    r"\b\d{4}[-_]\d\d[-_]\d\d[- T]\d\d[:_]\d\d[:_]\d\d\b": "DATE",
    r"(?<![\d.])[12]\d{9}\b(?![.\d])": "TIME",
    r"\$[56y]\$[\w./$]+": "HASH",
    r"\bbackup-[0-9a-f]{8}-[0-9a-f]{4}\b": "UUID",
    r"(?<=DATE)\.(disks|vma(\.(zst|gz|lzo))?)": "",  # a VM's backup has another format in Quire
    r"(?<=active)( +\d+){3} +[\d.]+%": " USAGE",
}
# Measurements and versions. Only their presence and type are compared.
_MEASURED = re.compile(
    r"uptime|pid|cpu|mem\w*(?<!memory)(?<!members)|maxcpu|disk(read|write)?|net(in|out)|used\w*|avail|total|pressure\w+"
    r"|version|release|repoid|qemu|ssl_fingerprint|next-run|running-\w+|ctime|timestamp|utc|fail_count|last_try|next_sync"
)
# The fields that describe the machine, by method. They are compared like measurements.
_OF_MACHINE = {
    "GET /nodes/{node}/status": ".*",
    "GET /nodes/{node}/time": ".*",
    "GET /nodes/{node}/hosts": "data",
    "GET /cluster/status": "ip",
}
# The parts of an error that clients test. A missing program or firmware file of the node is none.
_PHRASES = re.compile(
    r"(?:[a-z]+ )?'[^'/ ]+' (?:does not exist|already exists|not defined|already defined)"
    r"|does not exist|already exists|already defined|not defined(?! in schema)|(?<!\.fd' )not found"
    r"|no such (?!option|file or directory)\w+|is locked|already running|not running"
    r"|detected modified configuration",
    re.IGNORECASE,
)
# Proxmox VE writes these lists in the random order of a Perl hash.
_UNORDERED = re.compile(r"content|nodes|resources|privs|users|groups|exclude-path")
_PENDING = "[pve:pending]"
_IDENTITIES = (
    "id",
    "volid",
    "key",
    "pos",
    "sid",
    "vmid",
    "ref",
    "cidr",
    "cmd",
    "name",
    "subdir",
    "userid",
    "tokenid",
    "groupid",
    "roleid",
    "poolid",
    "realm",
    "storage",
    "rule",
    "subnet",
    "vnet",
    "zone",
    "macro",
    "group",
    "severity",
)


def masked(text):
    for pattern, mask in _VOLATILE.items():
        text = re.sub(pattern, mask, text)
    return text


def in_results(theirs, ours, step):
    """Pairs of a difference and the values behind it."""
    if _is_unreported_failure(theirs, ours, step):
        yield "only Quire exits with the error of the task", ours.reason
    elif theirs.succeeded != ours.succeeded:
        side, failed = ("Quire", ours) if theirs.succeeded else ("Proxmox VE", theirs)
        yield f"only {side} fails: {_general(failed.reason)}", ""
    elif not theirs.succeeded:
        yield from _in_failures(theirs, ours, step)
    elif step.form == "command":
        yield from _in_output(theirs.data, ours.data, step)
    elif theirs.task_type != ours.task_type:
        yield f"task is {_general(ours.task_type) or 'none'}, not {_general(theirs.task_type) or 'none'}", ""
    else:
        yield from _in_responses(theirs.data, ours.data, step)


def in_files(theirs, ours):
    for path in sorted(theirs.keys() | ours.keys()):
        one, other = (_settings(path, files.get(path, "")) for files in (theirs, ours))
        if "/lxc/" in path:
            yield from _in_pending(one, other)
        yield from _in_file(_general(path.removeprefix("nodes/alpha/")), one, other)


def in_lines(what, theirs, ours):
    theirs, ours = ([masked(line).rstrip() for line in lines] for lines in (theirs, ours))
    for verb, lines in (("lacks", Counter(theirs) - Counter(ours)), ("adds", Counter(ours) - Counter(theirs))):
        for line in list(lines)[:2]:
            yield f"{what} {verb}: {_general(line)}", line
    if theirs != ours and Counter(theirs) == Counter(ours):
        yield f"{what} in another order", f"{theirs} | {ours}"


def _is_unreported_failure(theirs, ours, step):
    """Both print the same error, but Proxmox VE's `pvesh` exits with 0 once it has started a task."""
    if not step.name.startswith("pvesh") or not theirs.succeeded or ours.succeeded or "UPID:" not in theirs.data:
        return False
    return bool(theirs.reason) and theirs.error.strip().splitlines()[-1] in ours.reason


def _in_failures(theirs, ours, step):
    """A step that was made invalid can have a second fault, and either may be reported first.

    The exit code of Proxmox VE's commands is the last errno, so any code but 0 will do."""
    reasons = f"{theirs.reason} | {ours.reason}"
    phrase = None if step.is_spoiled else _PHRASES.search(masked(theirs.reason))
    if faults.differ(theirs, ours, step):
        yield "reports another fault", reasons
    elif phrase and not _has(masked(ours.reason), phrase):
        yield f"error lacks {_general(phrase[0])}; it is {_how(ours)}: {_general(ours.reason)}", reasons
    elif _how(theirs) != _how(ours) and step.form != "command":
        yield (
            f"fails with {_how(ours)}, not {_how(theirs)}" + (f", for {_general(phrase[0])}" if phrase else ""),
            reasons,
        )


def _has(reason, phrase):
    """Some clients match a whole message, if it is no more than the phrase."""
    return reason == phrase[0] if phrase.string == phrase[0] else phrase[0] in reason


def _how(result):
    return "a task" if result.task else str(result.status)


def _in_output(theirs, ours, step):
    try:
        yield from _in_responses(json.loads(theirs), json.loads(ours), step)
    except ValueError:
        yield from in_lines("output", _unpadded(theirs), _unpadded(ours))


def _unpadded(output):
    """The lines, without the padding of tables that have borders."""
    return [re.sub(r"([ ─═])\1+", r"\1", line) if re.match("[│┌╞├└]", line) else line for line in output.splitlines()]


def _in_responses(theirs, ours, step):
    if names := _OF_MACHINE.get(step.method):
        theirs, ours = _blanked(theirs, names), _blanked(ours, names)
    if step.method == "GET /cluster/ha/status/current":  # these rows remain from earlier sequences that used HA
        theirs, ours = ([row for row in rows if row["type"] not in ("master", "lrm")] for rows in (theirs, ours))
    return _in_data(theirs, ours, "response")


def _blanked(value, names, name=""):
    """Keeps only the type of the fields whose names match."""
    if isinstance(value, dict):
        return {key: _blanked(each, names, key) for key, each in value.items()}
    if isinstance(value, list):
        return [_blanked(each, names, name) for each in value]
    return _type(value) if re.fullmatch(names, name) else value


def _in_data(theirs, ours, at):
    """Quire may add fields."""
    name, values = at.rpartition(".")[2], f"{theirs!r:.300} | {ours!r:.300}"
    if ".blockstat." in at:  # QEMU's own counters, whose names depend on its version
        return
    if all(isinstance(each, dict) and {"pos", "errors"} <= each.keys() for each in (theirs, ours)):
        return  # a firewall rule that both products ignore, and describe in their own words
    if isinstance(theirs, dict) and isinstance(ours, dict):
        for key, value in theirs.items():
            if value is None:
                continue
            if key in ours:
                yield from _in_data(value, ours[key], f"{at}.{_general(key)}")
            else:
                yield f"{at}.{_general(key)} is missing", repr(value)[:200]
    elif isinstance(theirs, list) and isinstance(ours, list):
        yield from _in_rows(theirs, ours, at)
    elif at == "response" and isinstance(theirs, str) and "\n" in theirs:
        yield from in_lines(at, theirs.splitlines(), str(ours).splitlines())
    elif (name, theirs) == ("status", "unknown"):  # pvestatd has not reported it yet
        return
    elif not _MEASURED.fullmatch(name) and (change := _change(name, masked(str(theirs)), masked(str(ours)))):
        yield f"{at} {change}", values
    elif _type(theirs) != _type(ours):
        yield f"{at} is {_type(ours)}, not {_type(theirs)}", values


def _in_rows(theirs, ours, at):
    """Quire may add entries to a directory of the API."""
    is_directory = theirs and all(
        isinstance(row, dict) and [*row] in (["name"], ["subdir"], ["id"], ["cmd"]) for row in theirs
    )
    theirs, ours = _by_identity(theirs), _by_identity(ours)
    for key, row in sorted(theirs.items()):
        if key not in ours:
            note = " (disabled)" * (isinstance(row, dict) and "storage" in row and row.get("enabled") == 0)
            yield f"{'directory' if is_directory else at} lacks: {_general(key)}{note}", key
        else:
            is_setting = isinstance(row, dict) and "key" in row
            yield from _in_data(row, ours[key], f"{at}[{_general(key) if is_setting else ''}]")
    for key in () if is_directory else sorted(ours.keys() - theirs.keys()):
        yield f"{at} adds: {_general(key)}", key


def _by_identity(rows):
    def identity(row):
        if isinstance(row, dict) and "ugid" in row:
            return " ".join(row[each] for each in ("path", "type", "ugid", "roleid"))
        name = next((each for each in _IDENTITIES if each in row), None) if isinstance(row, dict) else None
        return masked(str(row[name]) if name else json.dumps(row, sort_keys=True))

    return {identity(row): row for row in rows}


def _type(value):
    names = {bool: "a boolean", int: "a number", float: "a number", str: "a string", list: "a list", dict: "an object"}
    return names.get(type(value), "null")


def _settings(path, text):
    """The values of each key in each section. Lines that are no setting, such as firewall rules, keep their order."""
    found, section = {}, ""
    has_sections = path.endswith(".cfg") and path not in ("user.cfg", "datacenter.cfg")
    for line in masked(text).splitlines():
        if re.fullmatch(r"[\w-]+: \S+|\w+" if has_sections else r"\[.*\].*", line):
            line = re.sub("# +", "# ", line)
            section = line + " again" * ((line, "section") in found)
            found[section, "section"] = [line]
        elif setting := re.fullmatch(r"\t([\w.-]+) *(.*)|([\w.-]+): (.*)|(\w+):(.*:)", line):
            key, value = (each for each in setting.groups() if each is not None)
            found.setdefault((section, key), []).append(value)
        elif line.startswith("#"):  # a description, whose characters may or may not be percent-encoded
            found.setdefault((section, "line"), []).append(unquote(line.rstrip()))
        elif line.strip():
            found.setdefault((section, "line"), []).append(re.sub("# +", "# ", line.rstrip()))
    return found


def _in_pending(theirs, ours):
    """A container's change that is pending on only one side is one difference. It is removed from both."""

    def pending(settings):
        deleted = ",".join(settings.pop((_PENDING, "delete"), ()))
        return {*(key for section, key in settings if section == _PENDING), *re.findall(r"\w+", deleted)} - {"section"}

    one, other = pending(theirs), pending(ours)
    for key in sorted(one ^ other):
        yield f"lxc/N.conf: {_general(key)} is {'pending' if key in other else 'not pending'}", key
        for settings, place in product((theirs, ours), (("", key), (_PENDING, key), (_PENDING, "section"))):
            settings.pop(place, None)


def _in_file(name, theirs, ours):
    for section, key in sorted(theirs.keys() | ours.keys()):
        one, other = theirs.get((section, key), []), ours.get((section, key), [])
        if key != "section" and section and not ((section, "section") in theirs and (section, "section") in ours):
            continue
        change = (
            _change(key, "\n".join(one), "\n".join(other)) if one and other else "is missing" if one else "is added"
        )
        if change:
            only = [
                [each for each in these if each not in those] or these for these, those in ((one, other), (other, one))
            ]
            yield f"{name}: {_general(key)} {change}", f"{section} {only[0]} | {only[1]}"[:600]


def _change(name, theirs, ours):
    """Names the properties in which two values differ, if they have any."""
    if (theirs, ours) == (" ", ""):
        return "is empty, not a space"
    one, other = (set(re.split("[,;\n]", each)) for each in (theirs, ours))
    if one == other:
        return "" if theirs == ours or _UNORDERED.fullmatch(name) else "has another order or separator"
    keys = sorted({each.partition("=")[0] for each in one ^ other if re.match(r"[\w-]+=", each)})
    return f"differs in {', '.join(keys)}" if keys else "differs"


def _general(text):
    """Without the names and numbers of one case."""
    text = re.sub(r"\b(blue|green|[Rr]ed|alice|bob|carol)\b", "NAME", masked(text))
    return re.sub(r"(?<![\w.])\d+|(?<=[a-z])(?<!qcow)\d+\b", "N", re.sub(r"x{20,}|[─═]+| {2,}", " ", text))[:160]
