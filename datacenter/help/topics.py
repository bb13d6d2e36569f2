"""The section of the manual that describes each page and dialog.

Keys are regular expressions for whole segments at the start of a URL's path: first an area, then the rest. The first
match applies, and "" matches the whole area. Values name a page relative to docs/tasks, and optionally an anchor.
"""

from __future__ import annotations

import posixpath
import re

_GUEST_ACTIONS = {
    "start|shutdown|reboot|suspend|resume|hibernate|stop|reset": "virtual-machines#start-and-stop-a-vm",
    "migrate": "migration#migrate-a-vm",
    "snapshot": "virtual-machines#take-a-snapshot-and-roll-back",
    "backup": "backups#back-up-a-guest",
    "clone|template": "virtual-machines#clone-a-vm-or-create-a-template",
    "remove": "guests#delete-a-guest",
    "": "guests#act-on-guests",
}
_BACKUPS = {
    "archives/restore(-container)?": "backups#restore-a-backup",
    "archives/disk": "backups#restore-one-disk",
    "(archives/)?files": "backups#restore-individual-files",
    "(guests|standing)/(drill|see)": "backups#test-a-restore",
    "(guests|standing)/(excuse|include)": "backup-jobs#exclude-a-guest",
    "(guests|standing)/prune": "backup-jobs#retention",
    "archives|backup|standing|guests/back-up": "backups",
}
_FIREWALL = {
    "policy/reach|log": "firewall#test-a-connection",
    "trials": "firewall#confirm-or-revert-a-change",
    "rules/.+|groups": "firewall#add-a-rule",
    "policy|state|aliases|sets": "firewall",
}
_IMAGES = {".+/upload": "storage#upload-an-image", ".+/fetch": "storage#download-an-image"}
_IMAGES |= {".+/pull": "containers#get-templates"}

