"""libvirt uses one error code for all timeouts, so only its message shows whether another operation is the cause."""

from unittest.mock import Mock

import pytest

from cluster.errors import Busy
from cluster.hypervisor.library import OPERATION_TIMEOUT
from cluster.hypervisor.libvirt_connection import checked


@pytest.mark.parametrize(
    ("reason", "is_locked"),
    [("cannot acquire state change lock (held by monitor=migrate)", True), ("swtpm socket did not show up", False)],
)
def test_only_a_lock_timeout_blames_another_operation(reason, is_locked):
    libvirt = Mock()
    libvirt.main.virGetLastErrorCode.return_value = OPERATION_TIMEOUT
    libvirt.ffi.string.return_value = f"Timed out during operation: {reason}".encode()
    with pytest.raises(Busy) as raised:
        checked(libvirt, -1)
    assert reason in raised.value.message
    assert ("another operation" in raised.value.message) == is_locked
