"""The default definition of `local` in a join."""

import pytest

from cluster.membership.join.import_plan import plan_import
from cluster.membership.join.in_use import taken
from cluster.storage.definition import DEFAULT_FILE

EDITED, GUEST = DEFAULT_FILE + b"\tformat raw\n", "nodes/beta/qemu-server/100.conf"


def planned(own, theirs):
    files = {"storage.cfg": own, GUEST: b"scsi0: local:100/vm-100-disk-0.raw\n"}
    return plan_import(files, "beta", taken({"storage.cfg": theirs}))


@pytest.mark.parametrize(
    ("own", "theirs", "reported"),
    [
        (DEFAULT_FILE, b"", []),
        (DEFAULT_FILE, DEFAULT_FILE, []),
        (DEFAULT_FILE, EDITED, []),
        (EDITED, DEFAULT_FILE, ["dropped"]),
    ],
)
def test_guests_stay_on_local(own, theirs, reported):
    plan = planned(own, theirs)
    assert not plan.sections and b" local:" in plan.files[GUEST]
    assert [each.becomes for each in plan.rows if each.path == "storage.cfg"] == reported


def test_volumes_in_other_directories_keep_a_storage_of_their_own():
    assert b" local-beta:" in planned(DEFAULT_FILE + b"\tcontent-dirs images=disks\n", DEFAULT_FILE).files[GUEST]
