"""A valid request for every endpoint, and the objects that those requests refer to.

Tables are keyed by a pattern for `METHOD /path`, and later rows override earlier ones. Values are `name=value` words.
"""

from __future__ import annotations

import re
import shlex
from functools import cache
from typing import Any, get_args

from datacenter.api import parameters
from datacenter.api.endpoint import Endpoint

ROOT, ADMINISTRATOR = "root@pam", "admin@pve"
FILES = ("vztmpl/a.tar.gz", "iso/a.iso", "snippets/a.yaml", "import/a.ova")
_NODE = "/nodes/{node}"
_VM, _CT = f"{_NODE}/qemu/{{vmid}}", f"{_NODE}/lxc/{{vmid}}"
_URL = "https://127.0.0.1:1/a"
_NOTIFIED = ("smtp", "sendmail", "gotify", "webhook", "matchers")
_KEY = "ssh-ed25519%20AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA%20a"


@cache
def _words(text: str) -> dict[str, str]:
    return dict(word.split("=", 1) for word in shlex.split(text))


# The value of a parameter with this name, if it is required or is the one being varied
_DEFAULTS = _words(f"""
    node=alpha nodes=alpha target=beta vmid=100 vms=100 exclude=100 storage=local targetstorage=local:local pos=0
    userid=old@pve users=old@pve username=old@pve password=long-enough roles=PVEAuditor privs=VM.Audit upid=<upid>
    email=a@localhost.localdomain mailto=a@localhost.localdomain contact=a@localhost.localdomain path=/
    url={_URL} redirect-url={_URL} directory={_URL} issuer-url={_URL} template-server={_URL}
    server=127.0.0.1 server1=127.0.0.1 server2=127.0.0.1 hostname=localhost monhost=127.0.0.1:1 address=127.0.0.9
    link0=127.101.0.9,priority=1 fingerprint={":".join(["AB"] * 32)} migration_network=127.0.0.0/8 peers=127.0.0.9
    cidr=10.0.0.0/24 source=10.0.0.1 dest=10.0.0.1 dport=1:65535 sport=1:65535 proto=6 icmp-type=8 gateway=10.0.0.1
    cidr6=fd00::1/64 extra-cidrs=10.2.0.1/24 bridge_vids=2-4094 vlans=1-500 mac=BC:24:11:00:00:01 netmask=24
    routed-cidrs=10.3.0.0/24 http_proxy=http://127.0.0.1:1
    log_ratelimit=enable=1,rate=1/second,burst=5 dhcp-range=start-address=10.0.0.10,end-address=10.0.0.20
    schedule='mon..fri 0..23:0/1' starttime=02:00 dow=mon prune-backups=keep-last=1,keep-daily=1 bwlimit=default=1
    fleecing=enabled=1,storage=local performance=max-workers=1 notes-template={{{{guestname}}}} exclude-path=/a
    disk=scsi0 idlist=scsi0 size=+1G archive=<backup> volume=<backup> revision=<revision> delete=comment timezone=UTC
    sid=vm:101 after=vm:101 resources=vm:101 off=beta split=alpha/beta links=0 since='2026-01-01 00:00' until=2026-01-02
    acme=account=old,domains=a.localhost acmedomain0=domain=a.localhost wakeonlan=mac=BC:24:11:00:00:01
    scsi0=file=local:1 ide0=file=local:1 sata0=file=local:1 virtio0=file=local:1 efidisk0=file=local:1
    tpmstate0=file=local:1 unused0=file=local:100/vm-100-disk-9.raw cdrom=local:iso/a.iso net0=model=virtio,bridge=vmbr0
    rootfs=volume=local:1 mp0=volume=local:1,mp=/a dev0=path=/dev/null hookscript=local:snippets/a.yaml
    numa0=cpus=0,memory=512 hostpci0=host=01:00.0 usb0=host=1-2 virtiofs0=dirid=old audio0=device=AC97 affinity=0-9999
    ipconfig0=ip=10.0.0.2/24 nameserver=127.0.0.1 sshkeys={_KEY} machine=type=pc-q35-7.2 hotplug=disk env=A=1
    memory=current=512 startdate=2026-01-01T00:00:00 bootdisk=scsi0 serial0=/dev/ttyS0 content-dirs=iso=a
""")
# The same for the options in a property string
OPTIONS = _words("""
    file=local:1 volume=local:1 size=1G import-from=local:100/vm-100-disk-0.qcow2 trunks=1-4094 cpus=0-9999
    hostnodes=0-9999 flags=+aes order=scsi0 host=01:00.0 mp=/a path=/dev/null idmap=u:0:100000:1 mountoptions=noatime
    ip=10.0.0.2/24 ip6=fd00::2/64 user=local:snippets/a.yaml color-map=a:000000 domains=a.localhost rate=1/second
""")

