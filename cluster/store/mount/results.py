"""The results of file system calls other than plain values: errors and deferred replies."""

from __future__ import annotations

import errno
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from cluster.errors import Busy, Forbidden, InvalidInput, NoQuorum, QuireError, StoreRefusal
from cluster.replica.entry import NAME_BYTES_MAX

T = TypeVar("T")
U = TypeVar("U")


class Failure(Exception):
    """Fails the request with an errno."""

    def __init__(self, number: int) -> None:
        super().__init__(errno.errorcode.get(number, number))
        self.errno = number


@dataclass(frozen=True, slots=True)
class Deferred(Generic[T]):
    """A reply that needs the event loop: `work` runs there, and `then` converts its result.

    `holds` are the inodes that the kernel keeps locked for the caller until the reply.
    """

    work: Callable[[], Awaitable[Any]]
    then: Callable[[Any], T | Deferred[T]]
    holds: tuple[int, ...] = ()


def after(result: T | Deferred[T], convert: Callable[[T], U | Deferred[U]]) -> U | Deferred[U]:
    """Apply `convert` to a result once it is available."""
    if isinstance(result, Deferred):
        deferred: Deferred[T] = result
        return Deferred(deferred.work, lambda value: after(deferred.then(value), convert), deferred.holds)
    return convert(result)


def errno_of(error: QuireError) -> int:
    """EIO means that the outcome is unknown."""
    if isinstance(error, StoreRefusal):
        return error.errno
    if isinstance(error, NoQuorum):
        return errno.EACCES
    if isinstance(error, Busy):
        return errno.EBUSY
    if isinstance(error, InvalidInput):
        return errno.EBADMSG  # mv would report EINVAL as a directory moved into itself
    if isinstance(error, Forbidden):
        return errno.EPERM
    return errno.EIO


def decode_name(name: bytes) -> str:
    """Raises Failure if the name is invalid in the store."""
    if len(name) > NAME_BYTES_MAX:
        raise Failure(errno.ENAMETOOLONG)
    try:
        return name.decode()
    except UnicodeDecodeError:
        raise Failure(errno.EILSEQ) from None
