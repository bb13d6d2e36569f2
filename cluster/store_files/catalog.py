"""The declaration of every file in the store. A path gets the first declaration that matches it.

`tests/store_files/test_catalog.py` fails if the code writes a path that is not declared here.
"""

from __future__ import annotations

from functools import lru_cache, partial

from cluster.alerts import settings as alert_settings
from cluster.backup import job_file
from cluster.ceph import config as ceph
from cluster.devices import mappings
from cluster.network.sdn import files as sdn
from cluster.snapshots import schedules
from cluster.storage import secrets as storage_secrets
from cluster.storage.ceph import lockout
from cluster.store_files import advance_grants, guest_references, guest_rights, masks, node_references
from cluster.store_files.declaration import Deletion, Join, Readers, Rescue, StoreFile
from cluster.store_files.masks import Secrets
from cluster.store_files.node_references import node_lists

_shared = partial(StoreFile, readers=Readers.AUDITORS, join=Join.DROP, rescue=Rescue.KEEP)
_private = partial(_shared, readers=Readers.ROOT)
_generated = partial(_shared, join=Join.IGNORE, stays_with_cluster=True)
_state = partial(_shared, join=Join.IGNORE, rescue=Rescue.SET_ASIDE)  # only meaningful in the cluster that wrote it
_copied = partial(_shared, join=Join.COPY)

_GUEST_SECRETS = Secrets((masks.value("cipassword"),))
_KEY = Secrets((masks.value("key"),))
GUEST_FIREWALL = "firewall/{guest}.fw"
ARCHIVED_GUESTS = "priv/removed/{node}/guests"
ARCHIVED_TRASH = "priv/removed/{node}/node/deleted-guests"
TRASH_RIGHTS = _shared(
    f"nodes/{{node}}/deleted-guests/*.conf{guest_rights.TRASH_SUFFIX}", readers=Readers.ALL_GUESTS, join=Join.IGNORE
)

