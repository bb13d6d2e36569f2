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
from cluster.store_files.declaration import Deletion, Join, Readers, Rescue, Restore, StoreFile
from cluster.store_files.masks import Secrets
from cluster.store_files.node_references import node_lists

_file = partial(StoreFile, readers=Readers.AUDITORS, join=Join.DROP, rescue=Rescue.KEEP)
_shared = partial(_file, restore=Restore.SETTINGS)
_copied = partial(_shared, join=Join.COPY)
_entries = partial(_file, restore=Restore.ENTRIES)
_private = partial(_file, readers=Readers.ROOT, restore=Restore.CREDENTIALS)
_record = partial(_file, join=Join.IGNORE, restore=Restore.STATE)
_generated = partial(_record, stays_with_cluster=True)
_key = partial(_generated, restore=Restore.CREDENTIALS)
_state = partial(_record, rescue=Rescue.SET_ASIDE)  # only meaningful in the cluster that wrote it

GUEST_SECRETS = Secrets((masks.value("cipassword"),))
_KEY = Secrets((masks.value("key"),))
GUEST_FIREWALL = "firewall/{guest}.fw"
ARCHIVED_GUESTS = "priv/removed/{node}/guests"
ARCHIVED_TRASH = "priv/removed/{node}/node/deleted-guests"
TRASH_RIGHTS = _record(f"nodes/{{node}}/deleted-guests/*.conf{guest_rights.TRASH_SUFFIX}", readers=Readers.ALL_GUESTS)

