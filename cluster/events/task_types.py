"""Every type of task, with its title and, for a task on a guest, its wording. Declare a new type here. Pure."""

from __future__ import annotations

from typing import NamedTuple

from cluster.message import Message

TITLES: dict[str, str] = {
    "clustercreate": Message("Create Cluster"),
    "clusterjoin": Message("Join Cluster"),
    "clusteraddnode": Message("Add Node"),
    "clusterleave": Message("Leave Cluster"),
    "firstboot": Message("First boot"),
    "clusterundojoin": Message("Undo Join"),
    "clusterremove": Message("Remove Node"),
    "clusterlinks": Message("Edit Links"),
    "clusterwitness": Message("Set Up QDevice"),
    "witnessremove": Message("Remove QDevice"),
    "clusterrename": Message("Rename"),
    "clusterkeys": Message("Rotate Keys"),
    "acceptancetest": Message("Acceptance Test"),
    "replicarecover": Message("Recover from Replica"),
    "aptupdate": Message("Refresh Package Lists"),
    "aptupgrade": Message("Install Updates"),
    "releaseupload": Message("Upload Release"),
    "vncshell": Message("Node Shell"),
    "acmeregister": Message("Register ACME Account"),
    "acmeupdate": Message("Update ACME Account"),
    "acmedeactivate": Message("Deactivate ACME Account"),
    "acmenewcert": Message("Order Certificate"),
    "acmerenew": Message("Renew Certificate"),
    "acmerevoke": Message("Revoke Certificate"),
    "imgcopy": Message("Copy Data"),
    "imgdel": Message("Delete Volume"),
    "zfscreate": Message("Create ZFS Pool"),
    "lvmthincreate": Message("Create Thin Pool"),
    "zfsremove": Message("Destroy ZFS Pool"),
    "lvmthinremove": Message("Destroy Thin Pool"),
    "dircreate": Message("Create Directory"),
    "wipedisk": Message("Wipe Disk"),
    "cephdeploy": Message("Deploy Ceph"),
    "cephadddisks": Message("Add disks to Ceph"),
    "cephaddnode": Message("Add node to Ceph"),
    "cephreplacedisk": Message("Replace OSD disk"),
    "cephretirenode": Message("Retire node from Ceph"),
    "cephcancel": Message("Cancel Ceph operation"),
    "cephinstall": Message("Install Ceph"),
    "cephpurge": Message("Purge Ceph"),
    "cephsetflags": Message("Set Ceph flags"),
    "cephsetpool": Message("Edit Ceph pool"),
    "cephfscreate": Message("Create CephFS"),
    "cephdestroyfs": Message("Delete CephFS"),
    "cephcreatemon": Message("Create Ceph monitor"),
    "cephdestroymon": Message("Delete Ceph monitor"),
    "cephcreatemgr": Message("Create Ceph manager"),
    "cephdestroymgr": Message("Delete Ceph manager"),
    "cephcreatemds": Message("Create metadata server"),
    "cephdestroymds": Message("Delete metadata server"),
    "cephcreateosd": Message("Create OSD"),
    "cephdestroyosd": Message("Delete OSD"),
    "cephcreatepool": Message("Create Ceph pool"),
    "cephdestroypool": Message("Delete Ceph pool"),
    "srvstart": Message("Start Ceph daemons"),
    "srvstop": Message("Stop Ceph daemons"),
    "srvrestart": Message("Restart Ceph daemons"),
    "qmcreate": Message("Create VM"),
    "qmstart": Message("Start VM"),
    "qmshutdown": Message("Shut Down VM"),
    "qmstop": Message("Stop VM"),
    "qmreboot": Message("Reboot VM"),
    "qmreset": Message("Reset VM"),
    "qmpause": Message("Pause VM"),
    "qmresume": Message("Resume VM"),
    "qmconfig": Message("Configure VM"),
    "qmclone": Message("Clone VM"),
    "qmsuspend": Message("Hibernate VM"),
    "bridge": Message("Create Bridge"),
    "srvreload": Message("Apply Host Network"),
    "netrollout": Message("Apply Host Network to Nodes"),
    "reloadnetworkall": Message("Apply Guest Networks"),
    "migrateall": Message("Bulk Migrate"),
    "maintenance": Message("Enter Maintenance Mode"),
    "maintenanceend": Message("Exit Maintenance Mode"),
    "qmgiveback": Message("Release to libvirt"),
    "qmigrate": Message("Migrate VM"),
    "qmtemplate": Message("Convert to Template"),
    "qmdestroy": Message("Delete VM"),
    "resize": Message("Resize Disk"),
    "qmsnapshot": Message("Take Snapshot"),
    "delsnapshots": Message("Delete snapshots"),
    "qmdelsnapshot": Message("Delete Snapshot"),
    "qmrollback": Message("Roll Back Snapshot"),
    "qmmove": Message("Move Disk"),
    "vzcreate": Message("Create Container"),
    "vzstart": Message("Start Container"),
    "vzshutdown": Message("Shut Down Container"),
    "vzstop": Message("Stop Container"),
    "vzreboot": Message("Reboot Container"),
    "vzsuspend": Message("Pause Container"),
    "vzresume": Message("Resume Container"),
    "vzclone": Message("Clone Container"),
    "vzmigrate": Message("Migrate Container"),
    "vzdestroy": Message("Delete Container"),
    "vzgiveback": Message("Release to LXC"),
    "vzsnapshot": Message("Take Snapshot"),
    "vzdelsnapshot": Message("Delete Snapshot"),
    "vzrollback": Message("Roll Back Snapshot"),
    "vzfsck": Message("Check File System"),
    "vzfstrim": Message("Trim Volumes"),
    "move_volume": Message("Move Volume"),
    "ociregistrypull": Message("Pull OCI Image"),
    "startall": Message("Bulk Start"),
    "suspendall": Message("Bulk Hibernate"),
    "stopall": Message("Bulk Shutdown"),
    "bulk-start": Message("Bulk Start"),
    "bulk-shutdown": Message("Bulk Shutdown"),
    "bulk-suspend": Message("Bulk Suspend"),
    "bulk-migrate": Message("Bulk Migrate"),
    "vzdump": Message("Backup"),
    "vzdrill": Message("Restore Test"),
    "storedump": Message("Back Up Cluster Configuration"),
    "qmrestore": Message("Restore VM"),
    "vzrestore": Message("Restore Container"),
    "prunebackups": Message("Prune Backups"),
    "hastart": Message("HA Start"),
    "hastop": Message("HA Stop"),
    "hamigrate": Message("HA Migrate"),
    "auth-realm-sync": Message("Sync realm"),
    "auth-realm-sync-test": Message("Preview realm sync"),
    "vncproxy": Message("Console"),
    "download": Message("Download File"),
}


