"""Hashes and keys that cost nothing, for daemons in a test's own process or forked by `preloaded.py`.

A daemon that is started as users start it makes them as it always does, but for root's hash, which it is given.
"""

from __future__ import annotations

import itertools
import os
from functools import cache, partial

import argon2
import pytest
from cryptography.hazmat.primitives import serialization

from cluster.node.access import secret_hashes, tickets

EXHAUSTIVE = bool(os.environ.get("LAB_EVERY_KILL"))  # run every case instead of a subset
KEYS = 16  # no test needs more that differ


def make_secrets_cheap(patch: pytest.MonkeyPatch) -> None:
    hasher = argon2.PasswordHasher(time_cost=1, memory_cost=8, parallelism=1)
    patch.setattr(secret_hashes, "_hasher", hasher)
    patch.setattr(secret_hashes, "NOBODYS", secret_hashes.nobodys(hasher))

    # To make an RSA key takes 50 ms, and to read it as long again.
    new_keys, turns = tickets.new_ticket_keys, itertools.cycle(range(KEYS))
    keys = cache(lambda _turn: new_keys())
    patch.setattr(tickets, "new_ticket_keys", lambda: keys(next(turns)))
    patch.setattr(tickets, "_private_key", cache(tickets._private_key))


def skip_rsa_key_checks(patch: pytest.MonkeyPatch) -> None:
    """For processes that read each key once, so that a cache does not help: the check is most of the cost."""
    unchecked = partial(serialization.load_pem_private_key, unsafe_skip_rsa_key_validation=True)
    patch.setattr(serialization, "load_pem_private_key", unchecked)
