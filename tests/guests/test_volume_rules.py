"""Which volumes a guest owns, needs and may attach, also across snapshots and interrupted operations."""

from cluster.errors import Conflict, InvalidInput
from cluster.guests import drives, ownership, snapshots, unfinished, volume_ids
from cluster.guests.config_volumes import volumes_of
from cluster.guests.properties import size_bytes, size_text
from cluster.guests.requirements import Requirements, requirements
from tests.guests.tables import config, outcome, rows


def test_a_volume_id_shows_its_owner_template_and_format():
    for volume, *expected in rows("""
        s:100/a.qcow2 | 100 | | qcow2 | s:100/a.qcow2
        s:9/base-9-disk-0.raw/100/a.qcow2 | 100 | s:9/base-9-disk-0.raw | qcow2 | s:100/a.qcow2
        s:base-9-disk-0/vm-100-disk-1 | 100 | s:base-9-disk-0 | raw | s:vm-100-disk-1
        s:subvol-100-disk-0 | 100 | | subvol | s:subvol-100-disk-0
        s:iso/a.iso | None | | iso | s:iso/a.iso"""):
        readers = (drives.owner_of, drives.base_of, volume_ids.format_of, volume_ids.without_base)
        assert [str(read(volume)) for read in readers] == expected
    assert drives.owner_of("/srv:a/100/a.raw") is None


def test_sizes_are_binary_and_a_disk_only_grows():
    sizes = {"1536K": 1536 << 10, "3M": 3 << 20, "5G": 5 << 30, "2T": 2 << 40, "1000": 1000, "0": 0}
    assert {size_text(size): size_bytes(text) for text, size in sizes.items()} == sizes
    assert size_bytes("1.25 gib") == 1280 << 20
    grown = [outcome(drives.grown, 8192, size) for size in ("8191", "8K", "8193", "+4K", "big")]
    assert grown == [InvalidInput, 8192, 12288, 12288, InvalidInput]
    assert [drives.read_wish(key, "s:1").size for key in ("efidisk0", "tpmstate0")] == [528 << 10, 4 << 20]


def test_what_can_be_attached():
    for key, allowed, refused in rows("""
        scsi0 | s:8 s:101/a.raw s:9/base-9-disk-0.raw,ro=1 | s:9/base-9-disk-0.raw s:100/vm-100-state-a.raw
        scsi0 | s:0,import-from=s:import/a.raw | s:import/a.raw s:snippets/a s:0,import-from=s:backup/a
        ide2 | s:iso/a.iso,media=cdrom s:vm-100-cloudinit | s:iso/a.iso s:100/a.raw,media=cdrom s:vm-101-cloudinit
        unused0 | s:100/a.raw | s:iso/a.iso /dev/sda s:vm-100-state-a"""):
        values = f"{allowed} {refused}".split()
        assert [each for each in values if ownership.attachment_faults({key: each}, 100)] == refused.split()


def test_a_start_needs_fewer_volumes_than_the_config_refers_to():
    guest = config(
        "scsi0: a:100/a.raw & scsi1: /dev/b:c,shared=1 & unused0: c:100/c.raw & net0: virtio,bridge=old & "
        "hookscript: h:snippets/h & [PENDING] & scsi2: d:100/d.raw & net0: virtio,bridge=new & "
        "[kept] & vmstate: e:100/e.raw & [going] & snapstate: delete & scsi0: f:100/f.raw"
    )
    assert requirements(guest) == Requirements(("a", "d", "h"), ("/dev/b:c",), ("new",))
    assert [each[0] for each in volumes_of(guest)] == list("acdef")
    current = {each.volume[0]: each.is_current(100) for each in ownership.references(guest, 100)}
    assert current == {"a": True, "/": True, "c": True, "d": True, "e": False}
    guest.main |= {"lock": "suspended", "vmstate": "v:100/v.raw"}
    assert requirements(guest) == Requirements(("a", "h", "v"), ("/dev/b:c",), ("old",))


def test_snapshots_are_taken_rolled_back_and_deleted_without_losing_a_disk():
    guest = config("#now & cores: 1 & scsi0: s:100/a.qcow2 & unused0: s:100/u.raw")
    for name in ("one", "two"):
        snapshots.prepare(guest, name, 7)
        assert outcome(snapshots.begin_rollback, guest, name) is Conflict
        snapshots.commit(guest, name)
    assert guest.snapshots["two"] == {"cores": "1", "scsi0": "s:100/a.qcow2", "snaptime": "7", "parent": "one"}
    guest.main |= {"cores": "2", "scsi1": "s:100/b.raw", "ide2": "s:iso/a.iso,media=cdrom"}
    assert [snapshots.has_feature(guest, "snapshot", name) for name in ("", "two")] == [False, True]
    snapshots.finish_rollback(guest, "two")
    snapshots.finish_deletion(guest, "two")
    snapshots.keep_as_unused(guest, ["s:100/a.qcow2", "s:100/b.raw", "s:100/c.raw"])
    assert guest.main == {
        "description": "now",
        "cores": "1",
        "scsi0": "s:100/a.qcow2",
        "parent": "one",
        "unused0": "s:100/u.raw",
        "unused1": "s:100/b.raw",
        "unused2": "s:100/c.raw",
    }


def test_an_interrupted_operation_gives_up_only_volumes_that_no_section_uses():
    guest = config("scsi0: s:a,ssd=1 & scsi1: s:dd & [PENDING] & scsi2: s:b & [old] & scsi0: s:c")
    unfinished.begin(guest, "clone", ["s:a", "s:b", "s:c", "s:d"])
    assert unfinished.close(guest) == ["s:d"] and not unfinished.has_idle_lock(guest)
    for record, lock in (("backup: live", "backup"), ("run: suspended", "suspended"), ("run: running", None)):
        unfinished.abandon(guest := config(f"lock: migrate & [special:unfinished] & unfinished-{record}"))
        assert (guest.main.get("lock"), guest.special) == (lock, {})
    locks = ("backup", "suspended", "mounted")
    assert [each for each in locks if unfinished.has_idle_lock(config(f"lock: {each}"))] == ["backup"]
