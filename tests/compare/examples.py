"""Valid values that a schema cannot supply. The sets are small, so that steps meet each other's objects."""

from urllib.parse import quote

from tests.compare.state import HOME, HOOKS

NAMES = ("blue", "green", "Red")
USERS = ("alice@pve", "bob@pve", "carol@pam")
VMIDS = (100, 101, 102)
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f alice@example.org"
TEXTS = ("text", "two words", "50% of: a,b;c=d", "Grüße", "first\nsecond", "")
_DISKS = (
    "one:0.015625",
    "one:0.015625",
    "two:0.015625",
    "one:0,import-from=one:import/disk.raw",
    "one:iso/cd.iso,media=cdrom",
)
_NETWORKS = ("192.0.2.0/24", "192.0.2.7", "2001:db8::/64")
_MAIL = ("alice@example.org", "bob@example.org")

# By the name of a format, without "-list".
FORMATS = {
    "pve-vmid": VMIDS,
    "pve-node": ("alpha",),
    "pve-userid": USERS,
    "pve-tokenid": ("alice@pve!blue", "bob@pve!green"),
    "pve-roleid": ("blue", "green", "PVEAuditor", "PVEVMUser"),
    "pve-priv": ("VM.Audit", "Sys.Audit", "VM.PowerMgmt", "Datastore.Audit"),
    "pve-poolid": ("blue", "green", "blue/green"),
    "pve-storage-id": ("one", "one", "two", "three"),
    "pve-storage-content": ("images", "iso", "backup", "rootdir", "snippets"),
    "pve-storage-path": (f"{HOME}/three",),
    "pve-replication-job-id": ("100-0", "101-1"),
    "pve-calendar-event": ("sat 03:00", "mon..fri 02:30", "yearly", "*-01-01 04:00"),
    "pve-day-of-week": ("mon", "sat"),
    "pve-ha-resource-or-vm-id": ("vm:100", "100", "vm:101", "ct:102"),
    "pve-ha-resource-id": ("vm:100", "vm:101"),
    "pve-ha-node": ("alpha", "alpha:2"),
    "pve-fw-addr-spec": (*_NETWORKS, "+blue", "blue", "dc/blue", "+dc/green", "192.0.2.1-192.0.2.9"),
    "pve-fw-dport-spec": ("22", "80,443", "ssh", "1000:2000"),
    "pve-fw-sport-spec": ("22", "1000:2000"),
    "pve-fw-protocol-spec": ("tcp", "tcp", "udp", "icmp", "6"),
    "pve-fw-icmp-type-spec": ("echo-request",),
    "pve-fw-conntrack-helper": ("ftp", "sip"),
    "pve-iface": ("vmbr0", "net0"),
    "pve-bridge-id": ("vmbr0",),
    "pve-startup-order": ("order=1", "2", "up=3,order=4,down=5"),
    "pve-hotplug-features": ("0", "1", "network,disk", "usb"),
    "pve-qm-bootdisk": ("scsi0",),
    "pve-qm-bootdev": ("scsi0", "net0", "ide2"),
    "pve-cpuset": ("0", "0-1"),
    "pve-ct-timezone": ("host", "Europe/Vienna"),
    "pve-lxc-mp-string": ("/data", "/srv/files"),
    "pve-lxc-dev-string": ("/dev/null",),
    "pve-volume-id": ("one:snippets/user.yaml",),
    "pve-sdn-subnet-id": ("blue-198.51.100.0-24", "green-198.51.100.0-24"),
    "pve-sdn-ipam-id": ("pve",),
    "pve-tag": ("web", "db", "Prod", "a.b"),
    "disk-size": ("12M", "1G"),
    "dns-name": ("web", "db.example.org", "Mail"),
    "address": ("127.0.0.1",),
    "lxc-ip-with-ll-iface": ("192.0.2.53", "2001:db8::53"),
    "ip": ("192.0.2.1", "192.0.2.2"),
    "ipv4": ("192.0.2.1",),
    "ipv6": ("2001:db8::1",),
    "pve-ipv4-config": ("192.0.2.10/24", "dhcp"),
    "pve-ipv6-config": ("2001:db8::10/64", "auto", "dhcp"),
    "CIDR": _NETWORKS[::2],
    "IPorCIDR": _NETWORKS,
    "IPorCIDRorAlias": (*_NETWORKS, "blue"),
    "mac-addr": ("BC:24:11:00:00:02", "bc:24:11:00:00:0a"),
    "mac-prefix": ("BC:24:11", "02:00"),
    "email": _MAIL,
    "email-opt": (*_MAIL, ""),
    "email-or-username": (*_MAIL, "root"),
    "ldap-simple-attr": ("uid", "person"),
    "graphite-path": ("proxmox", "site.one"),
    "urlencoded": (quote(KEY, safe=""),),
}

