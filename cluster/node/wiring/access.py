"""The handlers for access control, certificates, the host, bridges and the firewall."""

from __future__ import annotations

from cluster.node.access.acl_handlers import AclHandlers
from cluster.node.access.factor_handlers import FactorHandlers
from cluster.node.access.realm_handlers import RealmHandlers
from cluster.node.access.root_session_handlers import RootSessionHandlers
from cluster.node.access.session_handlers import SessionHandlers
from cluster.node.access.sign_in_handlers import SignInHandlers
from cluster.node.access.token_handlers import TokenHandlers
from cluster.node.access.user_handlers import UserHandlers
from cluster.node.bridges.handlers import BridgeHandlers
from cluster.node.certificates.handlers import CertificateHandlers
from cluster.node.firewall.handlers import FirewallHandlers
from cluster.node.host.handlers import HostHandlers
from cluster.node.simulation import hardware
from cluster.node.wiring.services import Services


def handlers(node: Services) -> list[object]:
    access, name = node.access, node.options.name
    return [
        SignInHandlers(
            directory=access.directory,
            rights=access.rights,
            sign_in=access.sign_in,
            factors=access.factors,
            openid=access.openid,
            sessions=access.sessions,
            keys=node.keys,
            former_keys=node.former,
            publisher=node.publisher,
            cluster_log=node.cluster_log,
        ),
        SessionHandlers(access.sessions, access.verify, node.keys, access.rights, access.confirmation),
        RootSessionHandlers(node.options, access.sessions, node.keys, lambda: node.served.fingerprint),
        UserHandlers(access.directory, access.rights, access.realms, access.sessions, access.confirmation),
        TokenHandlers(access.directory, access.tokens, access.confirmation),
        FactorHandlers(access.directory, access.rights, access.enrolment, access.confirmation),
        AclHandlers(access.directory, access.rights),
        RealmHandlers(access.directory, access.sessions, node.tasks),
        CertificateHandlers(name, node.local_store, node.served),
        HostHandlers(name, access.rights),
        BridgeHandlers(name, node.bridges, access.rights, fallback=hardware.BRIDGES if node.environment.server else ()),
        FirewallHandlers(name, node.firewall, node.guests.containers.host, access.rights),
    ]