# Sent with every request. The pattern may also match the parameter being varied, which follows the path.
_GIVEN = {
    "/lxc": "vmid=200 disk=rootfs volume=rootfs",
    "/lxc.* net0$": "net0=name=eth0,bridge=vmbr0",
    "POST .*/(qemu|lxc) ": "vmid=300 ostemplate=local:vztmpl/a.tar.gz rootfs=volume=local:1",
    "(PUT|POST) .*vmid}/config ": "onboot=1",
    "/qemu.* numa0$": "numa=1",
    "POST .*/snapshot ": "snapname=new",
    "/template |/migrate |/move_|/unlink": "vmid=102",
    "/lxc.*(/template |/migrate |/move_)": "vmid=202",
    "/deploy ": "vmid=104 newid=300",
    "/move_": "storage=old",
    "POST .*/agent ": "command=ping",
    "POST .*/content/{volume} ": "volume=local:100/vm-100-disk-9.raw target=100/vm-100-copy.raw target_node=alpha",
    "/metrics/export": "node-list=alpha",
    "/sendkey": "key=ctrl-alt-f1",
    "/deleted-guests": "vmid=103",
    "POST .*/firewall/(rules|groups/{group}) ": "type=in action=ACCEPT",
    "/firewall/.* [sd]port$": "proto=tcp",
    "/firewall/.* icmp-type$": "proto=icmp",
    "POST .*/firewall/(aliases|ipset|groups) ": "name=new group=new",
    "POST .*/ipset/{name} ": "cidr=10.1.0.0/24",
    "DELETE .*/(ipset/{name}|firewall/groups/{group}) ": "force=1 group=empty",
    "/firewall/(reach|try)": "from=alpha to=beta dest=127.0.0.1 dport=1",
    "/network/{iface}": "iface=vmbr0 type=bridge",
    "POST .*/network ": "iface=vmbr1 type=bridge",
    "POST .*/network (slaves|bond.*)$": "iface=bond1 type=bond slaves=eno2",
    "POST .*/network vlan.*$": "iface=vlan5 type=vlan vlan-raw-device=eno2",
    "/network.* bridge_vids$": "bridge_vlan_aware=1",
    "node}/bridges": "bridge=vmbr2 port=eno3",
    "/network-rollout": (
        """changes='[{"node":"alpha","action":"update","iface":"vmbr0","settings":{"type":"bridge","mtu":1500}}]'"""
    ),
    "/sdn/": "subnet=old-10.0.0.0-24 id=tcp-8080",
    "/ips ": "ip=10.0.0.5 mac=BC:24:11:00:00:01",
    "DELETE .*/sdn/(zones|vnets)/{[a-z]+} ": "zone=empty vnet=empty",
    "/ipams/": "ipam=pve",
    "POST .*/sdn/zones ": "zone=new type=simple",
    "POST .*/sdn/zones (peers|vxlan-port)$": "type=vxlan peers=127.0.0.9",
    "POST .*/sdn/vnets ": "vnet=new",
    "POST .*/subnets ": "subnet=10.1.0.0/24",
    "POST .*/port-forwards ": "port=8081 target-address=10.0.0.5",
    "POST .*/ips ": "ip=10.0.0.6 mac=BC:24:11:00:00:02",
    "POST /access/(users|groups|roles|domains) ": "userid=new@pve groupid=new roleid=new realm=new",
    "POST /access/domains ": "type=ldap server1=127.0.0.1 base_dn=dc=a user_attr=uid",
    "POST .*/token/": "tokenid=new",
    "/access/(tfa|password)": "type=recovery id=recovery password=long-enough confirmation-password=long-enough",
    "POST /access/tfa.* (totp|value)$": (
        f"type=totp description=a value=123456 'totp=otpauth://totp/a?secret={'A' * 32}&digits=6&period=30'"
    ),
    "POST /access/domains (acr|aud|client|groups-|issuer|prompt|scopes|username)": (
        f"type=openid server1= base_dn= user_attr= issuer-url={_URL} client-id=a"
    ),
    "PUT /access/domains/{realm} (acr|aud|client|groups-|issuer|prompt|scopes|username)|/openid/": "realm=sso",
    "POST /access/tfa": f"userid={ADMINISTRATOR}",
    "/preflight": f"nonce={'1' * 32}",
    "/network.* netmask$": "address=10.3.0.1",
    "/network.* netmask6$": "address6=fd00::1",
    "/sync ": "scope=both",
    "/config/nodes/": "node=beta",
    "POST /cluster/config/(nodes/{node}|preflight) ": "node=gamma port=8006 link0=127.101.0.3 link1=127.101.1.3",
    "/links/history": "peer=beta",
    "/config/links(/plan|/repair)? ": "link0=alpha=127.101.5.1,beta=127.101.5.2,priority=1",
    "/certificates/custom": "key=a",
    "/services/": "service=corosync",
    "/scan/ceph": "monhost=127.0.0.1:1",
    "/import-metadata": "volume=import/a.ova",
    "PUT /access/acl": "users=old@pve",
    "/alerts/settings/": f"type=webhook url={_URL}",
    "/notifications/endpoints/s": "from-address=a@localhost.localdomain mailto=a@localhost.localdomain",
    "/notifications/endpoints/gotify": f"server={_URL}",
    "/notifications/endpoints/": "disable=1",
    "/notifications/matchers": "target=mail-to-root match-field=exact:type=a match-severity=info match-calendar=9-17",
    **{f"/notifications/.*{kind}": f"name=old-{kind}" for kind in _NOTIFIED},
    "POST /cluster/notifications": "name=new",
    "/notifications/targets/": "name=old-gotify",
    "/acme/": f"directory={_URL}",
    "/metrics/server/": "type=influxdb server=127.0.0.1 port=1 disable=1",
    "POST .*/metrics/server/": "id=new",
    "/metrics/server/.* (proto|path)$": "type=graphite",
    "POST .*/acme/plugins ": "id=new type=standalone",
    "POST (/storage|.*/scan/test) ": "storage=new type=dir path=/tmp/new",
    "POST /storage (server|export|options)$": "type=nfs path= server=127.0.0.1 export=/a",
    "POST /storage (share|domain|smbversion|subdir|username|password)$": (
        "type=cifs path= server=127.0.0.1 share=a username=a password=a"
    ),
    "POST /storage (monhost|keyring|namespace|data-pool|krbd)$": "type=rbd path= monhost=127.0.0.1:1 pool=a",
    "POST /storage (vgname|thinpool)$": "type=lvmthin path= vgname=a thinpool=a",
    "POST /storage (pool|blocksize|sparse|mountpoint)$": "type=zfspool path= pool=a",
    "/alerts/settings/.* (server|port|mode|username|mail.*)$": (
        "type=smtp id=new url= server=127.0.0.1 mailfrom=a@localhost.localdomain mailto=a@localhost.localdomain"
    ),
    "/alerts/settings/.* (about|node|until)$": "type=silence id=new url= until=4000000000",
    "/alerts/settings/.* threshold$": "type=rule id=latency url=",
    " /storage/{storage}": "storage=old",
    "/disks/": "disk=/dev/sdb device=/dev/sdb devices=/dev/sdb name=new",
    "POST /pools ": "poolid=new",
    "POST .*/content ": "filename=vm-100-disk-8.raw size=1G",
    "/download-url": "filename=b.iso",
    "/oci-registry-pull": "reference=127.0.0.1:1/a:1",
    "/mdev": "pciid=0000:01:00.0",
    "/mapping/pci": "map=node=alpha,path=0000:01:00.0,id=10de:2231,iommugroup=14",
    "/mapping/usb": "map=node=alpha,id=10c4:ea60,path=1-2",
    "/mapping/dir": "map=node=alpha,path=/tmp",
    "POST .*/mapping/": "id=new",
    "POST /cluster/snapshot-schedules ": "id=new all=1 keep-last=1 schedule=2099-01-01",
    "POST /cluster/snapshot-schedules (vmid|pool|tag)$": "all=",
    "/realm-sync/": "id=people schedule=2099-01-01",
    "POST .*/realm-sync/": "id=new",
    "/delsnapshots ": "snapshots=100:old",
    "POST .*/(vzdump|backup) ": "id=new vmid=100 storage=local schedule=2099-01-01",
    "POST .*/(vzdump|backup) (exclude|all)$": "vmid= all=1",
    "POST .*/(vzdump|backup) (pool|tag)$": "vmid=",
    "/cluster/backup.* (starttime|dow)$": "schedule= starttime=02:00",
    "/file-restore": "filepath=/",
    "/replication": "id=101-0",
    "POST /cluster/replication ": "id=102-0 disable=1",
    "POST .*/ha/resources ": "sid=vm:102 state=ignored",
    "POST .*/ha/groups ": "group=new nodes=alpha:1",
    "POST .*/ha/rules ": "rule=new type=node-affinity resources=vm:101 nodes=alpha:1 disable=1",
    "/ha/(nodes|fence-devices)/": "name=beta confirm=beta agent=fence_dummy",
    "/ceph/": "osdid=0 dev=/dev/sdd monid=alpha id=alpha pg_num=8 network=127.20.0.0/24 config-keys=global:fsid",
    "/ceph/(stop|restart) ": "service=osd.0 force=1",
    "/ceph/cmd-safety": "id=0",
    "/ceph/(add|retire)-node": "name=beta",
    "/ceph/operation": "id=",
    "/ceph/restart-bulk": "dry-run=1",
    "POST .*/ceph/(pool |fs/|mds/)": "name=new",
    "/ceph/pool erasure-coding$": "erasure-coding=k=2,m=1",
    "/ceph/osd db_": "db_dev=/dev/sde",
    "/ceph/osd wal_": "wal_dev=/dev/sde",
    "/quire/store/(file|diff|restore)": "path=old",
}

