"""Handlers that generate the answer file for a new or a dead node."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import msgspec

from cluster.control import installation_requests as requests
from cluster.control.membership_requests import JoinInfo, JoinInformation, RetireNode
from cluster.corosync import names
from cluster.errors import Conflict, NoQuorum, NotFound
from cluster.first_boot import custom, identity, record
from cluster.first_boot.answer_network import located
from cluster.first_boot.record import HostRecord
from cluster.health.releases import BINDS_TOKENS
from cluster.membership import ceph
from cluster.membership.host import Host
from cluster.membership.join import invitation
from cluster.membership.join.tokens import HOURS_MAX
from cluster.membership.removal.rescue import ASIDE
from cluster.membership.removal.retire import check_dead
from cluster.message import Message
from cluster.network.host.values import number, refused
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.guests.runtime import password_hash
from cluster.node.installation.recorder import HostRecorder
from cluster.node.membership.join_handlers import JoinHandlers
from cluster.node.membership.preconditions import cluster_document
from cluster.node.membership.workflows import Workflows
from cluster.node.proposals import propose
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import writes
from cluster.secret import Secret

if TYPE_CHECKING:
    from cluster.first_boot.answer_file import Draft

PASSWORD_MIN = 8


@dataclass(frozen=True)
class AnswerFileHandlers:
    store: LocalStore
    host: Host
    workflows: Workflows
    joins: JoinHandlers
    recorder: HostRecorder

    @handles(requests.AnswerDefaults, require.root)
    async def defaults(self, request: requests.AnswerDefaults) -> requests.Defaults:
        from cluster.first_boot import member_uplink  # rarely used, so not at the start

        def subnet(address: str) -> str:
            return str(found.network) if (found := located(member, address)[0]) else ""

        member = await self.recorder.current()
        former = self._former(names.node_name(request.name, "name")) if request.name else None
        uplink, nics = member_uplink.of_member(member)
        return {
            "cidr": str(located(former, former.address)[0] or "") if former else "",
            "subnet": subnet(member.address),
            "links": {number: subnet(each) for number, each in member.links.items() if each != member.address},
            "uplink": ", ".join(each.name for each in uplink),
            "nics": ", ".join(each.name for each in nics),
            "domain": next(iter((former or member).dns_search), ""),
            "dns": ", ".join((former or member).dns_servers),
            "disks": ", ".join(former.disks.system) if former else "",
            "writable": (await self.host.store_state()).writable,
        }

    @handles(requests.CreateAnswerFile, require.root)
    async def create(self, request: requests.CreateAnswerFile) -> requests.AnswerFile:
        from cluster.first_boot import answer_file  # rarely used, so not at the start

        name = names.node_name(request.name, "name")
        replaces = await self._installation_to_replace(name, request.reinstall)
        if older := ", ".join(await self.host.members_before(BINDS_TOKENS)):
            raise Conflict(Message("Upgrade Quire on {names} first.", names=older))
        number("hours", str(request.hours), 1, HOURS_MAX)
        if request.gone and not replaces:
            raise refused("gone", "Only a node that is reinstalled can be declared lost.")
        information = await self.joins.join_information(JoinInfo())
        former = self._former(name) if request.reinstall else None
        taken = await self.workflows.tokens.reserved_addresses(without=name) | _addresses(information, name)
        keys = await asyncio.to_thread(self.recorder.host.authorized_keys) if request.copy_ssh_keys else ""
        draft = answer_file.draft(request, await self.recorder.current(), former, taken, keys)
        if request.reinstall:
            draft = _with_custom(draft, custom.decode(self._recorded(custom.path_of(name))))
            ceph.check_erasable(self.store.tree, name, await self.host.online_nodes())
            if warning := await ceph.left_behind(self.host, name):
                draft = replace(draft, warnings=[*draft.warnings, warning])
        if request.dry_run:
            await self._ensure_quorum(request)
            return {"content": "", "token": name, "expires_s": 0, "warnings": draft.warnings}
        if len(request.password.reveal()) < PASSWORD_MIN:
            raise refused("password", Message("Enter at least {count} characters.", count=PASSWORD_MIN))
        hashed = await asyncio.to_thread(password_hash.hashed, request.password.reveal())
        await self._ensure_quorum(request)
        if former and former.disks.system_uuid and cluster_document(self.store).node(name):
            released = {identity.released_path(name): f"{former.disks.system_uuid}\n".encode()}
            await propose(ApiStore(self.store), lambda: writes(released), request.user)
        token, secret = await self.workflows.tokens.create(
            name, 1, request.hours, request.user, node=name, replaces=replaces, addresses=draft.addresses
        )
        text = Secret(invitation.encode(information, secret, self.store.replica.uuid))
        warnings = list(draft.warnings)
        if any(not names.is_literal(link.address) for node in self.store.nodes() for link in node.links):
            warnings.append(
                Message("The cluster's links use host names, which the node must be able to resolve in DNS.")
            )
        return {
            "content": draft.render(hashed, text, replaces=bool(replaces), expires_s=token.expires_s),
            "token": token.name,
            "expires_s": token.expires_s,
            "warnings": warnings,
        }

    async def _installation_to_replace(self, name: str, reinstall: bool) -> int:
        """Its node ID; 0 for a new node, or for one whose cluster was lost and rescued."""
        document = cluster_document(self.store)
        names.check_distinct(name, (each.name for each in document.nodes()), "name")
        if not (node_id := await self.workflows.installation_id(name)):
            if reinstall and self._former(name) is None:
                raise NotFound(Message("No node named {name} is part of the cluster.", name=name))
            return 0
        if not reinstall:
            raise refused("name", Message("The cluster already has a node named {name}.", name=name))
        if name in await self.host.online_nodes():
            raise Conflict(Message("{name} is online. Only a node that is powered off can be replaced.", name=name))
        return node_id

    async def _ensure_quorum(self, request: requests.CreateAnswerFile) -> None:
        """The token needs a write. So the survivor of two nodes must retire the other now, not at its first boot."""
        if (await self.host.store_state()).writable:
            return
        name, node = request.name, cluster_document(self.store).node(request.name)
        if node is None or not await self.host.may_go_on_without(node.node_id):
            raise NoQuorum(Message("A join token cannot be created without quorum. Restore quorum first."))
        if not request.gone:
            raise refused("gone", Message("The cluster has no quorum unless you declare {name} lost.", name=name))
        await check_dead(self.host, node, successor=())
        links = {each.number: each.address for each in node.links}
        retirement = RetireNode(name, node.links[0].address, links, request.dry_run, request.user)
        await self.workflows.retire_node(retirement, may_declare_lost=True)

    def _former(self, name: str) -> HostRecord | None:
        return record.decode(self._recorded(record.path_of(name)))

    def _recorded(self, path: str) -> bytes | None:
        return self.store.tree.read(path) or self.store.tree.read(f"{ASIDE}/{path}")


def _with_custom(draft: Draft, settings: custom.CustomSettings) -> Draft:
    warning = Message(
        "Custom settings in these files must be restored manually, from copies on the new installation: {paths}.",
        paths=", ".join(each.path for each in settings.files),
    )
    files = (*draft.cluster.former_files, *settings.files)
    cluster = msgspec.structs.replace(draft.cluster, hosts=settings.hosts, former_files=files)
    return replace(draft, cluster=cluster, warnings=[*draft.warnings, warning] if settings.files else draft.warnings)


def _addresses(information: JoinInformation, without: str) -> dict[str, str]:
    others = (each for each in information["nodelist"] if each["name"] != without)
    return {address: node["name"] for node in others for key, address in node.items() if key.endswith("_addr")}
