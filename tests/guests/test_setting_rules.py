"""Which values a setting takes, who may change it, and when the change applies."""

from cluster.errors import InvalidInput
from cluster.guests import boot_order, container, creation, restrictions, schema
from cluster.guests.agent import may_freeze
from cluster.guests.changes import change
from cluster.guests.cloud_init_documents import Documents
from cluster.guests.cloud_init_origin import Dns
from cluster.guests.keys import Kind
from cluster.guests.privileges import privileges_for
from cluster.guests.start_options import StartOptions
from cluster.guests.tags import TagAccess
from tests.guests.tables import config, outcome, rows

LIMITS = f"""
    qemu | cores | % | 1 4096 | 0 4097
    qemu | shares | % | 0 50000 | 50001
    qemu | cpuunits | % | 262144 | 262145
    qemu | cpu | phys-bits=% | 8 64 host | 7 65
    qemu | name | % | a-1.b {"a" * 63} | -a a- a_b {"a" * 64}
    qemu | net0 | virtio,% | mtu=65520 queues=64 trunks=1-4094 | mtu=65521 queues=65 trunks=4095
    qemu | net0 | virtio=%:00:00:00:00:01 | 02 fe | 01 ff
    qemu | net0 | virtio,bridge=% | {"b" * 15} | {"b" * 16}
    qemu | vga | memory=% | 512 | 513
    qemu | startdate | 2026-% | 12-31T23:59:59 | 13-01 01-32 01-01T24:00:00
    qemu | scsi0 | s:1,% | vendor=12345678 werror=enospc | vendor=123456789 rerror=enospc
    qemu | hostpci0 | % | 01:00.7 mapping=a | 01:00.8 01:00,mapping=a pcie=1
    qemu | ipconfig0 | % | ip6=::2/64,gw6=::1 | ip=auto ip=192.0.2.5/24,gw6=::1 ip6=::2/64,gw6=192.0.2.1
    lxc | memory | % | 16 | 15
    lxc | tty | % | 0 6 | 7
    lxc | cpuunits | % | 500000 | 500001
    lxc | net0 | name=e,% | mtu=65535 gw6=::1 | mtu=65536 gw=::1 gw6=::1/64 gw6=192.0.2.1
    lxc | dev0 | /dev/a,mode=% | 0660 777 | 0680 1777"""


def test_values_on_both_sides_of_each_limit():
    for kind, key, form, valid, invalid in rows(LIMITS):
        read = schema.find(Kind(kind), key).read
        accepted = [each for each in f"{valid} {invalid}".split() if not read(form.replace("%", each))[1]]
        assert accepted == valid.split(), key


def test_numbered_keys_end_where_they_do_on_proxmox_ve():
    for kind, last in (
        (Kind.MACHINE, "ide3 sata5 scsi30 virtio15 net31 ipconfig31 hostpci15 usb13 serial3 numa7 virtiofs9 unused255"),
        (Kind.CONTAINER, "mp255 net31 dev255 unused255"),
    ):
        for key in last.split():
            name = key.rstrip("0123456789")
            assert schema.find(kind, key) and not schema.find(kind, f"{name}{int(key[len(name) :]) + 1}"), key


def test_each_setting_needs_the_privilege_in_the_reference():
    for expected, settings in rows("""
        CPU | cores sockets smp vcpus cpu cpulimit cpuunits numa numa0 affinity
        Memory | memory swap balloon shares hugepages allow-ksm
        Disk | scsi0=s:1 efidisk0=s:1 rootfs=s:1 mp0=s:1,media=cdrom unused0 ide2=s:1,media=cdrom
        CDROM/Disk | ide2=s:iso/a.iso,media=cdrom sata0=none,media=cdrom
        CDROM/Disk Cloudinit/Disk | ide2=s:cloudinit ide2=s:100/vm-100-cloudinit.raw,media=cdrom
        Network | net0 hostname
        Cloudinit/Network | cicustom cipassword citype ciuser ciupgrade sshkeys ipconfig0 nameserver searchdomain
        HWType | machine vga usb0 hostpci0 acpi arch audio0 kvm scsihw smbios1 tablet vmgenid watchdog serial0 parallel0
        HWType/Options | bios keyboard tdf hotplug rng0
        Disk/Options | boot bootdisk vmstatestorage virtiofs0
        VM.Allocate | features
        Options | name onboot protection tags agent"""):
        for key, _, value in (each.partition("=") for each in settings.split()):
            groups = ("/".join(sorted(group)) for group in privileges_for(key, value))
            assert " ".join(groups).replace("VM.Config.", "") == expected, key


def test_only_settings_that_reach_the_host_are_restricted():
    for kind, text, expected in rows("""
        qemu | serial0: socket & rng0: /dev/urandom & keephugepages: 0 & startup: order=3,up=0 & scsi0: s:8 |
        qemu | startup: down=5 & [PENDING] & args: -S | startup args
        lxc | unprivileged: 1 & features: nesting=1,keyctl=1,fuse=0 & lxc.init.cwd: / & lxc.signal.halt: 9 |
        lxc | features: nesting=1 & lxc.cap.drop: x | unprivileged features lxc.cap.drop"""):
        found = restrictions.between(None, config(text, Kind(kind)), restrictions.Origin.REQUEST)
        assert [each.key for each in found] == expected.split(), text


