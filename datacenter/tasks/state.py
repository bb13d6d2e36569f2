"""A task in words: what it does, how it stands, and for which level of attention. Pure."""

from __future__ import annotations

from collections.abc import Iterable

from django.utils.translation import gettext_noop as _

from cluster.model import TaskState

DESCRIPTIONS = {
    "clustercreate": _("Create Cluster"),
    "clusterjoin": _("Join Cluster"),
    "clusteraddnode": _("Add Node"),
    "clusterleave": _("Leave Cluster"),
    "firstboot": _("First boot"),
    "clusterundojoin": _("Undo Join"),
    "clusterremove": _("Remove Node"),
    "clusterlinks": _("Edit Links"),
    "clusterwitness": _("Set Up QDevice"),
    "witnessremove": _("Remove QDevice"),
    "clusterrename": _("Rename"),
    "clusterkeys": _("Rotate Keys"),
    "replicarecover": _("Recover from Replica"),
    "aptupdate": _("Refresh Package Lists"),
    "aptupgrade": _("Install Updates"),
    "releaseupload": _("Upload Release"),
    "vncshell": _("Node Shell"),
    "acmeregister": _("Register ACME Account"),
    "acmeupdate": _("Update ACME Account"),
    "acmedeactivate": _("Deactivate ACME Account"),
    "acmenewcert": _("Order Certificate"),
    "acmerenew": _("Renew Certificate"),
    "acmerevoke": _("Revoke Certificate"),
    "imgcopy": _("Copy Data"),
    "imgdel": _("Delete Volume"),
    "zfscreate": _("Create ZFS Pool"),
    "lvmthincreate": _("Create Thin Pool"),
    "zfsremove": _("Destroy ZFS Pool"),
    "lvmthinremove": _("Destroy Thin Pool"),
    "dircreate": _("Create Directory"),
    "wipedisk": _("Wipe Disk"),
    "qmcreate": _("Create VM"),
    "qmstart": _("Start VM"),
    "qmshutdown": _("Shut Down VM"),
    "qmstop": _("Stop VM"),
    "qmreboot": _("Reboot VM"),
    "qmreset": _("Reset VM"),
    "qmpause": _("Pause VM"),
    "qmresume": _("Resume VM"),
    "qmconfig": _("Configure VM"),
    "qmclone": _("Clone VM"),
    "qmsuspend": _("Hibernate VM"),
    "bridge": _("Create Bridge"),
    "srvreload": _("Apply Host Network"),
    "netrollout": _("Apply Host Network to Nodes"),
    "reloadnetworkall": _("Apply Guest Networks"),
    "migrateall": _("Bulk Migrate"),
    "maintenance": _("Enter Maintenance Mode"),
    "maintenanceend": _("Exit Maintenance Mode"),
    "qmgiveback": _("Release to libvirt"),
    "qmigrate": _("Migrate VM"),
    "qmtemplate": _("Convert to Template"),
    "qmdestroy": _("Delete VM"),
    "resize": _("Resize Disk"),
    "qmsnapshot": _("Take Snapshot"),
    "qmdelsnapshot": _("Delete Snapshot"),
    "qmrollback": _("Roll Back Snapshot"),
    "qmmove": _("Move Disk"),
    "vzcreate": _("Create Container"),
    "vzstart": _("Start Container"),
    "vzshutdown": _("Shut Down Container"),
    "vzstop": _("Stop Container"),
    "vzreboot": _("Reboot Container"),
    "vzsuspend": _("Pause Container"),
    "vzresume": _("Resume Container"),
    "vzclone": _("Clone Container"),
    "vzmigrate": _("Migrate Container"),
    "vzdestroy": _("Delete Container"),
    "vzgiveback": _("Release to LXC"),
    "vzsnapshot": _("Take Snapshot"),
    "vzdelsnapshot": _("Delete Snapshot"),
    "vzrollback": _("Roll Back Snapshot"),
    "vzfsck": _("Check File System"),
    "vzfstrim": _("Trim Volumes"),
    "move_volume": _("Move Volume"),
    "ociregistrypull": _("Pull OCI Image"),
    "startall": _("Bulk Start"),
    "suspendall": _("Bulk Hibernate"),
    "stopall": _("Bulk Shutdown"),
    "vzdump": _("Backup"),
    "vzdrill": _("Restore Test"),
    "storedump": _("Back Up Cluster Configuration"),
    "qmrestore": _("Restore VM"),
    "vzrestore": _("Restore Container"),
    "prunebackups": _("Prune Backups"),
    "hastart": _("HA Start"),
    "hastop": _("HA Stop"),
    "hamigrate": _("HA Migrate"),
    "vncproxy": _("Console"),
    "download": _("Download File"),
}


def description(task: TaskState) -> str:
    """`Create Cluster`; a type nobody has named is shown as it is."""
    return DESCRIPTIONS.get(task.type, f"{task.type} {task.id}".strip())


def subject(task: TaskState) -> str:
    """The guest that a task is about, to follow its description; empty for other tasks."""
    is_about_guest = task.type.startswith(("qm", "vz", "ha", "resize", "move_volume", "vncproxy"))
    return f" {task.id}" if task.id and is_about_guest and task.type in DESCRIPTIONS else ""


def level(task: TaskState) -> str:
    """One of running, good, warning, bad."""
    if task.end_time_s is None:
        return "running"
    if task.status == "OK":
        return "good"
    return "warning" if task.status.startswith("WARNINGS") else "bad"


def word(task: TaskState) -> str:
    return {"running": _("Running"), "good": "OK", "warning": _("Warnings"), "bad": _("Failed")}[level(task)]


def running(tasks: Iterable[TaskState]) -> list[TaskState]:
    """Tasks that report progress come first, open consoles last."""
    unfinished = [task for task in tasks if task.end_time_s is None]
    return sorted(unfinished, key=lambda task: (task.type == "vncproxy", not task.progress))


def last_finished(tasks: Iterable[TaskState]) -> TaskState:
    return max(tasks, key=lambda task: task.end_time_s or 0)
