"""Handlers for the steps of a join: join information, join tokens, adding the node, and importing its configuration."""

from __future__ import annotations

import time
from dataclasses import dataclass

from cluster.control import membership_requests as requests
from cluster.control import token_requests
from cluster.control.membership_requests import AddedNode, JoinInformation
from cluster.corosync import conf
from cluster.errors import NotFound, NotInCluster
from cluster.membership.host import Host
from cluster.membership.join import import_content, invitation
from cluster.membership.join.add_node import API_VERSION
from cluster.membership.join.import_plan import plan_import
from cluster.membership.join.in_use import Taken
from cluster.membership.join.link_choice import likely_addresses
from cluster.membership.join.tokens import JoinTokens
from cluster.message import Message
from cluster.node.access import require
from cluster.node.certificates.served import ServedCertificate
from cluster.node.dispatch import handles
from cluster.node.membership.preconditions import check_clustered, cluster_document
from cluster.node.membership.workflows import Workflows
from cluster.node.status.publisher import Publisher
from cluster.node.store.local_store import LocalStore


@dataclass(frozen=True)
class JoinHandlers:
    store: LocalStore
    host: Host
    workflows: Workflows
    publisher: Publisher
    served: ServedCertificate

    @handles(requests.JoinInfo, require.no_user)
    async def join_information(self, request: requests.JoinInfo) -> JoinInformation:
        if (document := self.store.document()) is None:
            raise NotInCluster("node is not in a cluster, no join info available!")
        preferred = request.node or self.host.name
        if document.node(preferred) is None:
            raise NotFound(Message("No node named {name} is part of the cluster.", name=preferred))
        state, nodes = self.publisher.state, []
        for section in document.node_sections():
            node = state.node(section.get("name", "")) if state is not None else None
            address, fingerprint = (node.address, node.fingerprint) if node is not None else ("", "")
            nodes.append({**section, "pve_addr": address or section.get("ring0_addr", ""), "pve_fp": fingerprint})
            if node is not None and node.local and (previous := self.served.previous_fingerprint):
                nodes[-1]["previous_fp"] = previous
        return {
            "preferred_node": preferred,
            "config_digest": conf.digest(document.source),
            "totem": document.totem_section(),
            "nodelist": nodes,
        }

    @handles(requests.DecodeInvitation, require.no_user)
    async def decode_invitation(self, request: requests.DecodeInvitation) -> requests.DecodedInvitation:
        decoded = invitation.decode(request.text)
        return invitation.describe(decoded, await likely_addresses(self.host, dict(decoded.links)))

    @handles(requests.AddNode, require.root)
    async def add_node(self, request: requests.AddNode) -> AddedNode:
        check_clustered(self.store)
        return await self.workflows.add_node(request, request.user)

    @handles(requests.UndoAddNode, require.no_user)
    async def undo_add_node(self, request: requests.UndoAddNode) -> None:
        await self.workflows.undo_add_node(request)

    @handles(requests.ContentTaken, require.root)
    async def content_in_use(self, request: requests.ContentTaken) -> requests.ContentInUse:
        taken = await import_content.content_in_use(self.host)
        return {
            "files": dict(taken.files),
            "storages": dict(taken.storages),
            "guests": sorted(taken.guests),
            "mounts": dict(taken.mounts),
            "mappings": dict(taken.mappings),
            "vnets": dict(taken.vnets),
            "granted": sorted(taken.granted),
            "disks": dict(taken.disks),
            "ceph_fsid": taken.ceph_fsid,
        }

    @handles(requests.PlanImport, require.root)
    async def preview_import(self, request: requests.PlanImport) -> list[requests.ImportItem]:
        own = await import_content.own_files(self.host) if self.store.document() is None else {}
        return list(plan_import(own, self.host.name, Taken()).rows)

    @handles(token_requests.TokenCreate, require.root)
    async def create_token(self, request: token_requests.TokenCreate) -> token_requests.NewJoinToken:
        token, secret = await self._tokens().create(request.name, request.uses, request.hours, request.user)
        text = invitation.encode(await self.join_information(requests.JoinInfo()), secret, self.store.replica.uuid)
        decoded = invitation.decode(text)
        return {
            "name": token.name,
            "uses": token.uses,
            "expires_s": token.expires_s,
            "invitation": text,
            "command": f"pvecm join {text}",
            "address": decoded.address,
            "fingerprint": decoded.fingerprint,
        }

    @handles(token_requests.TokenRows, require.no_user)
    async def list_tokens(self, request: token_requests.TokenRows) -> list[token_requests.JoinTokenRow]:
        tokens = await self._tokens().list() if self.store.document() is not None else ()
        return [
            {
                "name": token.name,
                "state": token.state(time.time()),
                "uses": token.uses,
                "used_by": list(token.used_by),
                "made_s": token.made_s,
                "expires_s": token.expires_s,
                "user": token.user,
            }
            for token in reversed(tokens)
        ]

    @handles(token_requests.TokenRevoke, require.root)
    async def revoke_token(self, request: token_requests.TokenRevoke) -> None:
        await self._tokens().revoke(request.name, request.user)

    @handles(token_requests.TokenOpen, require.no_user)
    async def open_with_token(self, request: token_requests.TokenOpen) -> token_requests.TokenAccepted:
        await self._tokens().check(request.token.reveal(), request.cluster, request.time)
        return {"apiversion": API_VERSION, "information": await self.join_information(requests.JoinInfo())}

    @handles(token_requests.TokenAdd, require.no_user)
    async def add_with_token(self, request: token_requests.TokenAdd) -> AddedNode:
        token = await self._tokens().check(request.token.reveal(), request.cluster, request.time, request.node)
        return await self.workflows.add_node(request, f"join token {token.name}", token)

    def _tokens(self) -> JoinTokens:
        cluster_document(self.store)
        return self.workflows.tokens
