"""An accelerator counts when a guest comes to its end on it. Emulation stands for one that works: every host has it."""

import pytest

from cluster.hypervisor.kvm import runs_guests

pytestmark = pytest.mark.slow


def test_one_on_which_the_guest_ends_counts():
    assert runs_guests("tcg")


def test_one_that_is_not_there_does_not():
    assert not runs_guests("none-such")


def test_one_on_which_the_guest_gets_nowhere_does_not():
    assert not runs_guests("tcg", program=bytes.fromhex("ebfe"))


def test_the_guest_runs_in_a_code_segment_that_is_valid_in_vm86_mode():
    # call next · pop ax · mov al, ah · xor al, 42 · out 0xf4, al: 42 only below offset 0x100, where the far jump leads
    assert runs_guests("tcg", program=bytes.fromhex("e80000 58 88e0 342a e6f4"))