# By a pattern of "METHOD /path name". The name of a property is "parameter.property". The first match counts.
PARAMETERS = {
    r".* node": ("alpha",),
    r".*/lxc/\S+ (disk|volume|target-volume)": ("rootfs", "rootfs", "mp0"),
    r".* (target-)?digest": ("0" * 40,),
    r".* (archive|volume)": ("newest-qemu", "newest-qemu", "newest-lxc"),
    r".*[ .]remove-vanished": ("none", "acl;entry"),
    r"POST .*/content/\S+ target": ("100/vm-100-disk-7.raw", "two:101/vm-101-disk-7.raw"),
    r".*/firewall/aliases\S* (name|rename)": NAMES,
    r".*/firewall/\S+ (name|rename|group)": NAMES[:2],  # Proxmox VE cannot find these again if they have capitals
    r".* /cluster/backup\S* id": NAMES,
    r".* dhcp-range\.start-address": ("198.51.100.100",),
    r".* dhcp-range\.end-address": ("198.51.100.150",),
    r"POST /cluster/replication target": ("beta",),
    r".* (tmpdir|dumpdir|exclude-path)": ("/var/tmp",),
    r".* is_mountpoint": ("no", "/proc"),
    r".* content-dirs": ("iso=images-iso", "backup=archives"),
    r".* acme\.domains|.*\.domain": ("pve.example.org",),
    r".*/ha/resources\S* state": ("started", "stopped", "disabled", "ignored"),
    r"GET .*/ha/rules resource": ("vm:100", "vm:101"),
    r".*/sdn/\S+ tag": (10, 20),
    r".*/access/\S+ userid": USERS,
    r".*/access/(acl|permissions) path": ("/vms/102", "/storage/two", "/pool/green", "/nodes/alpha", "/vms/102/"),
    r".* (password|cipassword)": ("compare-secret",),
    r".* expire": (0, 4102444800),
    r".* (base|bind|group)_dn": ("dc=example,dc=org", "ou=people, dc=example, dc=org"),
    r".*/access/users\S* keys": ("x", "JBSWY3DPEHPK3PXP"),
    r".* user_attr": ("uid",),
    r".* issuer-url": ("https://127.0.0.1:9",),
    r".* (http_proxy|url|.*\.origin)": ("http://127.0.0.1:9",),
    r".*/domains type": ("ldap", "ldap", "ad", "openid"),
    r"POST /storage type": ("dir",),
    r".* /storage\S* storage": ("three", "three", "two"),
    r".*/sdn/zones type": ("simple", "vxlan", "vxlan", "vlan"),
    r"POST .*/sdn/zones zone": ("green", "red"),
    r".*/sdn/\S+ (zone|vnet)": ("blue", "green"),
    r"POST .*/subnets subnet": ("198.51.100.0/24", "203.0.113.0/24", "2001:db8::/64"),
    r".*/subnets\S* gateway": ("198.51.100.1", "203.0.113.1"),
    r".*/sdn/\S+ alias": TEXTS[:3],  # Proxmox VE drops one with umlauts when it next reads the file
    r".*/sdn/\S+ mtu": (1400, 9000),
    r".*/sdn/\S+ vxlan-port": (4790,),
    r".*/sdn/\S+ ipam": ("pve",),
    r".*/metrics/\S+ type": ("influxdb", "graphite"),
    r".*/metrics/\S+ port": (9,),
    r".* (bridge|net\[n\]\.bridge)": ("vmbr0",),
    r".*/lxc\S* net\[n\]\.name": ("eth0", "eth1"),
    r".*/lxc\S* (rootfs|mp\[n\])\.volume": ("one:0.03125", "two:0.03125"),
    r".*/qemu\S* (ide|sata|scsi|virtio)\[n\]\.file": (*_DISKS, "none,media=cdrom"),
    r".*/qemu\S* (efidisk0|tpmstate0)\.file": ("one:1",),
    r".*/qemu\S* cdrom": ("one:iso/cd.iso", "none"),
    r".*/qemu\S* cpu\.cputype": ("kvm64", "qemu64", "x86-64-v2-AES"),
    r".*/qemu\S* machine\.type": ("q35", "pc", "pc-i440fx-7.2"),
    r".*/qemu\S* smbios1\.uuid|.* vmgenid": ("11111111-2222-3333-4444-555555555555",),
    r".* (memory|memory\.current|swap|balloon)": (32, 64),
    r".* ostemplate": ("one:vztmpl/small.tar.gz",),
    r".* ssh-public-keys": (KEY,),
    r".* hookscript": ("one:snippets/hook.sh",),
    r".* script": tuple(f"{HOME}/one/snippets/{each}.sh" for each in HOOKS),
    r".* notes-template": ("{{guestname}}", "{{vmid}} on {{node}}"),
    r".* starttime": ("03:00",),
    r".* (snapname|snapshot)": ("blue", "green"),
    r".*/qemu/\S+ (disk|target-disk|idlist)": ("scsi0", "scsi0", "scsi1", "unused0"),
    r".*/resize size": ("+1M", "64M", "1M"),
    r"POST .*/content size": ("1M", "1024"),
    r"POST .*/content filename": ("vm-100-disk-5.raw", "vm-100-disk-6.qcow2", "vm-101-disk-0.raw", "vm-100-extra"),
    r".*/sendkey key": ("ret",),
    r".*/lxc/\S+ timeout": (10,),  # unlike the VMs, a container does shut down
    r".* (timeout|force-stop-timeout)": (1,),
    r".*/firewall/\S+ pos|.* moveto": (0, 0, 1, 2),
    r".*/firewall/\S+ action": ("ACCEPT", "DROP", "REJECT", "blue"),
    r".*/firewall/\S+ macro": ("SSH", "HTTP", "ping"),
    r".*/mapping/dir\S* map\.path": (HOME,),
    r".*/mapping/pci\S* map\.path": ("0000:01:00.0",),
    r".*/mapping/usb\S* map\.path": ("1-2", "3-1.4"),
    r".*/mapping/\S+ map\.id": ("8086:1533",),
    r".* (comment|description|notes|firstname|lastname|alias)": TEXTS,
}

