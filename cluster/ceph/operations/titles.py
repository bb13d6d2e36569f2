"""The titles of steps, for the progress display and the task log."""

from __future__ import annotations

from cluster.ceph import safety
from cluster.ceph.operations.record import Action, Step
from cluster.message import Message

_FIXED: dict[Action, str] = {
    "install": Message("Install packages"),
    "initialize": Message("Create the configuration and keys"),
    "create-fs": Message("Create CephFS"),
    "recover": Message("Wait for recovery"),
    "halt": Message("Stop the current step"),
    "discard-osds": Message("Remove incomplete OSDs"),
    "clear-noout": Message("Clear noout"),
    "purge": Message("Delete the configuration and keys"),
    "clean-host": Message("Delete the daemons and wipe their disks"),
}


def title(step: Step) -> str:
    osds = safety.names(f"osd.{each.id}" for each in step.osds)
    match step.action:
        case "create-daemon":
            return Message("Create {daemon}", daemon=step.daemon)
        case "create-osd" if step.spec:
            return Message("Create an OSD on {disk}", disk=_with_serial(step.spec.disk.path, step.spec.disk.serial))
        case "create-pool":
            return Message("Create pool {pool}", pool=step.target)
        case "verify":
            return Message("Check storage {storage}", storage=step.target)
        case "drain":
            return Message("Drain {osds}", osds=osds)
        case "stop-osds":
            return Message("Stop {daemons}", daemons=osds)
        case "destroy-osd":
            return Message("Wipe the old disk of {osd}", osd=_with_serial(osds, step.osds[0].serial))
        case "remove-node":
            return Message("Remove {node} from Ceph", node=step.target)
        case "restart":
            return Message("Restart {daemons}", daemons=step.daemon)
        case "reduce-fs":
            return Message("Reduce {name} to one metadata server", name=step.target)
        case "restore-fs":
            return Message("Restore the settings of {name}", name=step.target)
        case "require-release":
            return Message("Require the OSD release {release}", release=step.target)
        case "restore-osds":
            return Message("Return {osds} to service", osds=osds)
    return _FIXED[step.action]


def _with_serial(name: str, serial: str) -> str:
    return f"{name} ({serial})" if serial else name
