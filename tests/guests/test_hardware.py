"""Each VM setting adds exactly the elements and attributes that libvirt's formatdomain page defines for it."""

from dataclasses import replace
from xml.etree import ElementTree as ET

from cluster.guests import machine_type
from cluster.guests.cpu import HostCpu, custom_models
from cluster.guests.domain import device_xml, domain_xml
from cluster.guests.machine import Node, describe
from cluster.guests.passthrough import Assigned
from cluster.guests.source import RbdImage, Source
from tests.guests.examples import SOCKETS
from tests.guests.tables import config, facts, rows, words

RBD = Source("rbd:p/i", rbd=RbdImage("p", "i", (("mon1", 3300), ("mon2", 0)), "admin", "UUID"))
NODE = Node(
    lambda volume: RBD if volume == "ceph:i" else Source(volume, is_block=volume.startswith("/dev/")),
    qemu="10.1.3",
    cpu=HostCpu("GenuineIntel", 46),
    cpu_models=custom_models(b"cpu-model: own\n\treported-model EPYC\n\tflags +aes;+avx\n"),
    bridge_mtu=lambda bridge: 9000 if bridge == "jumbo" else 1500,
)


def xml(text, **node):
    return ET.fromstring(domain_xml(describe(config(text), 100, replace(NODE, **node)), SOCKETS))


def check_added(base, table, prefix="", **node):
    before = facts(xml(base, **node), ("address", "alias"))
    for text, expected in rows(table):
        after = facts(xml(base + prefix + text, **node), ("address", "alias"))
        assert set(after - before) == words(expected), text


def test_the_defaults_of_a_vm():
    assert set(facts(xml(""), ("address", "controller"))) == words("""
        domain.type=kvm name=quire-100 title=vm100 memory=512 memory.unit=MiB type=hvm type.arch=x86_64,.machine=pc acpi
        apic pvspinlock.state=on vcpu=1 vcpu.placement=static,.current=1 cpu.mode=custom,.match=exact,.check=partial
        model=kvm64 model.fallback=forbid,.type=vga topology.sockets=1,.cores=1,.threads=1 clock.offset=utc
        feature.policy=require,.name=lahf_lm on_poweroff=destroy on_reboot=restart on_crash=destroy stats.period=10
        input.type=tablet,.bus=usb graphics.type=vnc,.sharePolicy=ignore listen.type=none suspend-to-mem.enabled=no
        memballoon.model=virtio,.freePageReporting=on suspend-to-disk.enabled=no""")


GENERAL = """
    sockets: 2 & cores: 3 & vcpus: 5 | vcpu=6 vcpu.current=5 topology.sockets=2,.cores=3
    smp: 2 & affinity: 0-1,4 | vcpu=2 vcpu.current=2,.cpuset=0-1,4 topology.sockets=2
    cpulimit: 1.5 | global_period=100000 global_quota=150000
    cpuunits: 200 | shares=200
    cpu: host,phys-bits=host | cpu.mode=host-passthrough,.check=none,.migratable=on maxphysaddr.mode=emulate,.bits=46
    cpu: max,phys-bits=40 | cpu.mode=maximum,.check=none maxphysaddr.mode=emulate,.bits=40
    cpu: Icelake-Client,hidden=1 | model=Icelake-Server hidden.state=on feature.name=mpx,.policy=disable
    cpu: custom-own,flags=-avx | model=EPYC feature.name=aes,.name=avx,.name=monitor,.name=svm,.policy=disable
    cpu: flags=+nested-virt;-kvm_pv_eoi | feature.name=vmx,.policy=require apic.eoi=off
    ostype: solaris | feature.name=x2apic,.policy=disable
    ostype: l26 | timer.name=hpet,.present=no
    ostype: l26 & machine: pc-i440fx-10.0 | type.machine=pc-i440fx-10.0
    ostype: wxp & localtime: 0 & tdf: 0 | type.machine=pc-i440fx-5.1 timer.name=hpet,.present=no
    machine: pc-i440fx-11.0,enable-s3=1 | type.machine=pc-i440fx-10.1 suspend-to-mem.enabled=yes
    machine: pc,enable-s4=1 | suspend-to-disk.enabled=yes
    localtime: 1 & tdf: 1 | clock.offset=localtime timer.name=rtc,.tickpolicy=catchup
    startdate: 1970-02-03T04:05:06 | clock.offset=absolute,.start=2865906
    memory: current=2048 & allow-ksm: 0 & balloon: 0 | memory=2048 nosharepages memballoon.model=none
    reboot: 0 & keyboard: de-ch & vmgenid: 0 | on_reboot=destroy graphics.keymap=de-ch
    vga: vmware,memory=32 | model.type=vmvga,.vram=32768
    vga: serial1 | model.type=none
    serial1: socket & serial2: /dev/ttyS0 | serial.type=unix source.mode=bind,.path=/run/quire/100/serial1 target.port=1
    smbios1: base64=1,sku=YWI | smbios.mode=sysinfo sysinfo.type=smbios entry.name=sku entry=ab
    rng0: /dev/hwrng | rng.model=virtio rate.bytes=1024,.period=1000 backend.model=random backend=/dev/hwrng
    rng0: max_bytes=0 | rng.model=virtio backend.model=random backend=/dev/urandom
    watchdog: action=poweroff | watchdog.model=i6300esb arg.value=-action,.value=watchdog=poweroff
    tpmstate0: s:t,version=v2.0 | tpm.model=tpm-tis backend.type=emulator,.version=2.0,.persistent_state=yes
    tpmstate0: s:t | tpm.model=tpm-tis backend.type=emulator,.version=1.2,.persistent_state=yes"""
