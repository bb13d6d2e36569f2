"""What the sequences cover. A sequence stays in one area, and begins by creating that area's usual objects."""

import re
from dataclasses import dataclass, field

N = "/nodes/{node}"
VM, CT = f"{N}/qemu/{{vmid}}", f"{N}/lxc/{{vmid}}"
_VM = (f"POST {N}/qemu", {"vmid": 100, "memory": 32, "kvm": 0, "scsi0": "one:0.015625,format=qcow2"})
_CT = (f"POST {N}/lxc", {"vmid": 101, "ostemplate": "one:vztmpl/small.tar.gz", "rootfs": "one:0.03125"})
_POOL = ("POST /pools", {"poolid": "blue"})
_NIC = "virtio=BC:24:11:00:00:01,bridge=vmbr0"
_CLOUD_INIT = (f"PUT {VM}/config", {"vmid": 100, "ide2": "one:cloudinit,format=raw", "net0": _NIC})
_ACCESS = (
    ("POST /access/users", {"userid": "alice@pve"}),
    ("POST /access/groups", {"groupid": "blue"}),
    ("POST /access/roles", {"roleid": "blue", "privs": "VM.Audit"}),
)
_REALM = (
    "POST /access/domains",
    {"realm": "blue", "type": "ldap", "server1": "::1", "base_dn": "o=a", "user_attr": "uid"},
)
_BACKUP = (f"POST {N}/vzdump", {"vmid": "100,101", "storage": "one"})
_JOB = ("POST /cluster/backup", {"id": "blue", "schedule": "yearly", "storage": "one", "vmid": 100})
_HA = (
    (f"POST {N}/qemu", _VM[1] | {"vmid": 101}),
    ("POST /cluster/ha/resources", {"sid": "vm:100", "state": "ignored"}),
    ("POST /cluster/ha/rules", {"rule": "blue", "type": "node-affinity", "resources": "vm:100", "nodes": "alpha"}),
)
_SDN = (
    ("POST /cluster/sdn/zones", {"zone": "blue", "type": "simple"}),
    ("POST /cluster/sdn/zones", {"zone": "green", "type": "vxlan", "peers": "192.0.2.1"}),
    ("POST /cluster/sdn/vnets", {"vnet": "blue", "zone": "blue"}),
    ("POST /cluster/sdn/vnets/{vnet}/subnets", {"vnet": "blue", "subnet": "198.51.100.0/24", "type": "subnet"}),
)
_MAPPINGS = tuple(
    (f"POST /cluster/mapping/{kind}", {"id": "blue", "map": [f"node=alpha,{entry}"]})
    for kind, entry in (("pci", "id=8086:1533,path=0000:01:00.0"), ("usb", "id=8086:1533"), ("dir", "path=/var/tmp"))
)
_METRIC_SERVERS = tuple(
    ("POST /cluster/metrics/server/{id}", {"id": name, "type": kind, "server": "127.0.0.1", "port": 9})
    for name, kind in (("blue", "influxdb"), ("green", "graphite"))
)
_GROUP_AND_NODE_RULES = (
    ("POST /cluster/firewall/groups", {"group": "blue"}),
    ("POST /cluster/firewall/groups/{group}", {"group": "blue", "type": "in", "action": "DROP"}),
    (f"POST {N}/firewall/rules", {"type": "out", "action": "ACCEPT"}),
)
_WITHOUT_EVPN = r"(?!advertise-|.*controller|disable-arp|dp-id|exitnodes|fabric|mac$|rt-import|vlan-protocol|vrf-).*"


def _firewall(owner, **given):
    return (
        (f"POST {owner}/firewall/aliases", given | {"name": "blue", "cidr": "192.0.2.7"}),
        (f"POST {owner}/firewall/ipset", given | {"name": "blue"}),
        (f"POST {owner}/firewall/ipset/{{name}}", given | {"name": "blue", "cidr": "192.0.2.7", "nomatch": 1}),
        (f"POST {owner}/firewall/rules", given | {"type": "in", "action": "ACCEPT"}),
    )


_OF_DIRECTORY = (
    r"content.*|nodes|disable|shared|format|prune-backups|max-protected-backups|preallocation|create-.*"
    r"|is_mountpoint|delete|digest|server|enabled|storage|target|type"
)


@dataclass(frozen=True)
class Area:
    """`methods` and `often` are patterns of "METHOD /path". `parameters` limits the optional ones."""

    methods: str
    setup: tuple = ()
    often: str = "^$"
    parameters: str = ""
    usual: dict = field(default_factory=dict)  # by method: the parameters that it nearly always gets, and their values
    files: tuple = ()  # paths and texts to write after the setup, for objects that a standalone node cannot create


