"""The recorded CPU of an incoming VM gets exactly the topology flags that this node's QEMU will report."""

import itertools
import re
import struct
from unittest.mock import AsyncMock

import pytest

from cluster.hypervisor import saved_image
from cluster.hypervisor.incoming_control import PREPARE_CALL, IncomingControl
from cluster.hypervisor.topology_flags import TopologyFlags

AMD, INTEL = TopologyFlags((10, 0), "AuthenticAMD"), TopologyFlags((10, 0), "GenuineIntel")
KVM, EMULATED = b"<domain type='kvm'/>", b"<domain type='qemu'/>"


def cpu(model="kvm64", cores=2, flags=""):
    features = "".join(f"<feature policy='require' name='{each}'/>" for each in ("aes", *flags.split()))
    return (
        f"<cpu mode='custom' match='exact' check='full'>\n<model>{model}</model>"
        f"<topology sockets='2' dies='1' cores='{cores}' threads='1'/>{features}</cpu>"
    ).encode()


@pytest.mark.parametrize(
    ("node", "domain", "cookie", "expected"),
    [
        (AMD, KVM, cpu(), b"aes ht cmp_legacy"),
        (INTEL, KVM, cpu("qemu64"), b"aes ht"),
        (AMD, EMULATED, cpu(), b"aes ht"),
        (INTEL, EMULATED, cpu("qemu64"), b"aes ht cmp_legacy"),
        (AMD, KVM, cpu(cores=1), b"aes"),
        (AMD, KVM, cpu(flags="cmp_legacy"), b"aes ht cmp_legacy"),
        (TopologyFlags((7, 2), "AuthenticAMD"), KVM, cpu(flags="ht cmp_legacy"), b"aes"),
        (INTEL, b"<domain type='kvm'>%s</domain>" % cpu(), b"", b"aes ht"),
    ],
)
def test_the_flags_follow_qemu_the_vendor_and_the_cores(node, domain, cookie, expected):
    adapted = node.adapt(domain, cookie)
    assert re.findall(rb"name=.(\w+)", b"".join(adapted)) == expected.split()
    assert node.adapt(*adapted) == adapted


def message(arguments, call=PREPARE_CALL):
    return struct.pack(">I16s8x", 28 + len(arguments), call) + arguments


def preparation(domain, cookie):
    def sized(data):
        return struct.pack(f">I{len(data)}s{-len(data) % 4}x", len(data), data)

    bandwidth, xml = sized(b"bandwidth") + struct.pack(">IQ", 4, 9), sized(b"destination_xml") + struct.pack(">I", 7)
    return struct.pack(">I", 2) + bandwidth + xml + sized(domain) + sized(cookie + b"\0") + b"flag"


@pytest.mark.parametrize("step", [1, 7, 10_000])
async def test_only_the_preparation_of_a_migration_is_changed(step):
    others = message(preparation(KVM, cpu()), bytes(16)) + message(b"damaged!")
    sent, libvirt = others + message(preparation(KVM, cpu())) + others, AsyncMock()
    line = IncomingControl(libvirt, AMD, lambda name: None)
    for start in range(0, len(sent), step):
        await line.write(sent[start : start + step])
    received = b"".join(each.args[0] for each in libvirt.write.call_args_list)
    assert received == others + message(preparation(*AMD.adapt(KVM, cpu()))) + others


@pytest.mark.parametrize("fields", [(), (2, 1 << 31), (2, 500), (3, 8), (2, 8, 0, 0, 9)])
def test_a_damaged_or_unknown_saved_image_is_left_to_libvirt(tmp_path, fields):
    (path := tmp_path / "ram").write_bytes(saved_image.MAGIC + struct.pack(f"<{len(fields)}I", *fields) + bytes(200))
    assert saved_image.read(str(path)) is None


def test_a_power_loss_leaves_saved_ram_with_the_old_cpu_or_the_new_one(tmp_path, monkeypatch):
    """Between two syncs, any of the changed sectors may reach the disk."""
    old, path, torn = cpu(flags="avx " * 30), tmp_path / "ram", tmp_path / "torn"
    texts = b"%s\0%s\0" % (KVM, old) + bytes(8192)
    path.write_bytes(struct.pack("<16s5I56x", saved_image.MAGIC, 2, len(texts), 1, 0, len(KVM) + 1) + texts + b"RAM")
    synced, cookies = [path.read_bytes()], [old]
    monkeypatch.setattr("os.fsync", lambda _: synced.append(path.read_bytes()))
    for node in (AMD, TopologyFlags((7, 2), "AuthenticAMD"), INTEL):
        cookies.append(node.adapt(KVM, cookies[-1])[1])
        saved_image.read(str(path)).rewrite(KVM, cookies[-1])
        assert saved_image.read(str(path)).cookie == cookies[-1]
    for (before, after), start in itertools.product(itertools.pairwise(synced), range(0, len(synced[0]), 512)):
        torn.write_bytes(before[:start] + after[start : start + 512] + before[start + 512 :])
        image = saved_image.read(str(torn))
        assert image.domain == KVM and image.cookie in cookies and after.endswith(b"\0RAM")
