"""After a failover, the storage server still holds the failed node's locks on the guest's disks.

The locks are never broken: they are a second guard against two writers. Starts that fail on them are retried without
counting against `max_restart` or `max_relocate`. Reasons: docs/decisions/high-availability.md.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from cluster.message import Message

RELEASE_S = 180.0  # twice the default lease of a Linux NFSv4 server
RETRY_S, OVERDUE_RETRY_S = 10.0, 60.0

# QEMU's messages, which libvirt and qemu-img pass on, and ours for a container's image.
_CONFLICT = re.compile(r'Failed to get (shared )?"[a-z ]+" lock|Failed to lock byte \d+|is still mounted, or its')
# An NFSv4 server that has delegated a file to the failed node blocks access to it instead of refusing it.
_TIMEOUT = re.compile(r"The storage is not responding|libvirt did not answer within")


@dataclass(slots=True)
class LockWait:
    began_s: float  # of the first failed start, on the monotonic clock
    since_s: int  # the same instant as Unix time
    _extended_s: float = 0.0

    def should_retry(self, error: str, clock_s: float, *, holder_is_online: bool) -> bool:
        """Whether the failed node's locks explain this start failure. NFSv3 keeps them while the node is offline."""
        if _CONFLICT.search(error):
            if not holder_is_online:
                self._extended_s = clock_s - self.began_s
        elif not _TIMEOUT.search(error):
            return False
        return clock_s < self.began_s + self._extended_s + RELEASE_S

    def retry_s(self, clock_s: float) -> float:
        return RETRY_S if clock_s < self.began_s + RELEASE_S else OVERDUE_RETRY_S


def reason(holder: str) -> str:
    return Message(
        "Waiting for the storage server to release the disk locks of {holder}. NFSv4 releases them after about 90 "
        "seconds, NFSv3 only when that node has restarted.",
        holder=holder,
    )