SETUP = (
    f"POST /access/users userid={ADMINISTRATOR} password=long-enough",
    f"PUT /access/acl users={ADMINISTRATOR} roles=Administrator",
    f"PUT /cluster/options template-server={_URL}",
    "POST /access/users userid=old@pve password=long-enough",
    "POST /access/users/{userid}/token/{tokenid} tokenid=old",
    "POST /access/groups groupid=old",
    "POST /access/roles roleid=old",
    "POST /access/domains realm=old",
    f"POST /access/domains realm=sso type=openid server1= base_dn= user_attr= issuer-url={_URL} client-id=a",
    "POST /access/tfa/{userid} userid=old@pve",
    "POST /pools poolid=old",
    "POST /storage storage=old path=/tmp/old content=images,rootdir",
    *(
        f"POST {_NODE}/qemu vmid={vmid} scsi0=local:1,format=qcow2 ide2=local:cloudinit "
        "net0=virtio,bridge=vmbr0 serial0=socket agent=1"
        for vmid in range(100, 105)
    ),
    *(f"POST {_NODE}/lxc vmid={vmid}" for vmid in (200, 202)),
    f"DELETE {_VM} vmid=103",
    f"POST {_VM}/template vmid=104",
    f"POST {_NODE}/storage/{{storage}}/content filename=vm-100-disk-9.raw",
    *(f"POST {guest}/snapshot snapname=old" for guest in (_VM, _CT)),
    f"POST {_NODE}/vzdump vmid=100,200",
    *(
        f"POST {place}/firewall/{rest}"
        for place in ("/cluster", _VM, _CT)
        for rest in ("rules", "aliases name=old", "ipset name=old", "ipset/{name} cidr=10.0.0.0/24")
    ),
    f"POST {_NODE}/firewall/rules",
    *(f"POST /cluster/firewall/groups{rest}" for rest in (" group=old", " group=empty", "/{group}")),
    "POST /cluster/sdn/zones zone=old ipam=pve dhcp=dnsmasq",
    "POST /cluster/sdn/zones zone=empty",
    *(f"POST /cluster/sdn/vnets vnet={name}" for name in ("old", "empty")),
    "POST /cluster/sdn/vnets/{vnet}/subnets subnet=10.0.0.0/24 gateway=10.0.0.1 snat=1",
    "POST /cluster/sdn/port-forwards port=8080",
    "PUT /cluster/sdn",
    "POST /cluster/sdn/vnets/{vnet}/ips ip=10.0.0.5 mac=BC:24:11:00:00:01",
    "PUT /cluster/alerts/settings/{type}/{id} disable=1",
    *(f"POST /cluster/notifications/endpoints/{kind} name=old-{kind}" for kind in _NOTIFIED[:-1]),
    "POST /cluster/notifications/matchers name=old-matchers",
    "POST /cluster/acme/plugins id=old",
    "POST /cluster/metrics/server/{id} id=old",
    *(f"POST /cluster/mapping/{kind} id=old" for kind in ("pci", "usb", "dir")),
    "POST /cluster/backup id=old",
    "POST /cluster/snapshot-schedules id=old",
    "POST /cluster/jobs/realm-sync/{id} id=people",
    "POST /cluster/replication id=101-0",
    "POST /cluster/ha/resources sid=vm:101",
    "POST /cluster/ha/rules rule=old",
    "POST /cluster/ha/groups group=old",
)
CEPH_SETUP = tuple(
    f"POST {_NODE}/ceph/{rest}"
    for rest in (
        *("install", "init size=1", "mon/{monid}", "osd dev=/dev/sdc", "pool name=old"),
        *("mds/{name} name=alpha", "mds/{name} name=old", "fs/{name} name=old"),
    )
)