_GUESTS = (
    *(
        StoreFile(pattern, Readers.GUEST, Join.GUEST, Rescue.GUEST, _GUEST_SECRETS, deletion=Deletion.CONFIG)
        for pattern in ("nodes/{node}/qemu-server/{guest}.conf", "nodes/{node}/lxc/{guest}.conf")
    ),
    StoreFile(GUEST_FIREWALL, Readers.GUEST, Join.WITH_GUEST, Rescue.KEEP, deletion=Deletion.TRASH),
    StoreFile("backups/{guest}.json", Readers.GUEST, Join.WITH_GUEST, Rescue.KEEP, deletion=Deletion.DELETE),
    _shared("firewall/trials/firewall%2F{guest}.fw", readers=Readers.GUEST, join=Join.IGNORE, deletion=Deletion.DELETE),
    _private(advance_grants.PATTERN, join=Join.IGNORE, deletion=Deletion.DELETE),
    _private(advance_grants.USED, join=Join.IGNORE, deletion=Deletion.DELETE),
    _private(advance_grants.FIREWALL, join=Join.IGNORE, deletion=Deletion.DELETE),
    _state("replication-runs/{guest}-*", readers=Readers.GUEST, deletion=Deletion.DELETE),
    _state("nodes/{node}/copies/{guest}", readers=Readers.GUEST, deletion=Deletion.DELETE),
    # These two list volumes that their node has yet to clean up.
    _state("nodes/{node}/stale-disks/{guest}", readers=Readers.GUEST, deletion=Deletion.KEEP),
    _state("nodes/{node}/migration-leftovers/{guest}", readers=Readers.GUEST, deletion=Deletion.KEEP),
    # The ID of a guest in the trash may belong to someone else by now.
    StoreFile("nodes/{node}/deleted-guests/*.conf", Readers.ALL_GUESTS, Join.TRASH, Rescue.KEEP, _GUEST_SECRETS),
    _copied("nodes/{node}/deleted-guests/*.conf.fw", readers=Readers.ALL_GUESTS),
    TRASH_RIGHTS,
)
_NODES = (
    _copied("nodes/{node}/config", readers=Readers.NODE),
    _copied("nodes/{node}/host.fw", readers=Readers.NODE),
    _copied("nodes/{node}/balance"),
    _copied("nodes/{node}/restic.json", readers=Readers.ROOT),
    _copied("nodes/{node}/maintenance", rescue=Rescue.SET_ASIDE, stays_with_cluster=True),
    _state("nodes/{node}/witness", stays_with_cluster=True),
    _state("nodes/{node}/lrm_status"),
    _state("nodes/{node}/host-settings.json", readers=Readers.NODE),
    _state("nodes/{node}/reinstall-uuid", readers=Readers.NODE),
    _state("nodes/{node}/priv/host-files.json", readers=Readers.ROOT),
    _shared("nodes/{node}/backup-jobs.json", join=Join.IGNORE),
    _shared("nodes/{node}/ssh_known_hosts", join=Join.IGNORE),
    _private("priv/known_hosts", nodes=node_references.SSH_KEYS),
    _private("priv/authorized_keys", nodes=node_references.SSH_KEYS),
)
_CERTIFICATES = (
    _generated("pve-root-ca.pem"),
    _generated("priv/pve-root-ca.key", readers=Readers.ROOT),
    _generated("priv/migration-ca.json", readers=Readers.ROOT),
    _generated("nodes/{node}/pve-ssl.pem"),
    _generated("nodes/{node}/pve-ssl.key", readers=Readers.ROOT),
    _copied("nodes/{node}/pveproxy-ssl.pem"),
    _copied("nodes/{node}/pveproxy-ssl.key", readers=Readers.ROOT),
    _private("priv/acme/*"),
)
_ACCESS = (
    _shared(
        "user.cfg",
        secrets=Secrets((masks.TOTP_KEYS,)),
        nodes=node_references.PERMISSIONS,
        without_guest=guest_rights.without_guest,
    ),
    _shared("domains.cfg", secrets=Secrets((masks.value("(?:client-key|password)"), masks.option("tfa", "key")))),
    _private("priv/shadow.cfg"),
    _private("priv/token.cfg"),
    _private("priv/tfa.cfg"),
    _private("priv/ssh-keys/*"),
    _private("priv/realm/*.pw"),
    _private("priv/sessions.cfg", join=Join.IGNORE),
    _generated("authkey.pub"),
    _generated("authkey.pub.old"),
    _generated("priv/authkey.key", readers=Readers.ROOT),
    _generated("pve-www.key", readers=Readers.ROOT),
)
_MEMBERSHIP = (
    # The membership workflows edit its node list.
    _shared("corosync.conf", rescue=Rescue.SET_ASIDE, secrets=_KEY, stays_with_cluster=True),
    _shared("corosync.conf.new", rescue=Rescue.SET_ASIDE, secrets=_KEY, stays_with_cluster=True),
    _copied("corosync.conf.imported", secrets=_KEY),
    _generated("priv/corosync.key", readers=Readers.ROOT, rescue=Rescue.DROP),
    _generated("priv/corosync.key.*", readers=Readers.ROOT, rescue=Rescue.DROP),
    _state("priv/witness.json", readers=Readers.ROOT, stays_with_cluster=True),
    _state("priv/link-trial.json", readers=Readers.ROOT, stays_with_cluster=True),
    _state("priv/join-tokens.json", readers=Readers.ROOT, stays_with_cluster=True),
    _state("priv/removed/**", readers=Readers.ROOT),
    _state("priv/renamed/*", readers=Readers.ROOT),
    _state("priv/lock/**", readers=Readers.ROOT, rescue=Rescue.DROP),
    _private("priv/rescued/**"),
    _state("rolling-update.json"),
)
_STORAGE = (
    _shared(
        "storage.cfg",
        join=Join.STORAGES,
        secrets=Secrets((masks.value("(?:password|secret-key|keyring)"), masks.url_password("restic-repository"))),
        nodes=node_lists("storage", "nodes"),
    ),
    *(_private(each.format("*"), join=Join.WITH_STORAGE) for each in storage_secrets.ALL_FILES),
    *(_shared(path, join=Join.MAPPINGS, nodes=node_references.MAP_ENTRIES) for path in mappings.PATHS.values()),
)
CEPH_FILES = (
    _copied("ceph.conf", secrets=_KEY),  # a node that leaves may still have storages that rely on it
    *(_private(path, stays_with_cluster=True) for path in ceph.KEYRINGS.values()),
    _shared(lockout.PATH, join=Join.IGNORE),
    # Only the cluster that deployed Ceph manages it.
    _generated(ceph.DEPLOYMENT),
    _generated(ceph.STORAGE_KEYS, readers=Readers.ROOT),
    _generated("nodes/{node}/ceph.json"),
    _state("priv/ceph-operation.json", readers=Readers.ROOT, rescue=Rescue.DROP, stays_with_cluster=True),
    _state("priv/ceph-operation-status.json", readers=Readers.ROOT, rescue=Rescue.DROP, stays_with_cluster=True),
    _state("ceph/lock.json", rescue=Rescue.DROP, stays_with_cluster=True),
    _generated("ceph/downtime.json"),  # kept by a rescue, so that its noout flags are cleared
)
_JOBS = (
    _shared(schedules.PATH, without_guest=schedules.without_guest),
    _shared(
        "jobs.cfg",
        nodes=node_lists("job", "node"),
        without_guest=guest_references.without_backup_exclusion,
        without_purged_guest=job_file.without_guest,
    ),
    _shared(
        "replication.cfg",
        rescue=Rescue.SET_ASIDE_WITH_NOTE,
        nodes=node_lists("job"),
        without_guest=guest_references.without_replication_jobs,
    ),
)
_HA = (
    _shared(
        "ha/resources.cfg",
        rescue=Rescue.SET_ASIDE_WITH_NOTE,
        nodes=node_lists("ha"),
        without_guest=guest_references.without_ha_resource,
    ),
    _shared(
        "ha/rules.cfg", rescue=Rescue.SET_ASIDE, nodes=node_lists("ha"), without_guest=guest_references.without_ha_rules
    ),
    _shared("ha/groups.cfg", rescue=Rescue.SET_ASIDE, nodes=node_lists("ha")),
    _shared("ha/groups.cfg.old", rescue=Rescue.SET_ASIDE),
    _private("priv/fence.cfg", rescue=Rescue.SET_ASIDE_WITH_NOTE, nodes=node_references.FENCE_DEVICES),
    _state("ha/manager_status"),
    _state("ha/crm_commands"),
    _state("ha/decisions/*"),
)
# A deleted guest's addresses and port forwards are released by `node/guests/config/address_changes.py`.
_NETWORKS = (
    *(_shared(path, nodes=node_references.zones(path)) for path in (sdn.PATHS["zones"], sdn.RUNNING)),
    *(_shared(path) for kind, path in sdn.PATHS.items() if kind != "zones"),
    _shared(sdn.ACCESS),
    _shared(sdn.IPAM, readers=Readers.ALL_GUESTS),
    _shared(sdn.MAC_CACHE, readers=Readers.ALL_GUESTS, join=Join.IGNORE),
    _state(sdn.LOCK, readers=Readers.ROOT),  # holds the lock's token
    _shared("firewall/cluster.fw"),
    _shared("firewall/trials/*", join=Join.IGNORE),
)
_OPTIONS = (
    # The site filters the options for each user.
    _shared(
        "datacenter.cfg",
        readers=Readers.USERS,
        secrets=Secrets((masks.url_password("(?:http_proxy|template-server)"),), "Sys.Modify"),
        write_privilege="Sys.Modify",
    ),
    _shared(
        "alerts.cfg",
        secrets=Secrets((masks.url_path("url"), masks.value("template")), "Sys.Modify"),
        nodes=node_lists("alert"),
        without_guest=alert_settings.without_guest,
    ),
    _private("priv/alerts.cfg"),
)
# Quire does not use these, but a store that was imported from Proxmox VE has them.
_PROXMOX_VE = (
    _shared("vzdump.cron"),
    _shared("notifications.cfg", secrets=Secrets((masks.url_path("url"), masks.value("(?:header|body)")))),
    _copied("status.cfg", secrets=Secrets((masks.value("(?:token|otel-headers)"),))),
    _shared("sdn/ipams.cfg", secrets=Secrets((masks.value("token"),))),
    _shared("sdn/dns.cfg", secrets=_KEY),
    _private("ha/fence.cfg", rescue=Rescue.SET_ASIDE),  # holds passwords
)
FILES = (
    *_GUESTS, *_STORAGE, *_ACCESS, *_HA, *_JOBS, *_OPTIONS, *_NETWORKS, *_NODES, *_CERTIFICATES, *_MEMBERSHIP,
    *CEPH_FILES, *_PROXMOX_VE,
)  # fmt: skip

