"""Requests about the SSH public keys that a user has saved for new guests."""

from __future__ import annotations

from typing import TypedDict

from cluster.control.request import Request


class SavedKey(TypedDict):
    fingerprint: str
    type: str
    comment: str
    line: str


class SavedKeys(Request[list[SavedKey]], tag="ssh-keys.list"):
    user: str


class SaveKeys(Request[None], tag="ssh-keys.add"):
    """`keys` has the format of `authorized_keys`. A key that is already saved is replaced."""

    user: str
    keys: str


class RemoveSavedKey(Request[None], tag="ssh-keys.remove"):
    user: str
    fingerprint: str
