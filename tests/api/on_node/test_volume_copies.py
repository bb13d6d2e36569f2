"""Copying a volume on one node."""

from tests.api.on_node.conftest import NODE

SOURCE = f"{NODE}/storage/local/content/100/vm-100-disk-0.qcow2"


async def test_a_copy_has_the_format_of_its_name_and_never_replaces_a_volume(site):
    await site.machine(100)
    await site.api("POST", SOURCE, target="9999/vm-9999-copy.raw")
    site.write(100, 2)
    assert "already exists" in await site.failure("POST", SOURCE, target="local:9999/vm-9999-copy.raw")
    for name in ("iso/a.iso", "9999/../a.raw", "9999/base-9999-disk-0.raw", "9999/a.subvol", "vm-9999-disk-0"):
        assert '"errors"' in await site.failure("POST", SOURCE, target=name), name
    assert "target_node" in await site.failure("POST", SOURCE, target="9999/vm-9999-b.raw", target_node="beta")
    (copy,) = (site.local / "images/9999").iterdir()
    assert copy.read_bytes().rstrip(b"\0") == b"\1" * (1 << 20) and "lock" not in site.values(100)
