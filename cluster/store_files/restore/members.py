"""Restores `corosync.conf` and `ceph.conf`, which also list the members of a running cluster."""

from __future__ import annotations

from cluster.ceph import config as ceph
from cluster.corosync import conf
from cluster.corosync.conf import Document, Section
from cluster.errors import Conflict, InvalidInput
from cluster.formats import ceph_conf
from cluster.formats.text import read_text
from cluster.message import Message
from cluster.replica.machine import CONFIGURATION
from cluster.store_files.catalog import secrets_in
from cluster.store_files.restore.draft import Draft, changed_secret

_ON_ITS_OWN = Message("This file is restored only on its own, and without its list of members.")
_TOTEM_KEYS = ("cluster_name", "config_version", "ip_version", "key", "keyfile")


def corosync(draft: Draft, data: bytes) -> bytes:
    """The nodes, links, votes and the QDevice stay. Raises Conflict if the earlier file is invalid."""
    current = draft.read(CONFIGURATION) or b""
    if not (data and current):
        draft.skip(CONFIGURATION, Message("A restore neither creates nor dissolves a cluster."))
        return current
    if draft.scope != CONFIGURATION:
        draft.skip(CONFIGURATION, _ON_ITS_OWN)
        return current
    try:
        earlier, active = conf.parse(data), conf.parse(current)
    except InvalidInput as error:
        raise Conflict(Message("That corosync.conf is no longer valid: {error}", error=error.message)) from None
    merged = _with_membership(earlier, active)
    if merged != conf.with_version(earlier, active.config_version):
        draft.skip(CONFIGURATION, Message("The cluster's name, nodes, links and votes stay as they are."))
    # Nodes accept only a higher version.
    return current if merged == active else conf.render(conf.raise_version(merged)).encode()


def ceph_settings(draft: Draft, data: bytes) -> bytes:
    """The file of a Ceph cluster that Quire did not deploy is ordinary configuration."""
    current = draft.read(ceph.CONF) or b""
    if current and secrets_in(ceph.CONF).differ(data, current):
        draft.skip(ceph.CONF, changed_secret(ceph.CONF))
        return current
    if not (draft.read(ceph.DEPLOYMENT) or draft.past.read(ceph.DEPLOYMENT)):
        return data
    if draft.scope != ceph.CONF:
        draft.skip(ceph.CONF, _ON_ITS_OWN)
        return current
    if data and (draft.past.is_only_edited_by_hand([ceph.CONF]) or _daemons(data) == _daemons(current)):
        return data
    draft.skip(ceph.CONF, Message("Ceph's monitors or other daemons have changed. Edit the file instead."))
    return current


def _with_membership(earlier: Document, active: Document) -> Document:
    old, new = earlier.totem or Section(), active.totem or Section()
    values = {key: value for key, value in old.values if key not in _TOTEM_KEYS}
    values |= {key: value for key, value in new.values if key in _TOTEM_KEYS}
    totem = Section.of(values, old.sections).with_sections("interface", new.all("interface"))
    root = earlier.root.with_sections("totem", [totem])
    for name in ("nodelist", "quorum"):
        root = root.with_sections(name, active.root.all(name))
    return Document(root)


def _daemons(data: bytes) -> tuple[object, ...]:
    found = ceph_conf.parse(read_text(data, "cp1252").text)
    own_sections = {name for name in found if name.startswith(("mon.", "mgr.", "mds."))}
    return ceph.fsid_in(data), ceph_conf.monitors_of(found, "admin"), own_sections
