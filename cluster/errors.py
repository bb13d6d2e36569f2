"""Quire's errors. Each has a `code` for programs, and a message that names the object, the cause and the fix.

`cluster/control/failures.py` and `datacenter/api/envelope.py` encode them.
"""

from __future__ import annotations

import errno as _errno
from collections.abc import Mapping
from typing import ClassVar

from cluster.message import Message


class QuireError(Exception):
    """`fields` has a reason for each invalid input field."""

    code: ClassVar[str] = "error"
    http_status: ClassVar[int] = 500

    def __init__(self, message: str, *, fields: Mapping[str, str] | None = None) -> None:
        super().__init__(message)
        self.message = message
        self.fields: dict[str, str] = dict(fields or {})


class InvalidInput(QuireError):
    code = "invalid-input"
    http_status = 400


class Unauthenticated(QuireError):
    code = "unauthenticated"
    http_status = 401


class SecondFactorMissing(Unauthenticated):
    """The password is correct, but the user has no usable second factor. Reported only after a correct password."""

    code = "second-factor-missing"


class Forbidden(QuireError):
    code = "forbidden"
    http_status = 403


class TokenRefused(Forbidden):
    code = "token-refused"


class TokenExpired(TokenRefused):
    code = "token-expired"


class TokenUsedUp(TokenRefused):
    code = "token-used-up"


class TokenRevoked(TokenRefused):
    code = "token-revoked"


class TokenForeign(TokenRefused):
    """The join token does not belong to this cluster."""

    code = "token-foreign"


class TokenClock(TokenRefused):
    """The clocks differ too much to check the token's expiry."""

    code = "token-clock"


class NotFound(QuireError):
    code = "not-found"
    http_status = 404


class NotInCluster(QuireError):
    """The request needs a cluster, and the node is standalone."""

    code = "not-in-cluster"
    http_status = 424


class Conflict(QuireError):
    code = "conflict"
    http_status = 409


class Changed(Conflict):
    """The object changed since the caller read it, or a lock was lost."""

    code = "changed"


class StoreRefusal(QuireError):
    """The store refused an operation, with a file system's `errno`. `revision` is the (epoch, index) at which every
    node refused it, or None if it never reached the log."""

    code = "store-refusal"

    def __init__(self, errno: int, message: str, revision: tuple[int, int] | None = None) -> None:
        super().__init__(message)
        self.errno = errno
        self.revision = revision

    @property
    def errno_name(self) -> str:
        return _errno.errorcode.get(self.errno, str(self.errno))


class NoQuorum(QuireError):
    code = "no-quorum"
    http_status = 503


class Busy(QuireError):
    """A bounded queue is full; retry later."""

    code = "busy"
    http_status = 503


class Queued(Busy):
    """Others are ahead in the queue; `fields` has the position."""

    code = "queued"


class Unavailable(QuireError):
    """The engine, a disk, a peer or the daemon does not respond."""

    code = "unavailable"
    http_status = 503


class CorosyncError(Unavailable):
    """A corosync library call failed. `status` is the cs_error_t name, e.g. CS_ERR_TRY_AGAIN (corotypes.h)."""

    code = "corosync"

    def __init__(self, call: str, status: str) -> None:
        super().__init__(f"corosync refused {call}: {status}")
        self.call = call
        self.status = status


class StoreDamaged(Unavailable):
    """This node's store is corrupt. The message names the first fault."""

    code = "store-damaged"


class StoreTooNew(StoreDamaged):
    """The store was written by a later release, and is left unchanged."""

    code = "store-too-new"


class PeerError(Unavailable):
    """Another node is unreachable or sent an invalid response."""

    code = "peer"


class FingerprintMismatch(PeerError):
    """The peer's certificate is not the pinned one."""

    code = "fingerprint-mismatch"


class PeerRefused(PeerError):
    code = "peer-refused"


class OutcomeUnknown(QuireError):
    """The operation timed out and may have succeeded. Retry with the same `request_id`."""

    code = "outcome-unknown"
    http_status = 504

    def __init__(self, message: str, request_id: str) -> None:
        super().__init__(message)
        self.request_id = request_id


class TaskFailed(QuireError):
    """A step failed, and the task was rolled back."""

    code = "task-failed"


class NotRunning(TaskFailed):
    """The guest is stopped."""

    code = "not-running"


def wrong_field(key: str, reason: str) -> InvalidInput:
    return InvalidInput(Message("Parameter verification failed."), fields={key: reason})
