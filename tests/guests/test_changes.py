"""Settings of a guest change at once where its machine can take it, and wait for its next start where not."""

from __future__ import annotations

import pytest

from cluster.errors import InvalidInput
from cluster.guests.changes import apply_pending, change, postpone
from cluster.guests.config import GuestConfig, parse, render
from datacenter.api.guests.guest_settings import pending_rows

CONFIG = b"cores: 2\nide2: none,media=cdrom\nmemory: 1024\nname: web\nnet0: virtio=BC:24:11:00:00:01,bridge=vmbr0\n"


def guest() -> GuestConfig:
    return parse(CONFIG)


def test_a_stopped_machine_is_changed_at_once() -> None:
    config = guest()
    plan = change(config, {"memory": "2048"}, ["net0"])
    assert (plan.live, plan.pending, config.pending) == ({}, [], {})
    assert config.main["memory"] == "2048" and "net0" not in config.main


def test_a_running_machine_takes_what_it_can_and_the_rest_waits() -> None:
    config = guest()
    plan = change(
        config, {"name": "db", "memory": "2048", "ide2": "local:iso/a.iso,media=cdrom"}, ["net0"], running=True
    )
    assert plan.pending == ["memory"]
    assert set(plan.live) == {"ide2", "net0"}
    assert config.main["memory"] == "1024" and config.main["name"] == "db"
    apply_pending(config)
    assert config.main["memory"] == "2048" and config.pending == {}


def test_what_the_machine_refuses_waits_and_can_be_taken_back() -> None:
    config = guest()
    plan = change(config, {}, ["net0"], running=True)
    postpone(config, plan, "net0")
    assert b"[PENDING]\ndelete: net0\n" in render(config)
    change(config, {}, revert=["net0"], running=True)
    assert render(config) == CONFIG


def test_only_what_changes_has_more_than_key_and_value() -> None:
    config = guest()
    change(config, {"memory": "2048", "cpu": "host"}, ["cores"], running=True)
    rows = {row.pop("key"): row for row in pending_rows(config.main, config.pending)}
    assert rows["name"] == {"value": "web"}
    assert rows["memory"] == {"value": "1024", "pending": "2048"}
    assert rows["cores"] == {"value": "2", "delete": 1}
    assert rows["cpu"] == {"pending": "host"}


def test_setting_and_deleting_one_key_is_refused() -> None:
    with pytest.raises(InvalidInput):
        change(guest(), {"memory": "1"}, ["memory"])


def test_a_disk_whose_removal_waited_for_the_start_is_an_unused_one_then() -> None:
    config = parse(b"sata0: vm:100/vm-100-disk-0.raw\n[PENDING]\ndelete: sata0\n")
    apply_pending(config)
    assert config.main == {"unused0": "vm:100/vm-100-disk-0.raw"}


BOOTING = (
    b"boot: order=scsi0;ide2;net0\nide2: none,media=cdrom\nnet0: virtio=BC:24:11:00:00:01\n"
    b"scsi0: local:100/vm-100-disk-0.raw\n"
)


def test_a_deleted_device_leaves_the_boot_order():
    config = parse(BOOTING)
    change(config, {}, ["ide2", "net0"])
    assert (config.main["boot"], config.pending) == ("order=scsi0", {})


def test_a_deleted_device_also_leaves_a_boot_order_set_in_the_same_request():
    config = parse(BOOTING)
    change(config, {"boot": "order=ide2;scsi0"}, ["ide2"])
    assert config.main["boot"] == "order=scsi0"


@pytest.mark.parametrize(("key", "order"), [("ide2", "order=scsi0;net0"), ("net0", "order=scsi0;ide2")])
def test_the_boot_order_of_a_running_vm_follows_at_the_next_start(key, order):
    config = parse(BOOTING)
    change(config, {}, [key], running=True)
    assert (config.main["boot"], config.pending["boot"]) == ("order=scsi0;ide2;net0", order)
    apply_pending(config)
    assert config.main["boot"] == order


def test_reverting_a_pending_deletion_restores_the_boot_order():
    config = parse(BOOTING)
    change(config, {}, ["ide2"], running=True)
    postpone(config, change(config, {}, ["net0"], running=True), "net0")
    change(config, {}, revert=["ide2"], running=True)
    assert config.pending == {"boot": "order=scsi0;ide2", "delete": "net0"}
    change(config, {}, revert=["net0"], running=True)
    assert render(config) == BOOTING


def test_a_deletion_that_an_older_release_left_pending_leaves_the_boot_order():
    config = parse(BOOTING + b"\n[PENDING]\ndelete: ide2\n")
    apply_pending(config)
    assert config.main["boot"] == "order=scsi0;net0"


@pytest.mark.parametrize(
    ("before", "value", "pending"),
    [("512", "256", []), (None, "256", []), ("512", None, []), ("0", "256", ["balloon"]), (None, "0", ["balloon"])],
)
def test_the_balloon_floor_changes_at_once_unless_the_device_comes_or_goes(before, value, pending):
    config = guest()
    change(config, {"balloon": before} if before else {})
    plan = change(config, {"balloon": value} if value else {}, [] if value else ["balloon"], running=True)
    assert (plan.pending, plan.live) == (pending, {})
