"""NICs keep their names when cards are added or replaced, with udev's usual names and Debian's own initramfs."""

import base64

from lab.debian_hosts import qemu
from tests.hosts.adapters import links
from tests.hosts.lab import both_releases
from tests.hosts.node import wait_for

IMAGE = "/boot/initrd.img-$(uname -r)"
BUILD_INITRAMFS = r"""
    printf '[Match]\nMACAddress=52:54:00:00:00:01 52:54:00:00:01:01\n' >/etc/systemd/network/10-lab.link
    cd /etc/initramfs-tools
    echo update_initramfs=yes >update-initramfs.conf
    printf 'MODULES=list\nCOMPRESS=gzip\nCOMPRESSLEVEL=1\nRESUME=none\n' >conf.d/lab
    printf '%s\n' virtio_pci virtio_blk virtio_net crc32c_generic ext4 >>modules
    update-initramfs -c -k $(uname -r)
"""
PIN_OF_0_4_0 = (
    "[Match]\nPermanentMACAddress={}\n\n[Link]\nName=ens17\nAlternativeNamesPolicy=database onboard slot path\n"
)
FIRST, SECOND, THIRD, ADDED, REPLACEMENT = (f"52:54:00:00:03:0{number}" for number in range(5))


def boot(node, slots):
    """With the host's initramfs, and a NIC in each of these PCI slots. Returns the name of each."""
    (image := node.folder / "initrd.img").write_bytes(base64.b64decode(node.shell(f"sync; base64 {IMAGE}")))
    node.power_off()
    options = f"{qemu.KERNEL_OPTIONS.replace('net.ifnames=0', '')} lab.name={node.name} lab.number={node.number}"
    node.devices = ["-initrd", str(image), "-append", options]
    for slot, mac in slots.items():
        node.devices += ["-device", f"virtio-net-pci,romfile=,addr={slot:x},mac={mac}"]
    node.power_on()
    node.wait_until_booted()
    return {each["address"]: name for name, each in links(node).items() if each["address"] in slots.values()}


@both_releases
def test_names_survive_an_added_and_a_replaced_card_after_an_upgrade(lab):
    node = lab.node()
    node.shell(BUILD_INITRAMFS)
    assert boot(node, {16: FIRST, 17: SECOND, 20: THIRD}) == {FIRST: "ens16", SECOND: "ens17", THIRD: "ens20"}

    node.write("/etc/systemd/network/98-quire-ens17.link", PIN_OF_0_4_0.format(SECOND))
    node.run("systemctl", "restart", "quire-node")
    newer = f"find {IMAGE} -newer /etc/systemd/network/98-quire.link"
    wait_for("the daemon has rebuilt the initramfs", lambda: node.shell(newer, check=False))

    assert boot(node, {16: ADDED, 17: FIRST, 18: SECOND, 20: REPLACEMENT}) == {
        FIRST: "ens16",
        SECOND: "ens17",
        REPLACEMENT: "ens20",
        ADDED: f"enx{ADDED.replace(':', '')}",
    }
