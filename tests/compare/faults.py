"""Tells whether two errors report different faults of one request, or the same fault in other words."""

import re
from dataclasses import dataclass

# The first match counts: Proxmox VE also reports missing objects as a denial or as an invalid parameter.
_KINDS = {
    "missing": r"does not exist|not defined(?! in schema)|no such (?!option)|not found",
    "existing": r"already (exists|defined)",
    "locked": r"is locked",
    "running": r"already running",
    "stopped": r"not running",
    "modified": r"detected modified configuration",
    "denied": r"permission check failed|only root",
}
_STATES = {"locked", "running", "stopped"}


@dataclass(frozen=True)
class Fault:
    """`kind` is a key of `_KINDS`, or "invalid". `parameters` are those that the error is about."""

    kind: str
    parameters: frozenset


def differ(theirs, ours, step):
    """False in case of doubt. If Quire's fault is none, that shows in the requests that Proxmox VE accepts."""
    one, other = _fault(theirs, step), _fault(ours, step)
    if one and one.kind in ("invalid", "denied") and theirs.fields and ours.task and not other:
        return not any(name in ours.task for name in theirs.fields)  # Quire accepted the parameters
    if not one or not other:
        return False
    if one.kind == "denied" and not theirs.fields:  # any other kind would tell the user something about an object
        return other.kind == "invalid"
    if other.kind == "denied" or {one.kind, other.kind} <= _STATES:
        return one.kind != other.kind
    return bool(one.parameters and other.parameters) and not one.parameters & other.parameters


def _fault(result, step):
    reason = result.reason
    fields = {*result.fields, *(name for name in step.parameters if re.search(rf"\. (--)?{name}: ", reason))}
    fields.update(re.findall(r"verification failed\. ([\w-]+): ", reason))  # a command's missing parameter
    kind = next((kind for kind, pattern in _KINDS.items() if re.search(pattern, reason, re.IGNORECASE)), None)
    if kind == "modified":
        return Fault(kind, frozenset({"digest", "target-digest"}))
    if kind in _STATES:
        return Fault(kind, frozenset({"vmid"}))
    if fields or (result.status == 400 and not kind):
        return Fault(kind or "invalid", frozenset(fields))
    return kind and Fault(kind, _named_in(reason, step.parameters))


def _named_in(reason, parameters):
    """The parameters whose value has a name or an ID that the error mentions."""
    names = {*re.findall(r"'([^']+)'", reason), *re.findall(r"\b\d{3,}\b", reason)}
    values = {name: str(value) for name, value in parameters.items() if name != "node"}
    found = {name for name in values for each in names if re.search(rf"\b{re.escape(each)}\b", values[name])}
    # A pool and a snapshot can have the same name. `snapname` goes with "snapshot", and `poolid` with "pool".
    alike = {name for name in found if name[:4] in reason.lower()}
    return frozenset(alike or {name for name in found if values[name] in names} or found)