DISK = """
    ,cache=writeback,aio=native,discard=on | driver.cache=writeback,.io=native,.discard=unmap,.detect_zeroes=unmap
    ,detect_zeroes=0,ro=1,ssd=1 | driver.detect_zeroes=off readonly target.rotation_rate=1
    ,media=cdrom,ssd=1 | disk.device=cdrom driver.cache=writeback,.io=threads readonly boot.order=1
    ,werror=enospc | driver.error_policy=enospace,.rerror_policy=report
    ,werror=stop,rerror=ignore | driver.error_policy=stop,.rerror_policy=ignore
    ,serial=a%2Db,vendor=V,product=P,wwn=0x5000c50015ea71ac | serial=a-b vendor=V product=P wwn=0x5000c50015ea71ac
    ,mbps=1,mbps_wr_max=0.5,bps_rd=7 | total_bytes_sec=1048576 write_bytes_sec_max=524288 read_bytes_sec=7
    ,iops_wr=3,iops_max=4,iops_rd_max_length=5 | write_iops_sec=3 total_iops_sec_max=4 read_iops_sec_max_length=5
    ,iothread=1,queues=4 | iothreads=1 iothread.id=102 driver.iothread=102,.queues=4"""
NIC = """
    virtio,bridge=br,queues=2,link_down=1,mtu=1400 | driver.queues=2 link.state=down mtu.size=1400
    virtio,bridge=br,queues=1,mtu=1 | mtu.size=1500
    virtio=02:00:00:00:00:01,bridge=jumbo | mac.address=02:00:00:00:00:01 source.bridge=jumbo mtu.size=9000
    e1000-82540em=02:00:00:00:00:01,bridge=jumbo | mac.address=02:00:00:00:00:01 source.bridge=jumbo model.type=e1000
    model=vmxnet3,macaddr=02:00:00:00:00:02,bridge=br,queues=2 | model.type=vmxnet3 mac.address=02:00:00:00:00:02
    virtio,bridge=br,rate=10 | inbound.average=10486,.burst=1024 outbound.average=10486,.burst=1024
    virtio,bridge=br & machine: pc.pxe | rom.file=pxe-virtio.rom"""
Q35 = """
    ,viommu=intel,aw-bits=48 | ioapic.driver=qemu iommu.model=intel driver.intremap=on,.caching_mode=on,.aw_bits=48
    ,viommu=virtio | iommu.model=virtio"""
PCI = """
    ,rombar=0,driver=keep | rom.bar=off hostdev.managed=no
    ,romfile=a.rom | rom.bar=on,.file=/usr/share/kvm/a.rom
    ,x-vga=1 | model.type=none hidden.state=on device.alias=ua-hostpci0 property.name=x-vga,.type=bool,.value=true
    ,sub-vendor-id=0x0010 | device.alias=ua-hostpci0 property.name=x-pci-sub-vendor-id,.type=unsigned,.value=16"""


def test_each_setting_adds_its_own_xml():
    check_added("", GENERAL)
    check_added("scsihw: virtio-scsi-single & scsi1: s:a", DISK)
    check_added("net3: virtio,bridge=br", NIC, prefix=" & net3: ")
    assert found(xml("net3: virtio,bridge=br"), ".//interface/target", "dev") == "tap100i3"
    check_added("machine: q35", Q35)
    check_added("hostpci0: 01:00", PCI, assigned=Assigned(pci={"hostpci0": ["0000:01:00.0"]}))


def found(root, path, *names):
    return " ".join("/".join(each.get(name, "-") for name in names) for each in root.iterfind(path))


