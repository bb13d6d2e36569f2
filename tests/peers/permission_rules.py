"""Permission rules as data: those that Proxmox VE checks in code, and the calls for which Quire has another one."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import product
from typing import Any

from tests.security.populated import DISK, OWNER

Grants = frozenset[tuple[str, str]]  # (path, privilege)


@dataclass(frozen=True)
class Rule:
    """Any one of the alternatives is sufficient."""

    alternatives: frozenset[Grants]

    def __or__(self, other: Rule) -> Rule:
        return Rule(_minimal(self.alternatives | other.alternatives))

    def __and__(self, other: Rule) -> Rule:
        return Rule(_minimal(frozenset(one | two for one, two in product(self.alternatives, other.alternatives))))

    def blockers(self) -> frozenset[Grants]:
        """The smallest sets of grants without which no alternative is complete."""
        return _minimal(frozenset(map(frozenset, product(*self.alternatives))))


def _minimal(sets: frozenset[Grants]) -> frozenset[Grants]:
    return frozenset(each for each in sets if not any(other < each for other in sets))


def on(path: str, *privileges: str) -> Rule:
    """Any one of the privileges."""
    return Rule(frozenset(frozenset({(path, each)}) for each in privileges))


def over_user(*privileges: str) -> Rule:
    return on("/access/groups", *privileges) | on("/access/groups/staff", *privileges)


ANYONE, ROOT_ONLY = Rule(frozenset({frozenset()})), Rule(frozenset())


def from_check(check: list[Any], values: dict[str, str]) -> Rule:
    """A `check` of the schema, for a call with these parameters that is about another user."""
    match check:
        case ["and" | "or", only]:
            return from_check(only, values)
        case ["and", first, *rest]:
            return from_check(first, values) & from_check(["and", *rest], values)
        case ["or", first, *rest]:
            return from_check(first, values) | from_check(["or", *rest], values)
        case ["perm", path, privileges, "any", 1]:
            return on(_filled(path, values), *privileges)
        case ["perm", path, privileges, "require_param", name]:
            return from_check(["perm", path, privileges], values) if name in values else ROOT_ONLY
        case ["perm", path, privileges]:
            return Rule(frozenset({frozenset((_filled(path, values), each) for each in privileges)}))
        case ["userid-group", privileges, *groups_param]:
            return (
                on("/access/groups", *privileges) if groups_param and "groups" not in values else over_user(*privileges)
            )
        case ["userid-param", "self"]:
            return ROOT_ONLY
        case ["userid-param", privilege]:
            return on("/access/realm/pve", privilege)
        case ["perm-modify", _]:
            return on(values["path"], "Permissions.Modify", "VM.Allocate")
    raise AssertionError(f"unknown check {check}")


def _filled(path: str, values: dict[str, str]) -> str:
    return path.format_map({"node": "", "realm": "pve"} | values).rstrip("/") or "/"


@dataclass(frozen=True)
class Case:
    """One call. `code` is what Proxmox VE requires beyond its schema's `check`, and `quire` is Quire's whole rule if
    it differs. For a filtered list, the rules say who gets a response that contains `shows`."""

    endpoint: str
    code: Rule = ANYONE
    values: dict[str, str] = field(default_factory=dict)
    shows: str = ""
    quire: Rule | None = None
    same_for_tokens: bool = True


NODE, VNET = "/nodes/{node}", "/cluster/sdn/vnets/{vnet}"
VM, CT, STORAGE = f"{NODE}/qemu/{{vmid}}", f"{NODE}/lxc/{{vmid}}", f"{NODE}/storage/{{storage}}"
AUDIT, MODIFY = on("/", "Sys.Audit"), on("/", "Sys.Modify")
NODE_AUDIT, NODE_MODIFY = on("/nodes/alpha", "Sys.Audit"), on("/nodes/alpha", "Sys.Modify")
ALLOCATE, SPACE = on("/storage/local", "Datastore.Allocate"), on("/storage/local", "Datastore.AllocateSpace")
STORAGE_AUDIT = on("/storage/local", "Datastore.Audit")
VM_AUDIT, VM_DISK = on("/vms/100", "VM.Audit"), on("/vms/100", "VM.Config.Disk")
BACKUP, REPLICATE = SPACE & on("/vms/100", "VM.Backup"), on("/vms/100", "VM.Replicate")
ZONE_READ = on("/sdn/zones/zone1", "SDN.Audit", "SDN.Allocate")
VNET_CHANGE = on("/sdn/zones/zone1/vnet1", "SDN.Allocate")
VNET_READ = VNET_CHANGE | on("/sdn/zones/zone1/vnet1", "SDN.Audit")
ZONE_ANY, VNET_ANY = ZONE_READ | on("/sdn/zones/zone1", "SDN.Use"), VNET_READ | on("/sdn/zones/zone1/vnet1", "SDN.Use")
MAPPING = ("Mapping.Audit", "Mapping.Use", "Mapping.Modify")
NEW_GUEST, IN_POOL = on("/vms/900", "VM.Allocate"), on("/pool/lab", "VM.Allocate")
JOIN_POOL = IN_POOL | NEW_GUEST & on("/pool/lab", "Pool.Allocate")
GUEST_ACL = on("/vms/100", "Permissions.Modify", "VM.Allocate")

GUESTS = (
    Case(f"GET {NODE}/qemu", VM_AUDIT, shows="web"),
    Case(f"GET {NODE}/lxc", on("/vms/101", "VM.Audit"), shows="CT101"),
    Case("GET /cluster/resources", VM_AUDIT, shows="qemu/100"),
    Case(f"POST {NODE}/qemu", NEW_GUEST, {"vmid": "900"}),
    Case(f"POST {NODE}/qemu", NEW_GUEST | IN_POOL, {"vmid": "900", "pool": "lab"}, quire=JOIN_POOL),
    Case(f"POST {NODE}/lxc", NEW_GUEST & SPACE, {"vmid": "900", "unprivileged": "1"}),
    Case(
        f"POST {NODE}/lxc",
        (NEW_GUEST | IN_POOL) & SPACE,
        {"vmid": "900", "unprivileged": "1", "pool": "lab"},
        quire=JOIN_POOL & SPACE,
    ),
    Case(f"POST {NODE}/lxc", NEW_GUEST & SPACE & MODIFY, {"vmid": "900", "unprivileged": "0"}),
    *(Case(f"POST {each}/clone", SPACE, {"newid": "900"}) for each in (VM, CT)),
    *(
        Case(f"POST {each}/clone", SPACE, {"newid": "900", "pool": "lab"}, quire=JOIN_POOL & SPACE & source)
        for each, source in ((VM, on("/vms/100", "VM.Clone")), (CT, on("/vms/101", "VM.Clone")))
    ),
    *(Case(f"{each} {VM}/config", on("/vms/100", "VM.Config.CPU"), {"cores": "2"}) for each in ("PUT", "POST")),
    Case(f"PUT {CT}/config", on("/vms/101", "VM.Config.CPU"), {"cores": "2"}),
    *(Case(f"PUT {each}/resize", SPACE) for each in (VM, CT)),
    Case(f"POST {VM}/move_disk", SPACE, {"storage": "local", "format": "qcow2"}),
    Case(f"POST {VM}/move_disk", VM_DISK, {"vmid": "102", "target-vmid": "100", "target-disk": "scsi1"}),
    Case(f"POST {CT}/move_volume", SPACE, {"storage": "local"}),
    Case(f"POST {VM}/status/suspend"),
    Case(f"POST {VM}/status/suspend", VM_DISK & SPACE, {"todisk": "1", "statestorage": "local"}),
    *(
        Case(f"POST {NODE}/{action}", on("/", name) | on("/vms/100", name), {"vms": "100"}, quire=on("/vms/100", name))
        for action, name in (
            ("startall", "VM.PowerMgmt"),
            ("suspendall", "VM.PowerMgmt"),
            ("stopall", "VM.PowerMgmt"),
            ("migrateall", "VM.Migrate"),
        )
    ),
    *(
        Case(f"POST /cluster/bulk-action/guest/{action}", on(path, name), values)
        for action in ("start", "shutdown", "suspend", "migrate")
        for name in ["VM.Migrate" if action == "migrate" else "VM.PowerMgmt"]
        for path, values in (("/", {}), ("/vms/100", {"vms": "100"}))
    ),
    Case(
        "POST /cluster/bulk-action/guest/suspend",
        on("/vms/100", "VM.PowerMgmt") & VM_DISK & SPACE,
        {"vms": "100", "to-disk": "1", "statestorage": "local"},
    ),
    Case(f"GET {NODE}/capabilities/qemu/cpu"),
)
ACCESS = (
    Case("GET /access/users", over_user("User.Modify", "Sys.Audit"), shows=OWNER),
    Case("GET /access/tfa", over_user("User.Modify", "Sys.Audit"), shows=OWNER),
    Case("POST /access/users"),
    Case("POST /access/users", values={"groups": "staff"}),
    Case("PUT /access/users/{userid}", values={"groups": "staff"}),
    Case("PUT /access/users/{userid}", quire=over_user("User.Modify")),
    Case("GET /access/groups", on("/access/groups/staff", "User.Modify", "Sys.Audit", "Group.Allocate"), shows="staff"),
    Case("GET /access/groups/{groupid}", quire=over_user("Sys.Audit", "Group.Allocate")),
    Case("GET /access/acl", on("/access", "Sys.Audit") | GUEST_ACL, shows="/vms/100"),
    Case("PUT /access/acl", values={"users": OWNER, "propagate": "0"}, same_for_tokens=False),
    Case("GET /access/permissions"),
    Case("GET /access/permissions", on("/access", "Sys.Audit"), {"userid": OWNER}),
    Case("GET /pools", on("/pool/lab", "Pool.Audit"), shows="lab"),
    *(Case(f"PUT {each}", GUEST_ACL, {"vms": "100"}) for each in ("/pools", "/pools/{poolid}")),
    Case("PUT /pools", ALLOCATE | on("/storage/local", "Permissions.Modify"), {"storage": "local"}),
)
NODES = (
    Case("GET /cluster/log", on("/", "Sys.Syslog"), shows="this node has started"),
    Case("GET /cluster/tasks", AUDIT, shows="vzdump"),
    Case(f"GET {NODE}/tasks", NODE_AUDIT, shows="vzdump"),
    *(Case(f"GET {NODE}/tasks/{{upid}}/{each}", NODE_AUDIT) for each in ("status", "log")),
    Case(f"DELETE {NODE}/tasks/{{upid}}", NODE_MODIFY),
    *(Case(f"GET {NODE}/{each}", quire=AUDIT | NODE_AUDIT) for each in ("hosts", "config")),
    Case(f"GET {NODE}/hardware/usb", quire=AUDIT | MODIFY),
    *(Case(f"POST {NODE}/disks/{each}", values={"add_storage": "0"}) for each in ("zfs", "lvmthin", "directory")),
    *(
        Case(f"POST {NODE}/disks/{each}", on("/storage", "Datastore.Allocate"), {"add_storage": "1"})
        for each in ("zfs", "lvmthin", "directory")
    ),
    *(
        Case(f"DELETE {NODE}/disks/{each}/{{name}}", rule, {"cleanup-config": cleanup})
        for each in ("zfs", "lvmthin")
        for rule, cleanup in ((ANYONE, "0"), (on("/storage", "Datastore.Allocate"), "1"))
    ),
    *(
        Case(f"GET /cluster/mapping/{each}", on(f"/mapping/{each}/item", *MAPPING), shows="item")
        for each in ("pci", "usb", "dir")
    ),
    Case("GET /cluster/acme/meta", quire=ANYONE),
    Case("GET /cluster/acme/tos"),
    *(
        Case(f"GET /cluster/acme/{each}", values={"directory": "https://127.0.0.1/acme"}, quire=ROOT_ONLY)
        for each in ("meta", "tos")
    ),
)
STORAGES = (
    *(Case(f"GET {each}/storage", STORAGE_AUDIT | SPACE, shows='"local"') for each in ("", NODE)),
    Case(f"GET {STORAGE}/content"),
    Case(f"GET {STORAGE}/content", ALLOCATE | STORAGE_AUDIT & VM_DISK, shows=DISK),
    *(Case(f"{each} {STORAGE}/content/{{volume}}", ALLOCATE | BACKUP) for each in ("GET", "PUT")),
    Case(f"GET {STORAGE}/content/{{volume}}", ALLOCATE | STORAGE_AUDIT & VM_DISK, {"volume": DISK}),
    Case(f"DELETE {STORAGE}/content/{{volume}}", BACKUP),
    Case(f"DELETE {STORAGE}/content/{{volume}}", ALLOCATE, {"volume": DISK}),
    Case(f"GET {STORAGE}/import-metadata", ALLOCATE | STORAGE_AUDIT | SPACE),
    Case(
        f"POST {STORAGE}/oci-registry-pull",
        quire=on("/storage/local", "Datastore.AllocateTemplate")
        & (on("/nodes/alpha", "Sys.AccessNetwork") | AUDIT & MODIFY),
    ),
)
BACKUPS = (
    Case(f"POST {NODE}/vzdump", BACKUP, {"vmid": "100"}),
    Case(f"POST {NODE}/vzdump", BACKUP & MODIFY, {"vmid": "100", "bwlimit": "100"}),
    Case(f"POST {NODE}/vzdump", ROOT_ONLY, {"vmid": "100", "script": "/bin/true"}),
    Case(f"POST {NODE}/vzdump", NODE_MODIFY, {"stop": "1"}, quire=NODE_MODIFY | MODIFY),
    Case(f"POST {NODE}/vzdump", BACKUP, {"vmid": "100", "stop": "0"}),
    Case(
        f"POST {NODE}/vzdump",
        BACKUP & ALLOCATE,
        {"vmid": "100", "prune-backups": "keep-last=1"},
        quire=BACKUP & (ALLOCATE | MODIFY),
    ),
    Case(f"GET {NODE}/vzdump/defaults", STORAGE_AUDIT | SPACE),
    Case(f"GET {NODE}/vzdump/extractconfig", (ALLOCATE | SPACE) & on("/vms/100", "VM.Backup"), quire=ALLOCATE | BACKUP),
    *(Case(f"GET {STORAGE}/file-restore/{each}", ALLOCATE | BACKUP) for each in ("list", "download")),
    Case(f"DELETE {STORAGE}/prunebackups", ALLOCATE),
    Case(f"DELETE {STORAGE}/prunebackups", BACKUP, {"vmid": "100"}),
    *(
        Case(endpoint, rule, {"vmid": "100", "schedule": "weekly", **more})
        for endpoint in ("POST /cluster/backup", "PUT /cluster/backup/{id}")
        for rule, more in ((ALLOCATE, {}), (ROOT_ONLY, {"script": "/bin/true"}))
    ),
    *(Case(f"GET {each}/replication", VM_AUDIT, shows="100-0") for each in ("/cluster", NODE)),
    Case("POST /cluster/replication", REPLICATE),
    Case("GET /cluster/replication/{id}", VM_AUDIT),
    *(Case(f"{each} /cluster/replication/{{id}}", REPLICATE) for each in ("PUT", "DELETE")),
    Case(f"GET {NODE}/replication/{{id}}/status", VM_AUDIT),
    Case(f"GET {NODE}/replication/{{id}}/log", VM_AUDIT | NODE_AUDIT),
    Case(f"POST {NODE}/replication/{{id}}/schedule_now", REPLICATE),
)
NETWORKS = (
    Case("GET /cluster/sdn/zones", ZONE_READ, shows="zone1"),
    Case("GET /cluster/sdn/zones/{zone}", quire=ZONE_READ),
    Case("GET /cluster/sdn/vnets", VNET_READ, shows="vnet1"),
    *(Case(f"GET {VNET}{each}", VNET_READ) for each in ("", "/subnets", "/subnets/{subnet}", "/firewall/rules")),
    *(Case(f"{verb} {VNET}{each}", VNET_CHANGE) for verb in ("PUT", "DELETE") for each in ("", "/subnets/{subnet}")),
    Case(f"POST {VNET}/subnets", VNET_CHANGE),
    Case("GET /cluster/sdn/ipams", on("/sdn/ipams/pve", "SDN.Audit", "SDN.Allocate"), shows="pve", quire=ANYONE),
    Case("GET /cluster/sdn/ipams/{ipam}", quire=ANYONE),
    Case("GET /cluster/sdn/ipams/{ipam}/status", VNET_READ, shows="vnet1"),
    Case(f"GET {NODE}/sdn/zones", on("/sdn/zones/zone1", "SDN.Audit"), shows="zone1", quire=ZONE_ANY | VNET_ANY),
    Case(f"GET {NODE}/sdn/zones/{{zone}}/content", VNET_READ, shows="vnet1", quire=VNET_ANY),
)
INDEXES = (
    "/cluster/backup-info", "/cluster/config", "/cluster/ha", "/cluster/sdn", f"{VNET}/firewall", f"{NODE}/ceph",
    f"{NODE}/sdn/zones/{{zone}}", f"{NODE}/services/{{service}}", STORAGE,
)  # fmt: skip
WITH_STORAGE = on("/storage", "Datastore.Allocate")
CEPH = (
    *(
        Case(each)
        for each in (f"POST {NODE}/ceph/pool", f"DELETE {NODE}/ceph/pool/{{name}}", f"POST {NODE}/ceph/fs/{{name}}")
    ),
    Case(f"POST {NODE}/ceph/pool", WITH_STORAGE, {"add_storages": "1"}),
    Case(f"POST {NODE}/ceph/pool", WITH_STORAGE, {"erasure-coding": "k=2,m=1"}),
    Case(f"DELETE {NODE}/ceph/pool/{{name}}", WITH_STORAGE, {"remove_storages": "1"}),
    Case(f"POST {NODE}/ceph/fs/{{name}}", values={"add-storage": "1"}, quire=MODIFY & WITH_STORAGE),
)
WITHOUT_DATA = (
    *(Case(f"GET {each}", quire=ANYONE) for each in INDEXES),
    *(Case(f"GET /cluster/sdn/{each}") for each in ("controllers", "dns")),
)
CASES = (*GUESTS, *ACCESS, *NODES, *STORAGES, *BACKUPS, *NETWORKS, *CEPH, *WITHOUT_DATA)
