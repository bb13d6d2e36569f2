"""The settings of a pool, and the risks in them."""

from __future__ import annotations

import re

from msgspec import Struct
from msgspec.structs import replace

from cluster.ceph import crush
from cluster.ceph.maps import Maps, Pool
from cluster.errors import wrong_field
from cluster.message import Message

NAME = r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,99}"  # safe in a key's capabilities, and in QEMU's image specifications
CHUNKS_MAX = 32
# An RBD pool without images still has a directory, a trash and a few other small objects.
_RBD_OBJECTS, _RBD_BYTES = 8, 1 << 20


class PoolSettings(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """None stands for the current value, or for Ceph's default."""

    size: int | None = None
    min_size: int | None = None
    pg_num: int | None = None
    pg_num_min: int | None = None
    pg_autoscale_mode: str | None = None
    crush_rule: str | None = None
    target_size_bytes: int | None = None
    target_size_ratio: float | None = None
    application: str | None = None


class ErasureCoding(Struct, frozen=True, kw_only=True):
    k: int
    m: int
    failure_domain: str = ""
    device_class: str = ""
    profile: str = ""


class PoolSpec(Struct, frozen=True):
    """With erasure coding, the images are in a replicated pool, and their data is in a second pool."""

    name: str
    settings: PoolSettings = PoolSettings()
    add_storage: bool = False
    erasure: ErasureCoding | None = None

    @property
    def pool(self) -> str:
        return f"{self.name}-metadata" if self.erasure else self.name

    @property
    def data_pool(self) -> str:
        return f"{self.name}-data" if self.erasure else ""


def check_name(name: str) -> None:
    if not re.fullmatch(NAME, name):
        raise wrong_field("name", Message("must be {hint}", hint=Message("a name of letters, digits and . _ -")))


def check_settings(settings: PoolSettings) -> None:
    for low, high in (("min_size", "size"), ("pg_num_min", "pg_num")):
        if (limit := getattr(settings, high)) and (getattr(settings, low) or 0) > limit:
            raise wrong_field(low, Message("must not exceed {name} ({limit})", name=high, limit=limit))


def parse_erasure_coding(text: str) -> ErasureCoding:
    """`k=2,m=1[,failure-domain=…][,device-class=…][,profile=…]`. Raises InvalidInput."""
    pairs = [each.strip().partition("=")[::2] for each in text.split(",") if each.strip()]
    given = dict(pairs)
    k, m = (int(each) if re.fullmatch("[0-9]{1,2}", each := given.get(key, "")) else 0 for key in "km")
    is_known = len(given) == len(pairs) and given.keys() <= {"k", "m", "failure-domain", "device-class", "profile"}
    if not is_known or k < 2 or m < 1 or k + m > CHUNKS_MAX or not all(re.fullmatch(NAME, v) for _, v in pairs):
        reason = Message("must be like k=4,m=2, with k of at least 2 and at most {count} chunks", count=CHUNKS_MAX)
        raise wrong_field("erasure-coding", reason)
    domain, device_class = given.get("failure-domain", ""), given.get("device-class", "")
    return ErasureCoding(k=k, m=m, failure_domain=domain, device_class=device_class, profile=given.get("profile", ""))


def risk(pool: Pool) -> str:
    """In the size and the minimum themselves, whatever the OSDs."""
    if pool.size == 1:
        return Message("Pool {pool} has size 1. The failure of any disk loses its data.", pool=pool.name)
    if pool.min_size == 1:
        return Message(
            "Pool {pool} has min_size 1. Writes to a single copy are lost if its disk fails.", pool=pool.name
        )
    if pool.min_size == pool.size:
        return Message("With min_size equal to size, guests freeze whenever a disk or a node is down.")
    return ""


def changed(pool: Pool, settings: PoolSettings, maps: Maps) -> Pool:
    """The pool with these settings. A smaller size also lowers the minimum."""
    size = settings.size or pool.size
    rule = next((each for each in maps.rules if each.name == settings.crush_rule), pool.rule)
    return replace(
        pool,
        size=size,
        min_size=settings.min_size or min(pool.min_size, size),
        rule=rule,
        placed=pool.placed if (rule, size) == (pool.rule, pool.size) else None,
        used=pool.used * size // pool.size,
    )


def is_unplaceable_and_empty(pool: Pool, maps: Maps) -> bool:
    """Such a pool cannot be listed. Its object count is also 0 while the OSDs that have its data are missing."""
    if crush.placed(pool, maps.osds) >= pool.min_size or maps.is_active or pool.objects or not maps.has_manager:
        return False
    states = [set(each.split("+")) for each in maps.pg_states]
    is_counted = bool(states) and all(each & {"active", "peered"} and "stale" not in each for each in states)
    return pool.id in maps.creating_pools or is_counted


def has_data(pool: Pool) -> bool:
    if pool.applications == ("rbd",) and not pool.is_erasure:
        return pool.objects > _RBD_OBJECTS or pool.stored > _RBD_BYTES
    return pool.objects > (1 if pool.applications == ("rbd",) else 0)  # RBD tests overwrites with one object