class GuestAction(NamedTuple):
    """The task `types` that have the same effect on a guest. `task_text.py` fills in the guest."""

    name: str
    types: str
    running: Message
    done: Message


_ACTIONS = (
    GuestAction(
        "create", "qmcreate vzcreate", Message("Creation of {guest}", guest=""), Message("Created {guest}", guest="")
    ),
    GuestAction(
        "start", "qmstart vzstart hastart", Message("Start of {guest}", guest=""), Message("Started {guest}", guest="")
    ),
    GuestAction(
        "shutdown",
        "qmshutdown vzshutdown",
        Message("Shutdown of {guest}", guest=""),
        Message("Shut down {guest}", guest=""),
    ),
    GuestAction(
        "stop", "qmstop vzstop hastop", Message("Stop of {guest}", guest=""), Message("Stopped {guest}", guest="")
    ),
    GuestAction(
        "reboot", "qmreboot vzreboot", Message("Reboot of {guest}", guest=""), Message("Rebooted {guest}", guest="")
    ),
    GuestAction("reset", "qmreset", Message("Reset of {guest}", guest=""), Message("Reset {guest}", guest="")),
    GuestAction(
        "pause", "qmpause vzsuspend", Message("Pausing {guest}", guest=""), Message("Paused {guest}", guest="")
    ),
    GuestAction(
        "resume", "qmresume vzresume", Message("Resuming {guest}", guest=""), Message("Resumed {guest}", guest="")
    ),
    GuestAction(
        "hibernate", "qmsuspend", Message("Hibernation of {guest}", guest=""), Message("Hibernated {guest}", guest="")
    ),
    GuestAction(
        "configure", "qmconfig", Message("Configuration of {guest}", guest=""), Message("Configured {guest}", guest="")
    ),
    GuestAction("clone", "qmclone vzclone", Message("Cloning {guest}", guest=""), Message("Cloned {guest}", guest="")),
    GuestAction(
        "migrate",
        "qmigrate vzmigrate hamigrate",
        Message("Migration of {guest}", guest=""),
        Message("Migrated {guest}", guest=""),
    ),
    GuestAction(
        "template",
        "qmtemplate",
        Message("Converting {guest} to a template", guest=""),
        Message("Converted {guest} to a template", guest=""),
    ),
    GuestAction(
        "delete", "qmdestroy vzdestroy", Message("Deletion of {guest}", guest=""), Message("Deleted {guest}", guest="")
    ),
    GuestAction(
        "release",
        "qmgiveback vzgiveback",
        Message("Release of {guest}", guest=""),
        Message("Released {guest}", guest=""),
    ),
    GuestAction(
        "resize",
        "resize",
        Message("Resizing a disk of {guest}", guest=""),
        Message("Resized a disk of {guest}", guest=""),
    ),
    GuestAction(
        "move",
        "qmmove move_volume",
        Message("Moving a disk of {guest}", guest=""),
        Message("Moved a disk of {guest}", guest=""),
    ),
    GuestAction(
        "snapshot",
        "qmsnapshot vzsnapshot",
        Message("Snapshot of {guest}", guest=""),
        Message("Took a snapshot of {guest}", guest=""),
    ),
    GuestAction(
        "delete-snapshot",
        "qmdelsnapshot vzdelsnapshot",
        Message("Deleting a snapshot of {guest}", guest=""),
        Message("Deleted a snapshot of {guest}", guest=""),
    ),
    GuestAction(
        "rollback",
        "qmrollback vzrollback",
        Message("Rollback of {guest}", guest=""),
        Message("Rolled back {guest}", guest=""),
    ),
    GuestAction(
        "check",
        "vzfsck",
        Message("File system check of {guest}", guest=""),
        Message("Checked the file system of {guest}", guest=""),
    ),
    GuestAction(
        "trim",
        "vzfstrim",
        Message("Trimming the volumes of {guest}", guest=""),
        Message("Trimmed the volumes of {guest}", guest=""),
    ),
    GuestAction("backup", "vzdump", Message("Backup of {guest}", guest=""), Message("Backed up {guest}", guest="")),
    GuestAction(
        "restore-test",
        "vzdrill",
        Message("Restore test of {guest}", guest=""),
        Message("Ran a restore test of {guest}", guest=""),
    ),
    GuestAction(
        "restore", "qmrestore vzrestore", Message("Restore of {guest}", guest=""), Message("Restored {guest}", guest="")
    ),
    GuestAction(
        "recover",
        "replicarecover",
        Message("Recovery of {guest} from a replica", guest=""),
        Message("Recovered {guest} from a replica", guest=""),
    ),
    GuestAction(
        "console", "vncproxy", Message("Console of {guest}", guest=""), Message("Used the console of {guest}", guest="")
    ),
)
GUEST_ACTIONS = {type_: action for action in _ACTIONS for type_ in action.types.split()}