def test_each_tag_access_mode_restricts_the_documented_tags():
    for mode, expected in rows("free | R \n existing | R new \n list | R new seen \n none | L R new seen"):
        access = TagAccess.of({"user-tag-access": f"user-allow={mode},user-allow-list=l;r", "registered-tags": "r"})
        assert access.restricted(["L", "R", "new", "seen"], ["Seen"]) == set(expected.split()), mode
    assert access.changed("a;b", "B;c") == {"a", "c"}


def test_a_change_to_a_running_guest_is_hotplugged_stored_or_pending():
    for kind, before, after, expected in rows("""
        qemu | | scsi1: s:a & virtio1: s:b & net1: virtio & usb1: 1-2 | live
        qemu | | sata1: s:a & ide1: s:b & cores: 2 & hostpci0: 01:00 | pending
        qemu | hotplug: network,usb | scsi1: s:a | pending
        qemu | hotplug: 1 | scsi1: s:a | live
        qemu | scsi1: s:a,media=cdrom | scsi1: s:b | pending
        qemu | hotplug: 0 & net0: virtio,bridge=a | net0: virtio,bridge=b,tag=2,trunks=3,rate=1,link_down=1 | live
        qemu | hotplug: disk & net0: virtio,bridge=a | net0: virtio,bridge=a,mtu=1400 | pending
        qemu | hotplug: 0 & net0: virtio | net0: virtio,bridge=a | pending
        qemu | net0: virtio | net0: virtio,firewall=1 & onboot: 1 & protection: 1 & shares: 5 & startup: 1 & tags: a |
        qemu | | migrate_speed: 1 & migrate_downtime: 1 & vmstatestorage: s & hookscript: s:h & unused0: s:a |
        lxc | | cores: 1 & cpulimit: 1 & cpuunits: 5 & memory: 64 & swap: 1 | live
        lxc | net0: name=e | net0: name=e,bridge=b,tag=2,trunks=3,rate=1,mtu=1400,link_down=1 | live
        lxc | net0: name=e | net0: name=e,ip=dhcp & net1: name=f & hostname: a | pending
        lxc | | cmode: shell & onboot: 1 & protection: 1 & startup: 1 & tags: a |"""):
        given = config(after, Kind(kind)).main
        plan = change(config(before, Kind(kind)), given, running=True)
        assert [[*plan.live], plan.pending] == [[*given] * (expected == each) for each in ("live", "pending")], after


def test_the_boot_order_in_both_notations_and_by_default():
    devices = "ide2: s:iso/a.iso,media=cdrom & net10: virtio & net2: virtio & sata0: s:a & scsi1: s:b"
    for text, expected in rows("""
        bootdisk: sata0 | sata0 ide2 net2 net10
        boot: ndc & bootdisk: scsi1 | net2 net10 ide2 scsi1
        boot: c & bootdisk: ide2 |
        boot: order=net2;scsi9;sata0 | net2 sata0"""):
        assert boot_order.devices(config(f"{devices} & {text}").main) == tuple(expected.split()), text
    values = creation.completed(config(f"{devices} & ide0: s:vm-1-cloudinit,media=cdrom & vmgenid: 0").main, bytes, 0)
    assert (values["boot"], values["vmgenid"]) == ("order=scsi1;ide2;net2", "0")


def test_each_name_of_the_freeze_option_turns_freezing_off():
    values = ("1", "0", "freeze-fs=1", "1,freeze-fs=0", "1,freeze-fs-on-backup=0", "1,guest-fsfreeze=0")
    assert [each for each in values if may_freeze({"agent": each})] == ["1"]


def test_start_options_become_settings():
    stored = config("machine: q35,viommu=intel")
    started = StartOptions("pc-q35-9.0", "EPYC,+aes,-avx,pcid=off,sse3=on,kvm=off,enforce").applied(stored)
    assert started.main == {"machine": "pc-q35-9.0,viommu=intel", "cpu": "EPYC,hidden=1,flags=+aes;-avx;-pcid;+sse3"}
    assert outcome(StartOptions("q35,viommu=virtio").applied, stored) is InvalidInput


def test_a_cloned_container_drops_what_belongs_to_its_source():
    values = dict.fromkeys(("lock", "parent", "template", "description", "protection", "unused0", "cores"), "1")
    assert container.cloned(values, bytes) == {"cores": "1"}


def test_cloud_init_gets_ipv6_addresses_and_the_search_domain():
    text = "net0: virtio=02:00:00:00:00:01 & net1: virtio=02:00:00:00:00:02 & searchdomain: a.org b.org & ciuser: root"
    values = config(f"{text} & ipconfig1: ip=192.0.2.5/24,gw=192.0.2.1,ip6=2001:db8::5/64,gw6=2001:db8::1").main
    user, network = (" ".join(Documents(values, 100, Dns()).dump(part).split()) for part in ("user", "network"))
    assert "type: static6 address: '2001:db8::5/64' gateway: '2001:db8::1'" in network
    assert "name: eth1" in network and "eth0" not in network and "nameserver search: - 'a.org' - 'b.org'" in network
    assert all(each in user for each in ("fqdn: VM100.a.org", "disable_root: False", "package_upgrade: true"))
    assert "type: dhcp6" in Documents(values | {"ipconfig1": "ip6=dhcp"}, 100, Dns()).dump("network")