def test_a_disk_is_a_file_a_block_device_or_an_rbd_image():
    for volume, expected in rows("""
        s:a | disk.type=file source.file=s:a driver.io=io_uring
        /dev/sdb | disk.type=block source.dev=/dev/sdb driver.io=io_uring
        ceph:i | disk.type=network source.protocol=rbd,.name=p/i host.name=mon1,.port=3300,.name=mon2 \
            auth.username=admin secret.type=ceph,.uuid=UUID"""):
        assert set(facts(xml(f"virtio2: {volume}").find("devices/disk"), ("address",))) == words(f"""{expected}
            disk.device=disk driver.name=qemu,.type=raw,.cache=none,.discard=ignore,.detect_zeroes=on
            target.dev=vdc,.bus=virtio alias.name=ua-virtio2""")


def test_each_drive_has_its_name_controller_and_unit():
    for text, target, address, controller in rows("""
        ide1: s:a | hdb/ide | 0/0/-/1 |
        ide2: s:a | hdc/ide | 0/1/-/0 |
        ide2: s:a & machine: q35 | hdc/sata | 0/0/0/1 |
        sata3: s:a & machine: q35 | sdzd/sata | 1/0/0/3 |
        scsi6: s:a | sdg/scsi | 0/0/0/6 | 0/lsilogic
        scsi7: s:a | sdh/scsi | 1/0/0/0 | 1/lsilogic
        scsi26: s:a & scsihw: virtio-scsi-pci | sdaa/scsi | 0/0/0/26 | 0/virtio-scsi
        scsi3: s:a & scsihw: virtio-scsi-single | sdd/scsi | 3/0/0/3 | 3/virtio-scsi
        scsi3: s:a & scsihw: pvscsi | sdd/scsi | 0/0/3/0 | 0/vmpvscsi
        scsi3: s:a & scsihw: megasas | sdd/scsi | 0/0/0/3 | 0/lsisas1078"""):
        root = xml(text)
        assert found(root, ".//disk/target", "dev", "bus") == target, text
        assert found(root, ".//disk/address", "controller", "bus", "target", "unit") == address, text
        assert found(root, ".//controller[@type='scsi']", "index", "model") == controller, text


def test_a_disk_keeps_its_id_in_the_guest_also_when_hotplugged():
    text = "scsihw: virtio-scsi-single & scsi1: s:a & scsi2: s:b,serial=x & sata0: s:c,wwn=0x0000000000000020"
    assert found(xml(text), ".//{*}property", "name", "value") == "device_id/drive-scsi1 wwn/32"
    controller, disk = map(ET.fromstring, device_xml(describe(config(text), 100, NODE), "scsi1"))
    assert (controller.get("index"), disk.findtext("serial")) == ("1", "drive-scsi1")


def pci_path(root, device):
    """The slots from the root bus down to the device."""
    address = device.find("address")
    bus, slot = int(address.get("bus"), 16), f"{address.get('slot')[2:]}.{address.get('function')[2:]}"
    bridge = root.find(f".//controller[@type='pci'][@index='{bus}']")
    return f"{pci_path(root, bridge)} {slot}" if bus else slot


def test_devices_have_the_pci_addresses_that_they_have_on_proxmox_ve():
    assigned = Assigned(pci={f"hostpci{number}": ["0000:01:00.0"] for number in range(16)})
    for text, path, i440fx, q35 in rows("""
        net5: virtio | interface | 17.0 | 1e.0 01.0 17.0
        net6: virtio | interface | 1e.0 01.0 | 1e.0 02.0 01.0
        virtio5: s:a | disk | 0f.0 | 1e.0 01.0 0f.0
        virtio6: s:a | disk | 1f.0 01.0 | 1e.0 03.0 01.0
        scsi0: s:a | controller[@type='scsi'] | 05.0 | 1e.0 01.0 05.0
        scsi7: s:a | controller[@type='scsi'] | 06.0 | 1e.0 01.0 06.0
        scsi14: s:a | controller[@type='scsi'] | 1e.0 1c.0 01.0 | 1e.0 02.0 1c.0 01.0
        scsi1: s:a & scsihw: virtio-scsi-single | controller[@type='scsi'] | 05.0 02.0 | 1e.0 04.0 02.0
        sata0: s:a | controller[@type='sata'] | 07.0 | 1e.0 01.0 07.0
        agent: 1 | controller[@type='virtio-serial'] | 08.0 | 1e.0 01.0 08.0
        usb0: 1-2 | controller[@model='qemu-xhci'] | 1e.0 1b.0 | 1e.0 02.0 1b.0
        rng0: /dev/urandom | rng | 1e.0 1d.0 | 1e.0 02.0 1d.0
        watchdog: i6300esb | watchdog | 04.0 | 1e.0 01.0 04.0
        vga: std | video | 02.0 | 01.0
        balloon: 1 | memballoon | 03.0 | 1e.0 01.0 03.0
        hostpci1: 01:00,pcie=1 | hostdev | 11.0 | 1c.1 00.0
        hostpci2: 01:00 | hostdev | 1b.0 | 1e.0 01.0 1b.0
        hostpci4: 01:00,pcie=1 | hostdev | 1f.0 0d.0 | 10.0 00.0
        hostpci13: 01:00,pcie=1 | hostdev | 1f.0 16.0 | 11.1 00.0"""):
        roots = [xml(f"{text} & machine: {each}", assigned=assigned) for each in ("pc", "q35")]
        assert [pci_path(root, root.find(f"devices/{path}")) for root in roots] == [i440fx, q35], text


