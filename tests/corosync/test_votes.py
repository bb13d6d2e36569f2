"""votequorum's flags and cmap's value types, by the numbers in corosync's headers."""

import sys

from cluster.corosync import cmap, service
from cluster.corosync.votequorum import VoteInfo
from cluster.model import Quorum


def info(flags):
    return VoteInfo(1, True, 2, 5, 6, 4, 3, flags, 1, "Qdevice")


def test_each_flag_has_the_name_that_corosync_quorumtool_prints():
    names = ["2Node", "Quorate", "WaitForAll", "LastManStanding", "AutoTieBreaker", "AllowDownscale", "Qdevice"]
    for bit, name in enumerate(names):
        assert info(1 << bit).as_quorum() == Quorum(name == "Quorate", 5, 4, 3, 6, (name,))
    devices = [info(flags).device for flags in (128, 64, 64 | 128, 64 | 256, 64 | 512)]
    assert devices == ["NR", "NA,NV,NMW", "A,NV,NMW", "NA,V,NMW", "NA,NV,MW"]


def test_whole_numbers_have_their_width_and_sign():
    expected = [-1, 2**8 - 1, -1, 2**16 - 1, -1, 2**32 - 1, -1, 2**64 - 1, None, None, None, None]
    assert [cmap.whole_number(kind, b"\xff" * 8) for kind in range(1, 13)] == expected
    assert cmap.whole_number(7, (1 << 40).to_bytes(8, sys.byteorder)) == 1 << 40


def test_a_failure_quotes_the_last_log_lines_without_their_prefixes():
    log = "".join(f"Nov  2 22:50:25.539 error   [MAIN  ] line {number}\n" for number in range(5))
    log += "\nerror   [MAIN  ] Corosync Cluster Engine exiting with status 8\n"
    assert service.quoted(log) == "line 1; line 2; line 3; line 4"