TOPICS: dict[str, dict[str, str]] = {
    "account": {
        "factors": "users#set-up-two-factor-authentication",
        "tokens": "users#create-an-api-token",
        "sessions": "users#end-a-session",
        "ssh-keys": "guest-configuration#save-ssh-keys",
        "me": "users#add-a-user",
        "": "users#set-up-two-factor-authentication",
    },
    "consoles": {"": "virtual-machines#open-the-console"},
    "create": {
        "vm": "guest-configuration#create-a-vm",
        "container": "containers#create-a-container",
        "import": "import#import-from-vmware-or-virtualbox",
        "": "guest-configuration",
    },
    "datacenter/acme": {
        "plugins": "certificates#validate-a-domain-through-dns",
        "": "certificates#get-a-certificate-with-acme",
    },
    "datacenter/alerts": {
        "targets/(add|edit)-heartbeat": "alerts#detect-a-total-outage",
        "targets": "alerts#add-a-notification-target",
        "silences": "alerts#silence-alerts",
        "rules": "alerts#change-a-threshold-or-disable-an-alert",
        "": "alerts#view-alerts",
    },
    "datacenter/api": {"": "../reference/api"},
    "datacenter/availability": {
        "guests/add": "high-availability#enable-ha-for-a-guest",
        "guests/edit": "high-availability#guest-settings",
        "guests/remove": "high-availability#start-stop-or-remove-an-ha-guest",
        ".+/(dis)?arm": "high-availability#disarm-ha",
        "rules": "high-availability#add-a-placement-rule",
        "nodes/empty": "high-availability#maintenance-shutdown-and-upgrades",
        "nodes/device": "high-availability#add-a-fence-device",
        "silent": "high-availability#confirm-that-a-node-is-powered-off",
        "nodes|decisions": "high-availability#when-a-node-stops-responding",
        "": "high-availability",
    },
    "datacenter/backup": {
        **_BACKUPS,
        "guests": "backup-jobs#check-that-all-guests-are-backed-up",
        "drill": "backup-jobs#restore-tests",
        "calendar": "backup-jobs#schedules",
        "": "backup-jobs",
    },
    "datacenter/capacity": {"": "nodes#check-capacity"},
    "datacenter/ceph": {"": "storage-pools#add-ceph-rbd-storage"},
    "datacenter/cluster": {
        "create": "cluster#create-a-cluster",
        "join|join-information": "cluster#join-a-node-with-the-root-password",
        "add-node": "add-node#add-a-node",
        "nodes/.+/reinstall": "add-node#reinstall-a-dead-node",
        "nodes/.+/remove": "cluster#remove-a-node",
        "(nodes/.+/)?rename": "cluster#rename-a-node-or-the-cluster",
        "gone": "cluster#undo-a-removal",
        "undo-join": "cluster#undo-a-join",
        "leave": "cluster#leave-a-cluster",
        "compare": "cluster#check-the-cluster",
        "keys": "keys",
        "links/history": "cluster-links#monitor-links",
        "links": "cluster-links#add-change-or-remove-a-link",
        "expected": "quorum#lower-the-expected-votes",
        "witness/remove": "quorum#remove-the-qdevice",
        "witness": "quorum#set-up-a-qdevice",
        "": "cluster",
    },
    "datacenter/config": {
        "change|restore": "config-files#restore-an-earlier-version",
        "conflicts": "config-files#reapply-a-discarded-change",
        "": "config-files",
    },
    "datacenter/(events|log)": {"": "activity#search-the-activity-log"},
    "datacenter/tasks|tasks": {"": "activity"},
    "datacenter/firewall": {**_FIREWALL, "": "firewall"},
    "datacenter/images": {**_IMAGES, "": "storage#download-an-image"},
    "datacenter/machines/many": {**_GUEST_ACTIONS, "migrate": "migration#migrate-several-guests"},
    "datacenter/machines": {
        "removed": "guests#restore-a-deleted-guest",
        "missing-disks": "cluster#replace-a-dead-node",
        "foreign": "migration#adopt-an-existing-libvirt-vm",
        "": "guests",
    },
    "datacenter/mappings": {"dir": "passthrough#share-a-directory", "": "passthrough#create-a-resource-mapping"},
    "datacenter/networks": {
        "interfaces/add-bridge": "host-network#create-a-bridge",
        "interfaces/add-bond": "host-network#create-a-bond",
        "interfaces/add-vlan": "host-network#give-a-node-an-address-in-a-vlan",
        "interfaces|rollouts": "host-network",
        "port-forwards": "networks#forward-a-port",
        "vnets/create": "networks#create-a-vlan-network",
        "zones|subnets|addresses": "networks#sdn-settings",
        "actions/test": "networks#test-the-network",
        "actions": "networks#apply-or-revert-changes",
        "": "networks",
    },
    "datacenter/options": {
        "compatibility": "../reference/limits#settings-that-are-stored-but-not-applied",
        "": "options",
    },
    "datacenter/palette": {"": "web-ui#keyboard-shortcuts"},
    "datacenter/permissions": {
        "users/unlock|two-factor": "users#unlock-or-reset-a-second-factor",
        "groups": "users#add-a-group",
        "roles": "users#create-a-custom-role",
        "acl|rights": "users#grant-a-role",
        "pools": "users#group-guests-in-a-pool",
        "tokens": "users#create-an-api-token",
        "bridges": "networks#allow-users-to-use-a-network",
        "realms/(add|edit)-openid": "users#add-an-openid-connect-realm",
        "realms": "users#add-an-ldap-or-active-directory-realm",
        "": "users",
    },
    "datacenter/snapshots": {"schedules": "snapshots#schedule-snapshots", "": "snapshots#delete-old-snapshots"},
    "datacenter/replication": {
        "copies/(now|log)": "replication#check-or-run-a-job",
        "copies/remove": "replication#remove-a-job",
        "": "replication",
    },
    "datacenter/storage": {
        "storages/(add|edit)-(dir|local)": "storage#add-a-directory-storage",
        "storages/(add|edit)-(nfs|cifs|cephfs)": "storage#add-a-network-share",
        "storages/(add|edit)-(zfspool|lvmthin)": "storage-pools#add-an-existing-zfs-or-thin-pool",
        "storages/(add|edit)-rbd": "storage-pools#add-ceph-rbd-storage",
        "storages/(add|edit)-restic": "backups#store-backups-in-restic",
        "": "storage",
    },
    "datacenter/summary": {"": "summary"},
    "datacenter/updates": {"upload|delete-release": "repository#upload-a-release", "": "updates"},
    "datacenter/what-if": {"": "summary#simulate-a-failure"},
    r"machines/\d+/life": _GUEST_ACTIONS,
    r"machines/\d+/(hardware|resources|options|network|dns)": {
        "add-(disk|mount-point)": "disks#add-a-disk",
        "grow": "disks#resize-a-disk",
        "move": "disks#move-a-disk-to-another-storage",
        "reassign": "disks#reassign-a-disk-to-another-guest",
        "attach|detach": "disks#detach-attach-or-delete-a-disk",
        "(add|edit)-nic": "networks#nic-options",
        "(add|edit)-(bios|efidisk|tpmstate)": "uefi-and-tpm",
        "(add|edit)-hostpci": "passthrough#pass-through-a-pci-device",
        "(add|edit)-usb": "passthrough#pass-through-a-usb-device",
        "(add|edit)-virtiofs": "passthrough#share-a-directory",
        "edit-hookscript": "passthrough#run-a-hook-script",
        "edit-description": "web-ui#notes",
        "edit-tags": "web-ui#tags",
        "edit-(onboot|startup)": "boot-and-shutdown#start-guests-at-boot",
        "": "guest-configuration#change-a-setting",
    },
    r"machines/\d+": {
        "console": "virtual-machines#open-the-console",
        "cloud-init": "virtual-machines#configure-cloud-init",
        "snapshots": _GUEST_ACTIONS["snapshot"],
        "permissions": "users#grant-a-role",
        "replication|copies": "replication",
        "availability": "high-availability#enable-ha-for-a-guest",
        "ha-rules": "high-availability#add-a-placement-rule",
        "history": "config-files#restore-an-earlier-version",
        "firewall": "firewall#filter-a-guests-traffic",
        **_FIREWALL,
        **_BACKUPS,
        "": "guests#a-guests-page",
    },
    "machines": {"": "guests"},
    "nodes/[^/]+": {
        "actions/(enter|exit)-maintenance": "migration#maintenance-mode",
        "actions/balancing": "migration#memory-balancing",
        "actions/(reboot|shutdown)": "boot-and-shutdown#reboot-or-power-off-a-host",
        "actions/wake|options/edit-wake": "nodes#wake-a-node",
        "actions": "nodes#actions",
        "options/edit-role": "witness-node#change-a-nodes-role",
        "options|time": "nodes#change-notes-time-zone-or-dns",
        "shell": "nodes#open-a-shell",
        "network": "host-network",
        "storage": "storage",
        "disks": "storage-pools#create-a-pool-on-empty-disks",
        "services": "installation#services-and-directories",
        "certificates/upload": "certificates#install-your-own-certificate",
        "certificates": "certificates",
        "acme": "certificates#get-a-certificate-with-acme",
        "updates": "updates#update-a-single-node",
        "firewall": "firewall",
        **_FIREWALL,
        "": "nodes",
    },
    "shells": {"": "nodes#open-a-shell"},
    "storage/[^/]+/[^/]+": {
        **_IMAGES,
        "backup": "backups#restore-a-backup",
        "permissions": "storage#grant-access-to-a-storage",
        "": "storage#check-usage-and-contents",
    },
}


def section_for(path: str) -> str | None:
    """For example, "tasks/cluster#create-a-cluster" for "/datacenter/cluster/create"."""
    for area, sections in TOPICS.items():
        for rest, section in sections.items():
            if re.match(f"/({area})/({rest})/" if rest else f"/({area})/", f"{path}/"):
                return posixpath.normpath(f"tasks/{section}")
    return None
