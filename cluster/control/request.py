"""The base class of the control socket's requests, which are in the `*_requests.py` modules."""

from __future__ import annotations

from functools import cache
from typing import TYPE_CHECKING, Any, Generic, Self

import msgspec

from cluster.message import Message
from cluster.secret import Secret

if TYPE_CHECKING:
    from typing_extensions import TypeVar

    R_co = TypeVar("R_co", covariant=True, default=Any)
else:  # Python 3.11 has no defaults for type variables
    from typing import TypeVar

    R_co = TypeVar("R_co", covariant=True)

# Never shown: not in a repr, so not in a log, a traceback or a failing test either.
SECRET_FIELDS = frozenset(
    {
        "password",
        "vnc_password",
        "keyring",
        "eab_hmac_key",
        "confirmation_password",
        "ticket",
        "token",
        "undo_token",
        "proof",
        "key",
        "data",
        "body",
        "credentials",
        "totp",
        "value",
        "challenge",
    }
)


class Request(msgspec.Struct, Generic[R_co], forbid_unknown_fields=True, tag_field="method"):
    """A request whose response has the type `R_co`. The tag is the method's name on the wire.

    `user`, where a request has it, is the signed-in user. Text given for a secret field becomes a `Secret`."""

    if TYPE_CHECKING:

        def _types(self) -> tuple[Self, R_co]: ...

    def __post_init__(self) -> None:
        for name in _secrets(type(self)):
            value = getattr(self, name)
            if isinstance(value, str):
                setattr(self, name, Secret(value))

    def __repr__(self) -> str:
        shown = (
            f"{name}=***" if name in SECRET_FIELDS else f"{name}={getattr(self, name)!r}"
            for name in self.__struct_fields__
        )
        return f"{type(self).__name__}({', '.join(shown)})"


@cache
def _secrets(kind: type[Request]) -> tuple[str, ...]:
    return tuple(name for name in kind.__struct_fields__ if name in SECRET_FIELDS)


def as_plain(value: Any) -> Any:
    """Dataclasses, tuples and bytes-free containers as plain dict/list, the form results and changes travel in."""
    return msgspec.to_builtins(value, str_keys=True, builtin_types=(bytes, Message))
