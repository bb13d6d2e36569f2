"""Constructs the handlers of users, tokens, second factors, permissions and realms."""

from __future__ import annotations

import time

from cluster.node.access.acl_handlers import AclHandlers
from cluster.node.access.factor_handlers import FactorHandlers
from cluster.node.access.realm_handlers import RealmHandlers
from cluster.node.access.sync_job_handlers import SyncJobHandlers
from cluster.node.access.token_handlers import TokenHandlers
from cluster.node.access.user_handlers import UserHandlers
from cluster.node.store.api_store import ApiStore
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    access = node.access
    return [
        UserHandlers(access.directory, access.rights, access.realms, access.sessions, access.confirmation),
        TokenHandlers(access.directory, access.tokens, access.confirmation),
        FactorHandlers(access.directory, access.rights, access.enrolment, access.confirmation),
        AclHandlers(access.directory, access.rights),
        RealmHandlers(access.directory, node.realm_syncs, access.rights, access.realms),
        SyncJobHandlers(ApiStore(node.local_store), node.realm_syncs, access.rights, time.time),
    ]