def test_host_resources_are_named_by_their_addresses_on_the_host():
    pci = {"hostpci0": ["0001:02:03.4", "0001:02:03.5"]}
    assigned = Assigned(pci, {"hostpci1": "UUID"}, {"usb2": (4, 9)}, {"virtiofs0": "/srv"})
    text = "hostpci0: 02:03 & hostpci1: 04:00 & usb2: 4-1 & virtiofs0: docs,cache=never,expose-xattr=1"
    root = xml(f"{text} & boot: order=usb2;hostpci0", assigned=assigned)
    for path, names, expected in rows("""
        hostdev[@type='pci']/source/address | domain bus slot function | 0x0001/0x02/0x03/0x4 0x0001/0x02/0x03/0x5
        hostdev[@type='pci']/address | function multifunction | 0x0/on 0x1/-
        hostdev[@type='mdev']/source/address | uuid | UUID
        hostdev[@type='usb']//address | bus device port | 4/9/- 1/-/3
        hostdev/boot | order | 2 1
        filesystem/*[@dir] | dir | /srv docs
        filesystem/binary[@xattr='on']/cache | mode | none
        memoryBacking/* | type mode | memfd/- -/shared"""):
        assert found(root, f".//{path}", *names.split()) == expected, path
    assert found(xml("", assigned=Assigned(page_kib=2048)), "memoryBacking//page", "size", "unit") == "2048/KiB"


def test_numa_nodes_follow_the_sockets_unless_they_are_listed():
    text = "numa: 1 & sockets: 2 & cores: 3 & memory: 1024"
    assert found(xml(text), ".//cell", "id", "cpus", "memory") == "0/0-2/512 1/3-5/512"
    root = xml(f"{text} & numa0: cpus=0;2,memory=256 & numa1: cpus=1;3-5,memory=768,hostnodes=4,policy=bind")
    assert found(root, ".//cell", "id", "cpus", "memory") == "0/0,2/256 1/1,3-5/768"
    assert found(root, "numatune/memnode", "cellid", "mode", "nodeset") == "1/strict/4"


def test_secure_boot_needs_enrolled_keys_and_the_large_variable_store():
    for options, secure in rows("efitype=4m,pre-enrolled-keys=1 | yes \n efitype=4m | no \n pre-enrolled-keys=1 | no"):
        root = xml(f"bios: ovmf & efidisk0: s:e,{options}")
        assert found(root, "os/firmware/*", "name", "enabled") == f"secure-boot/{secure} enrolled-keys/{secure}"
        assert (root.findtext("os/nvram"), root.find("features/smm") is not None) == ("s:e", secure == "yes")


def test_only_an_unpinned_windows_vm_is_pinned_to_the_version_that_it_has_run_as():
    for text, pinned in rows("""
        ostype: l26 & machine: q35 | q35
        ostype: win11 & machine: pc-q35-8.0 | pc-q35-8.0
        ostype: win10 & meta: creation-qemu=9.0.2,ctime=1 | pc-i440fx-5.1
        ostype: win10 & meta: creation-qemu=9.1.0,ctime=1 | pc-i440fx-9.1
        ostype: win11 & meta: ctime=1 & machine: q35,viommu=intel | pc-q35-10.1,viommu=intel"""):
        machine_type.pin(values := config(text).main, "10.1.3")
        assert values["machine"] == pinned, text


def test_defaults_that_depend_on_the_age_of_a_vm():
    for text, path, expected in rows("""
        machine: pc-i440fx-9.2 | pm | no
        machine: pc-i440fx-9.2+pve1 | pm | yes
        meta: ctime=1 | pm | no
        meta: ctime=1,layout=2 | pm | yes
        ostype: l26 & machine: pc-i440fx-10.1 | clock/timer | yes
        ostype: l26 & machine: q35 & meta: creation-qemu=6.0.0 | {*}commandline | yes
        ostype: l26 & machine: q35 & meta: creation-qemu=6.1.0 | {*}commandline | no
        ostype: win8 | clock[@offset='localtime'] | yes"""):
        assert (xml(text).find(path) is not None) == (expected == "yes"), text