# Parameters that a schema calls optional, but without which most calls fail or wait. Patterns as above.
USUAL = (
    r"POST /access/domains (base_dn|user_attr|server1)|.* /pools poolid|PUT /access/acl users"
    r"|POST /storage path|POST \S+/lxc rootfs|.*/(vzdump|backup) (vmid|storage)|.*/vzdump script"
    r"|POST /cluster/backup (id|schedule)|POST /cluster/ha/rules (nodes|resources)|POST /cluster/sdn/zones peers"
    r"|.*/status/(shutdown|reboot) timeout|.*/(stopall|guest/shutdown) timeout|.* net\[n\]\.(bridge|model)"
    r"|.*/move_(disk|volume) storage|.*/prunebackups prune-backups|POST \S+/realm-sync/\S+ (realm|scope)"
    r"|.* ipconfig\[n\]\.ip|POST \S+/qemu scsi\[n\]|PUT /access/roles/\S+ privs|PUT /cluster/mapping/\S+ map"
)

# Candidates for a text that the schema describes only by a pattern.
ANYTHING = (*NAMES, "1", "0", "x=1", "1;2", "+aes", "0644", "1234:5678", "01:00.0", "socket", "noatime", "10/second")
INVALID = ("", "no such!", -1, "x" * 300, 1.5, "99999999999", "true", " 1")
