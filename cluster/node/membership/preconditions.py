"""Checks that this node is in a cluster, or that it is standalone."""

from __future__ import annotations

from cluster.corosync.conf import Document
from cluster.errors import Conflict, NotInCluster, Unavailable
from cluster.membership.configuration import NOT_IN_CLUSTER
from cluster.message import Message
from cluster.node.store.local_store import LocalStore


def cluster_document(store: LocalStore) -> Document:
    """The corosync.conf in effect. Raises NotInCluster."""
    if (document := store.document()) is None:
        raise NotInCluster(NOT_IN_CLUSTER)
    return document


def check_clustered(store: LocalStore) -> None:
    if store.document() is None and store.configuration_fault:
        raise Unavailable(store.configuration_fault)
    cluster_document(store)


def check_standalone(store: LocalStore) -> None:
    if (document := store.document()) is not None:
        raise Conflict(Message("This node is already a member of the cluster {name}.", name=document.cluster_name))
    if store.replica.blank:
        raise Conflict(Message("This node is joining a cluster right now."))
    if store.clustered:
        raise Conflict(Message("This node is already in a cluster. {fault}", fault=store.configuration_fault))