# These wait for a person or for a peer's daemon, so they are canceled once they have begun.
WAITING = re.compile(r"proxy$|POST .*/(bridges|apt/.*|access/ticket)$|/cluster/(config/|sdn$|network-rollout$)|/time$")
_RUNNING = "(status/(stop|shutdown|reboot|reset|suspend|resume)|agent[/ ]|sendkey|[a-z]+proxy|interfaces)"
BEFORE = {
    f"/qemu/.*/{_RUNNING}": [f"POST {_VM}/status/start"],
    f"/lxc/.*/{_RUNNING}": [f"POST {_CT}/status/start"],
}
# After a request has succeeded: use what it stored, and undo what `Node.restore` does not.
AFTER = {
    f"PUT {_VM}/config": [f"GET {_VM}/config", f"POST {_VM}/status/start", "GET /cluster/resources"],
    f"PUT {_CT}/config": [f"GET {_CT}/config", f"POST {_CT}/status/start", "GET /cluster/resources"],
    "(PUT|POST|DELETE) .*/network[ /]": [f"GET {_NODE}/network", f"DELETE {_NODE}/network"],
    "(PUT|POST) .*/firewall/": ["GET /cluster/firewall/reach"],
    "PUT /quire/store/file": [
        "GET /cluster/resources",
        *(
            step.replace("@", guest)
            for guest in (_VM, _CT)
            for step in ("GET @/config", "PUT @/config", "POST @/status/start", "POST @/status/shutdown")
        ),
    ],
    "PUT /cluster/options": ["GET /cluster/options", "GET /cluster/nextid"],
    "(PUT|POST) /cluster/backup": ["GET /cluster/backup", "GET /cluster/jobs/calendar"],
    "(PUT|POST) /cluster/replication": [f"GET {_NODE}/replication"],
    "(PUT|POST) /cluster/ha": ["GET /cluster/ha/status/overview"],
    "(PUT|POST) /storage": ["GET /storage"],
    "(PUT|POST) /access/users": ["GET /access/users"],
    "(PUT|POST) /access/domains": ["GET /access/domains"],
    "POST .*/content ": [f"GET {_NODE}/storage/{{storage}}/content"],
}