AREAS = {
    "users": Area(r" /access(/(users|groups|roles|acl|permissions|tfa|password)|$)", _ACCESS, "^(POST|PUT) "),
    "realms": Area(r" /access/domains| /cluster/jobs($|/realm-sync)", (_REALM,), "^POST "),
    "pools": Area(rf" /pools|GET /cluster/resources|DELETE {VM}$", (_VM, _POOL), " /pools"),
    "storages": Area(
        rf" /storage|GET {N}/storage(/{{storage}}(/status)?)?$", often="^(POST|PUT) ", parameters=_OF_DIRECTORY
    ),
    "volumes": Area(rf" {N}/storage/{{storage}}/content| {VM}/(unlink|resize|move_disk)", (_VM,), "^POST .*content$"),
    "vm-config": Area(rf" {VM}/(config|pending)| {N}/qemu$", (_VM, _POOL), "^(POST|PUT) "),
    "vm-disks": Area(
        rf" {N}/qemu$| {VM}($|/(config|clone|template|resize|move_disk|unlink|snapshot|feature))",
        (_VM, _POOL),
        rf"POST {N}/qemu$|DELETE {VM}$|/clone|/snapshot$",
        r"scsi\[n\]|efidisk0|template|full|storage|format|purge|force|delete|snapname|pool|name|target-.*|snapshot",
    ),
    "vm-power": Area(
        rf" {VM}/(status|config|pending|agent$|sendkey|migrate|snapshot$)| {N}/(qemu$|startall|stopall)|/bulk-action",
        (_VM,),
        "POST .*/status/(start|stop)",
        r"name|memory|cores|onboot|tags|delete|revert|current|full|vms|force|forceStop|hookscript|skiplock|description",
    ),
    "cloud-init": Area(
        rf" {VM}/cloudinit|PUT {VM}/config",
        (_VM, _CLOUD_INIT),
        "/dump|/config",
        r"ci.*|ipconfig\[n\]|nameserver|searchdomain|sshkeys|name|ostype",
    ),
    "containers": Area(
        rf" {N}/lxc$| {CT}($|/(config|pending|clone|template|resize|move_volume|snapshot|feature|migrate|status))",
        (_CT, _POOL),
        f"PUT {CT}/config",
    ),
    "backups": Area(
        rf" {N}/vzdump|/prunebackups|GET {N}/storage/{{storage}}/content$|/content/{{volume}}",
        (_VM, _CT, _POOL, _BACKUP),
        f"POST {N}/vzdump",
    ),
    "restores": Area(
        rf"POST {N}/(qemu|lxc)$| ({VM}|{CT})(/config)?$",
        (_VM, _CT, _POOL, _BACKUP),
        f"POST {N}/(qemu|lxc)$",
        r"force|unique|storage|pool|name|memory|purge|ha-managed|hostname|unprivileged|rootfs|mp\[n\]|net\[n\]",
        {
            f"POST {N}/qemu": {"archive": ("newest-qemu",) * 5 + ("newest-lxc",)},
            f"POST {N}/lxc": {
                "ostemplate": ("newest-lxc",) * 5 + ("newest-qemu",),
                "restore": (1,),
                "storage": ("one", "two"),
            },
        },
    ),
    "jobs": Area(
        r" /cluster/(backup|jobs/schedule-analyze|replication)|/replication",
        (_VM, _POOL, _JOB),
        "^PUT |POST /cluster/backup",
        files=(("replication.cfg", "local: 100-0\n\ttarget beta\n\tschedule yearly\n\tsource alpha\n"),),
    ),
    "firewall": Area(rf" /cluster/firewall| {N}/firewall", (*_firewall("/cluster"), *_GROUP_AND_NODE_RULES), "^POST "),
    "vm-firewall": Area(rf" {VM}/firewall", (_VM, *_firewall(VM, vmid=100)), "^POST "),
    "ct-firewall": Area(rf" {CT}/firewall", (_CT, *_firewall(CT, vmid=101)), "^POST "),
    "ha": Area(r" /cluster/ha($|/(resources|rules|groups))", (_VM, *_HA), "^(POST|PUT) /cluster/ha/(resources|rules)"),
    "sdn": Area(
        r" /cluster/sdn/(zones|vnets)(?!.*/(firewall|ips))|GET /cluster/sdn$", _SDN, "^(POST|PUT) ", _WITHOUT_EVPN
    ),
    "mappings": Area(r" /cluster/mapping", _MAPPINGS, "^(POST|PUT) "),
    "metrics": Area(r" /cluster/metrics($|/server)", _METRIC_SERVERS, "^(POST|PUT|DELETE) "),
    "options": Area(
        rf" /cluster/(options|nextid)| {N}/config|GET (/version|/cluster|/nodes|{N}|{N}/version)$", often="^PUT"
    ),
    "node": Area(
        rf" {N}/dns|GET ({N}/(capabilities|hosts|time|status|subscription)|{CT}/interfaces|/access/ticket)"
        r"|GET /cluster/(status|ha/status|config($|/(apiversion|nodes|totem)))",
        (_CT,),
    ),
}

# These need other hardware or servers, or would stop the node, lock the test out, or wait for minutes.
_NEVER = (
    r"/rrd|websocket|proxy$|/log$|mtunnel|remote_migrate|/sync$|/ha/resources/{sid}/|schedule_now|[^T] .*/tfa/"
    r"|POST .*/migrate$|/bulk-action/guest/migrate"
)
_NEVER_GIVEN = (
    r"PUT /cluster/firewall/options enable|.* (check-connection|verify-certificate|live-restore|stdout|bwlimit|ionice)"
    r"|.*/qemu\S* (start|archive)|.*/lxc (restore|start)|.*/access/domains\S* tfa|.*/vzdump (dumpdir|tmpdir|lockwait)"
    r"|PUT /cluster/replication/\S+ (source|remove_job)|.* (lock-token|confirmation-password|otel-.*)"
    r"|.*/status/\w+ (migrat\w+|stateuri|targetstorage|nets-host-mtu|machine|force-cpu)"
)


def methods_of(area, methods):
    return [each for each in methods if re.search(area.methods, each) and not re.search(_NEVER, each)]


def may_give(area, method, name):
    return not re.fullmatch(_NEVER_GIVEN, f"{method} {name}") and re.fullmatch(area.parameters or ".*", name)