# For the files of administrators and other programs. Any of them may be a copy or an editor's temporary file.
_ANY_SECRET = Secrets(tuple(dict.fromkeys(one for each in FILES if each.secrets for one in each.secrets.patterns)))
_UNDECLARED = (
    _private("priv"),
    _private("priv/**"),
    _private("nodes/*/priv"),
    _copied("nodes/*/priv/**", readers=Readers.ROOT),
    _copied("**.key", readers=Readers.ROOT),
    _copied("**.key*", readers=Readers.ROOT),
    *(
        _copied(f"{folder}/**", readers=Readers.ALL_GUESTS, secrets=_ANY_SECRET)
        for folder in ("nodes/*/qemu-server", "nodes/*/lxc", "nodes/*/openvz", "nodes/*/deleted-guests")
    ),
    _shared("ha/**", rescue=Rescue.SET_ASIDE, secrets=_ANY_SECRET),
    _shared("sdn/**", secrets=_ANY_SECRET),
)
_OTHER = _copied("**", secrets=_ANY_SECRET)

NODE_REFERENCES = {each.pattern: each.nodes for each in FILES if each.nodes}


@lru_cache(maxsize=4096)
def declaration_of(path: str) -> StoreFile:
    """`path` must be normalized."""
    return next((each for each in (*FILES, *_UNDECLARED) if each.match(path)), _OTHER)


def guest_of(path: str) -> int | None:
    """The guest that this file belongs to."""
    found = declaration_of(path).match(path)
    return int(found["guest"]) if found and "guest" in found.re.groupindex else None


def node_of(path: str) -> str:
    """The node whose directory holds this path, or ""."""
    return path.split("/")[1] if path.startswith("nodes/") else ""