def label(endpoint: Endpoint) -> str:
    return f"{endpoint.method} {endpoint.path}"


def value(endpoint: Endpoint, name: str) -> Any:
    """A valid value for a parameter."""
    return request(endpoint, name).get(name) or _default(endpoint, name)


@cache
def request(endpoint: Endpoint, varied: str = "") -> dict[str, Any]:
    """The parameters of a valid request, in which the parameter `varied` has an effect. Do not change the result."""
    given = {
        name: _default(endpoint, name)
        for name, field in parameters.fields_of(endpoint.parameters).items()
        if field.required
    }
    for pattern, text in _GIVEN.items():
        if re.search(pattern, f"{label(endpoint)} {varied}"):
            given |= _words(text)
    return {
        name: each for name, each in given.items() if each != "" and name in parameters.types_of(endpoint.parameters)
    }


def _default(endpoint: Endpoint, name: str) -> Any:
    """The first candidate that the parameter's type allows. The objects of `SETUP` are named `old`."""
    wanted = parameters.types_of(endpoint.parameters)[name]
    if _DEFAULTS.get(name, "").startswith("<"):
        return _DEFAULTS[name]
    for candidate in (
        _DEFAULTS.get(name),
        "old",
        *get_args(wanted),
        "1",
        "5900",
        "127.0.0.1",
        *("1" * size for size in (16, 32, 40)),
    ):
        try:
            parameters.converted(candidate, wanted)
        except ValueError:
            continue
        return candidate
    return "old"


def steps(table: dict[str, list[str]], endpoint: Endpoint) -> list[str]:
    return [step for pattern, found in table.items() if re.search(pattern, f"{label(endpoint)} ") for step in found]


def read_step(step: str) -> tuple[str, str, dict[str, str]]:
    """The method, the path, and the parameters that differ from the endpoint's example."""
    method, path, rest = f"{step} ".split(" ", 2)
    return method, path, _words(rest)
