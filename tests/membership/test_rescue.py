"""What becomes of a lost cluster's files on the node that rescues it."""

from cluster.guests import unfinished
from cluster.guests.config import parse, render
from cluster.membership.removal.rescue import rescued

LOST = {
    "corosync.conf": b"totem {}", "priv/corosync.key": b"key", "user.cfg": b"user:alice@pve:1:0::::::\n",
    "pve-root-ca.pem": b"authority", "ha/resources.cfg": b"vm: 100\n", "priv/lock/one/note": b"",
    "storage.cfg": b"dir: fast\n\tpath /fast\n\tnodes beta\n\ndir: nas\n\tpath /nas\n",
    "nodes/alpha/host.fw": b"own", "nodes/alpha/qemu-server/100.conf": b"name: web\n",
    "nodes/beta/host.fw": b"other", "nodes/beta/lxc/101.conf": b"hostname: db\nlock: backup\nmemory: 64\n",
}  # fmt: skip


def test_every_guest_becomes_this_nodes_and_what_would_act_on_the_others_is_set_aside() -> None:
    found = rescued(LOST, "alpha")
    assert found.guests == {100: "alpha", 101: "beta"}
    assert found.files["nodes/alpha/lxc/101.conf"] == b"hostname: db\nmemory: 64\n"
    assert sorted(found.files) == [
        "nodes/alpha/host.fw", "nodes/alpha/lxc/101.conf", "nodes/alpha/qemu-server/100.conf",
        "priv/rescued/corosync.conf", "priv/rescued/ha/resources.cfg", "priv/rescued/nodes/beta/host.fw",
        "pve-root-ca.pem", "storage.cfg", "user.cfg",
    ]  # fmt: skip
    assert found.notes == [
        "ha/resources.cfg is set aside in priv/rescued/.", "The storage fast is for beta only, not for alpha."
    ]  # fmt: skip


def test_a_second_rescue_sets_the_newer_files_aside() -> None:
    again = rescued(rescued(LOST, "alpha").files | {"corosync.conf": b"newer"}, "alpha")
    assert again.files["priv/rescued/corosync.conf"] == b"newer"


def test_work_that_was_under_way_at_the_backup_is_not_taken_up_again() -> None:
    path, busy = "nodes/alpha/qemu-server/100.conf", parse(b"name: web\n")
    unfinished.begin(busy, "disk", ["nas:100/vm-100-disk-1.qcow2"], "UPID")
    assert rescued({path: render(busy)}, "alpha").files == {path: b"name: web\n"}


def test_nothing_remains_that_would_reboot_a_host_or_delete_a_disk() -> None:
    paths = ("rolling-update.json", "priv/fence.cfg", "priv/link-trial.json", "nodes/alpha/migration-leftovers/100")
    assert set(rescued(dict.fromkeys(paths, b"{}"), "alpha").files) == {f"priv/rescued/{path}" for path in paths}


def test_zones_and_mappings_of_other_nodes_are_listed() -> None:
    files = {"sdn/zones.cfg": b"simple: lab\n\tnodes beta\n", "mapping/usb.cfg": b"tv\n\tmap id=1:2,node=beta\n"}
    assert rescued(files, "alpha").notes == [
        "The mapping tv is for beta only, not for alpha.",
        "The zone lab is for beta only, not for alpha.",
    ]


def test_the_trash_of_another_node_is_reported() -> None:
    paths = (f"nodes/{node}/deleted-guests/{number}-1.conf" for node in ("alpha", "beta") for number in (100, 101))
    assert rescued(dict.fromkeys(paths, b""), "alpha").notes == [
        "The trash of beta is set aside in priv/rescued/. Its guests' disks are not deleted."
    ]