_GUESTS = (
    *(
        StoreFile(
            pattern, Readers.GUEST, Join.GUEST, Rescue.GUEST, Restore.GUEST, GUEST_SECRETS, deletion=Deletion.CONFIG
        )
        for pattern in ("nodes/{node}/qemu-server/{guest}.conf", "nodes/{node}/lxc/{guest}.conf")
    ),
    StoreFile(GUEST_FIREWALL, Readers.GUEST, Join.WITH_GUEST, Rescue.KEEP, Restore.WITH_GUEST, deletion=Deletion.TRASH),
    _record("backups/{guest}.json", readers=Readers.GUEST, join=Join.WITH_GUEST, deletion=Deletion.DELETE),
    _record("firewall/trials/firewall%2F{guest}.fw", readers=Readers.GUEST, deletion=Deletion.DELETE),
    _record(advance_grants.PATTERN, readers=Readers.ROOT, deletion=Deletion.DELETE),
    _record(advance_grants.USED, readers=Readers.ROOT, deletion=Deletion.DELETE),
    _record(advance_grants.FIREWALL, readers=Readers.ROOT, deletion=Deletion.DELETE),
    _state("replication-runs/{guest}-*", readers=Readers.GUEST, deletion=Deletion.DELETE),
    _state("nodes/{node}/copies/{guest}", readers=Readers.GUEST, deletion=Deletion.DELETE),
    # These two list volumes that their node has yet to clean up.
    _state("nodes/{node}/stale-disks/{guest}", readers=Readers.GUEST, deletion=Deletion.KEEP),
    _state("nodes/{node}/migration-leftovers/{guest}", readers=Readers.GUEST, deletion=Deletion.KEEP),
    # The ID of a guest in the trash may belong to someone else by now.
    _record("nodes/{node}/deleted-guests/*.conf", readers=Readers.ALL_GUESTS, join=Join.TRASH, secrets=GUEST_SECRETS),
    _record("nodes/{node}/deleted-guests/*.conf.fw", readers=Readers.ALL_GUESTS, join=Join.COPY),
    TRASH_RIGHTS,
)
_NODES = (
    _copied("nodes/{node}/config", readers=Readers.NODE),
    _copied("nodes/{node}/host.fw", readers=Readers.NODE),
    _copied("nodes/{node}/balance"),
    _record("nodes/{node}/restic.json", readers=Readers.ROOT, join=Join.COPY),
    _state("nodes/{node}/maintenance", join=Join.COPY, stays_with_cluster=True),
    _state("nodes/{node}/witness", stays_with_cluster=True),
    _state("nodes/{node}/lrm_status"),
    _state("nodes/{node}/host-settings.json", readers=Readers.NODE),
    _state("nodes/{node}/reinstall-uuid", readers=Readers.NODE),
    _state("nodes/{node}/priv/host-files.json", readers=Readers.ROOT),
    _record("nodes/{node}/backup-jobs.json"),
    _record("nodes/{node}/ssh_known_hosts", restore=Restore.CREDENTIALS),
    _private("priv/known_hosts", nodes=node_references.SSH_KEYS),
    _private("priv/authorized_keys", nodes=node_references.SSH_KEYS),
)
_CERTIFICATES = (
    _key("pve-root-ca.pem"),
    _key("priv/pve-root-ca.key", readers=Readers.ROOT),
    _key("priv/migration-ca.json", readers=Readers.ROOT),
    _key("nodes/{node}/pve-ssl.pem"),
    _key("nodes/{node}/pve-ssl.key", readers=Readers.ROOT),
    _copied("nodes/{node}/pveproxy-ssl.pem", restore=Restore.CREDENTIALS),
    _private("nodes/{node}/pveproxy-ssl.key", join=Join.COPY),
    _private("priv/acme/*"),
)
_ACCESS = (
    _shared(
        "user.cfg",
        restore=Restore.USERS,
        secrets=Secrets((masks.TOTP_KEYS,)),
        nodes=node_references.PERMISSIONS,
        without_guest=guest_rights.without_guest,
    ),
    _shared(
        "domains.cfg",
        restore=Restore.REALMS,
        secrets=Secrets((masks.value("(?:client-key|password)"), masks.option("tfa", "key"))),
    ),
    _private("priv/shadow.cfg"),
    _private("priv/token.cfg"),
    _private("priv/tfa.cfg"),
    _private("priv/ssh-keys/*"),
    _private("priv/realm/*.pw"),
    _private("priv/sessions.cfg", join=Join.IGNORE),
    _key("authkey.pub"),
    _key("authkey.pub.old"),
    _key("priv/authkey.key", readers=Readers.ROOT),
    _key("pve-www.key", readers=Readers.ROOT),
)
_MEMBERSHIP = (
    # The membership workflows edit its node list.
    _shared("corosync.conf", restore=Restore.COROSYNC, rescue=Rescue.SET_ASIDE, secrets=_KEY, stays_with_cluster=True),
    _state("corosync.conf.new", join=Join.DROP, secrets=_KEY, stays_with_cluster=True),
    _record("corosync.conf.imported", join=Join.COPY, secrets=_KEY),
    _key("priv/corosync.key", readers=Readers.ROOT, rescue=Rescue.DROP),
    _key("priv/corosync.key.*", readers=Readers.ROOT, rescue=Rescue.DROP),
    _state("priv/witness.json", readers=Readers.ROOT, stays_with_cluster=True),
    _state("priv/link-trial.json", readers=Readers.ROOT, stays_with_cluster=True),
    _state("priv/join-tokens.json", restore=Restore.CREDENTIALS, readers=Readers.ROOT, stays_with_cluster=True),
    _state("priv/removed/**", readers=Readers.ROOT),
    _state("priv/renamed/*", readers=Readers.ROOT),
    _state("priv/lock/**", readers=Readers.ROOT, rescue=Rescue.DROP),
    _private("priv/rescued/**", restore=Restore.STATE),
    _state("rolling-update.json"),
)
_STORAGE = (
    _shared(
        "storage.cfg",
        join=Join.STORAGES,
        restore=Restore.STORAGES,
        secrets=Secrets((masks.value("(?:password|secret-key|keyring)"), masks.url_password("restic-repository"))),
        nodes=node_lists("storage", "nodes"),
    ),
    *(_private(each.format("*"), join=Join.WITH_STORAGE) for each in storage_secrets.ALL_FILES),
    *(_shared(path, join=Join.MAPPINGS, nodes=node_references.MAP_ENTRIES) for path in mappings.PATHS.values()),
)
CEPH_FILES = (
    _copied("ceph.conf", restore=Restore.CEPH, secrets=_KEY),  # a node that leaves may have storages that rely on it
    *(_private(path, stays_with_cluster=True) for path in ceph.KEYRINGS.values()),
    _record(lockout.PATH),
    # Only the cluster that deployed Ceph manages it.
    _generated(ceph.DEPLOYMENT),
    _key(ceph.STORAGE_KEYS, readers=Readers.ROOT),
    _generated("nodes/{node}/ceph.json"),
    _state("priv/ceph-operation.json", readers=Readers.ROOT, rescue=Rescue.DROP, stays_with_cluster=True),
    _state("priv/ceph-operation-status.json", readers=Readers.ROOT, rescue=Rescue.DROP, stays_with_cluster=True),
    _state("ceph/lock.json", rescue=Rescue.DROP, stays_with_cluster=True),
    _generated("ceph/downtime.json"),  # kept by a rescue, so that its noout flags are cleared
)
_JOBS = (
    _record("realm-sync-runs.json"),
    _record("acceptance-test/run.json"),
    _record("acceptance-test/guests/*"),
    _shared(schedules.PATH, without_guest=schedules.without_guest),
    _shared(
        "jobs.cfg",
        nodes=node_lists("job", "node"),
        without_guest=guest_references.without_backup_exclusion,
        without_purged_guest=job_file.without_guest,
    ),
    _shared(
        "replication.cfg",
        restore=Restore.REPLICATION,
        rescue=Rescue.SET_ASIDE_WITH_NOTE,
        nodes=node_lists("job"),
        without_guest=guest_references.without_replication_jobs,
    ),
)
_HA = (
    _shared(
        "ha/resources.cfg",
        restore=Restore.HA_RESOURCES,
        rescue=Rescue.SET_ASIDE_WITH_NOTE,
        nodes=node_lists("ha"),
        without_guest=guest_references.without_ha_resource,
    ),
    _shared(
        "ha/rules.cfg", rescue=Rescue.SET_ASIDE, nodes=node_lists("ha"), without_guest=guest_references.without_ha_rules
    ),
    _shared("ha/groups.cfg", rescue=Rescue.SET_ASIDE, nodes=node_lists("ha")),
    _shared("ha/groups.cfg.old", rescue=Rescue.SET_ASIDE),
    _shared(
        "priv/fence.cfg",
        readers=Readers.ROOT,
        restore=Restore.FENCE_DEVICES,
        rescue=Rescue.SET_ASIDE_WITH_NOTE,
        nodes=node_references.FENCE_DEVICES,
    ),
    _state("ha/manager_status"),
    _state("ha/crm_commands"),
    _state("ha/decisions/*"),
)
# A deleted guest's addresses and port forwards are released by `node/guests/config/address_changes.py`.
_NETWORKS = (
    _shared(sdn.PATHS["zones"], nodes=node_references.zones(sdn.PATHS["zones"])),
    _record(sdn.RUNNING, join=Join.DROP, nodes=node_references.zones(sdn.RUNNING)),
    *(_shared(path) for kind, path in sdn.PATHS.items() if kind != "zones"),
    _shared(sdn.ACCESS),
    _record(sdn.IPAM, readers=Readers.ALL_GUESTS, join=Join.DROP),
    _record(sdn.MAC_CACHE, readers=Readers.ALL_GUESTS),
    _state(sdn.LOCK, readers=Readers.ROOT),  # holds the lock's token
    _shared("firewall/cluster.fw"),
    _record("firewall/trials/*"),
)
_OPTIONS = (
    # The site filters the options for each user.
    _shared(
        "datacenter.cfg",
        restore=Restore.OPTIONS,
        readers=Readers.USERS,
        secrets=Secrets((masks.url_password("(?:http_proxy|template-server)"),), "Sys.Modify"),
        write_privilege="Sys.Modify",
    ),
    _shared(
        "alerts.cfg",
        restore=Restore.ALERTS,
        secrets=Secrets((masks.url_path("url"), masks.value("(?:template|header|body)")), "Sys.Modify"),
        nodes=node_lists("alert"),
        without_guest=alert_settings.without_guest,
    ),
    _private("priv/alerts.cfg"),
    _shared("status.cfg", restore=Restore.METRIC_SERVERS, secrets=Secrets((masks.value("(?:token|otel-headers)"),))),
    _private("priv/metricserver/*.pw"),
)
# Quire does not use these, but a store that was imported from Proxmox VE has them.
_PROXMOX_VE = (
    _shared("vzdump.cron"),
    _entries("notifications.cfg", secrets=Secrets((masks.url_path("url"), masks.value("(?:header|body)")))),
    _entries("sdn/ipams.cfg", secrets=Secrets((masks.value("token"),))),
    _entries("sdn/dns.cfg", secrets=_KEY),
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
    _private("nodes/*/priv/**", join=Join.COPY),
    _private("**.key", join=Join.COPY),
    _private("**.key*", join=Join.COPY),
    *(
        _copied(f"{folder}/**", readers=Readers.ALL_GUESTS, secrets=_ANY_SECRET)
        for folder in ("nodes/*/qemu-server", "nodes/*/lxc")
    ),
    *(
        _record(f"{folder}/**", readers=Readers.ALL_GUESTS, join=Join.COPY, secrets=_ANY_SECRET)
        for folder in ("nodes/*/openvz", "nodes/*/deleted-guests")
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


def secrets_in(path: str) -> Secrets:
    return declaration_of(path).secrets or Secrets(())


def guest_of(path: str) -> int | None:
    """The guest that this file belongs to."""
    found = declaration_of(path).match(path)
    return int(found["guest"]) if found and "guest" in found.re.groupindex else None


def node_of(path: str) -> str:
    """The node whose directory holds this path, or ""."""
    return path.split("/")[1] if path.startswith("nodes/") else ""
