"""Which combinations of Debian 12 and 13 keep a raw disk sparse, and how."""

from xml.etree import ElementTree as ET

import pytest

from cluster.hypervisor.migration_target import (
    Software,
    can_detect_zeroes,
    enable_discard,
    needs_discard,
    raw_disks,
)

BOOKWORM, TRIXIE = Software(9_000_000, 7_002_019), Software(11_003_000, 10_000_013)


@pytest.mark.parametrize(
    ("source", "target", "expected"),
    [
        (BOOKWORM, BOOKWORM, (False, False)),
        (BOOKWORM, TRIXIE, (False, True)),
        (TRIXIE, BOOKWORM, (False, False)),
        (TRIXIE, TRIXIE, (True, True)),
    ],
)
def test_each_side_gets_only_what_it_supports_and_needs(source, target, expected):
    assert (can_detect_zeroes(source, target), needs_discard(source, target)) == expected


def test_discard_is_enabled_only_for_mirrored_raw_disks():
    disks = [("/a", "raw", "ignore"), ("/b", "raw", "unmap"), ("/c", "qcow2", "ignore"), ("/shared", "raw", "ignore")]
    text = "".join(f'<disk><driver type="{b}" discard="{c}"/><source file="{a}"/></disk>' for a, b, c in disks)
    machine = ET.fromstring(f'<domain><devices>{text}<disk><driver type="raw"/></disk></devices></domain>')
    assert enable_discard(machine, raw_disks(machine, {"/a", "/b", "/c"})) == ["/a"]
    assert [each.get("discard") for each in machine.iter("driver")] == ["unmap", "unmap", "ignore", "ignore", None]
