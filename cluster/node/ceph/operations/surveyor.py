"""Collects the facts of all nodes at once, and runs the preflight checks that need the nodes."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection
from typing import TypeVar

from msgspec.structs import replace

from cluster import codec
from cluster.ceph import config, locating, placement, safety
from cluster.ceph.maps import Maps
from cluster.ceph.operations.preflight import Preflight
from cluster.ceph.operations.record import Plan
from cluster.ceph.operations.survey import NodeFacts, Survey
from cluster.deadline import time_limit
from cluster.errors import QuireError, Unavailable
from cluster.firewall.file import parse
from cluster.firewall.filters import is_on
from cluster.health.releases import is_before
from cluster.message import Message, joined
from cluster.model import NodeState
from cluster.network.probes.diagnosis import diagnose
from cluster.network.probes.model import Facts
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.messages import CephCall, CheckCephDisk, DescribeCephHost, ProbeCephNetwork, ReachCeph
from cluster.node.ceph.operations.responder import Probed, Responder
from cluster.node.firewall.files import CLUSTER, path_of
from cluster.node.migration.calls import call

T = TypeVar("T")
CALL_S, LATENCY_S = 60.0, 0.005
DEPLOYS_CEPH = "0.4.0"


class Surveyor:
    def __init__(self, env: OperationEnvironment) -> None:
        self._env, self.responder = env, Responder(env)

    async def survey(self, *, maps: bool, disks: bool = True) -> Survey:
        env, cluster = self._env, self._env.cluster()
        nodes = await self.nodes([each.name for each in cluster.nodes], disks=disks)
        tree, storages = env.store.tree, [each for each in env.ceph.storages.all() if not each.disabled]
        deployed = config.deployment(tree)
        found = await env.ceph.client.maps() if maps else Maps(fsid=deployed.fsid if deployed else "")
        return Survey(
            local=env.node,
            nodes={each.name: each for each in nodes},
            maps=found,
            recorded=locating.nodes_of(found, placement.all_entries(env.store.tree)),
            network=config.setting(tree, "public_network") if deployed else "",
            cluster_network=config.setting(tree, "cluster_network") if deployed else "",
            has_qdevice=bool(cluster.witness and cluster.witness.host),
            storages=tuple((node.name, each.name) for node in nodes for each in storages if each.is_for(node.name)),
        )

    async def nodes(self, names: Collection[str], *, disks: bool) -> list[NodeFacts]:
        wanted = sorted((each for each in self._env.cluster().nodes if each.name in names), key=lambda each: each.name)
        return list(await asyncio.gather(*(self._describe(each, disks) for each in wanted)))

    async def connected_nodes(self) -> list[str]:
        """The other nodes to which Ceph responds."""
        names = sorted(self._env.online() - {self._env.node})
        calls = (self._ask(each, ReachCeph(), type(None)) for each in names)
        errors = await asyncio.gather(*calls, return_exceptions=True)
        return [name for name, error in zip(names, errors, strict=True) if error is None]

    async def examine(self, check: Preflight, plan: Plan) -> None:
        """Tests the networks, and on each node whether it supports the options of its new OSDs."""
        calls = {step.node: CheckCephDisk(replace(step.spec, db=None, wal=None)) for step in plan.steps if step.spec}
        results = await asyncio.gather(
            *(self._test_network(check, network, addresses) for network, addresses in check.addresses.items()),
            *(
                self._ask(node, each, type(None))
                for node, each in calls.items()
                if check.survey.nodes[node].is_installed
            ),
            return_exceptions=True,
        )
        for each in results:
            if isinstance(each, QuireError):
                check.refuse(each.message)
            elif isinstance(each, BaseException):
                raise each

    async def _test_network(self, check: Preflight, network: str, addresses: dict[str, str]) -> None:
        responses = await asyncio.gather(*(self._ask(node, ProbeCephNetwork(addresses), Probed) for node in addresses))
        probed = dict(zip(addresses, responses, strict=True))
        if not any(each.answered for each in responses) and self._firewall_blocks():
            check.warnings.append(
                Message(
                    "{network} was not tested, because the firewall blocks ping. "
                    "Ceph's ports open during the deployment.",
                    network=network,
                )
            )
            return
        facts = {node: Facts({"ceph": each.attachment}) for node, each in probed.items()}
        for result in diagnose(facts, {node: {"ceph": each.answered} for node, each in probed.items()}, {}):
            if result["status"] == "error":
                check.refuse(joined([f"{network}:", result["message"]]))
        if slow := {node: each.latency_s for node, each in probed.items() if each.latency_s > LATENCY_S}:
            check.warnings.append(
                Message(
                    "Round trips in {network} take up to {latency} ms from {nodes}. Every write waits for two of them.",
                    network=network,
                    latency=round(1000 * max(slow.values())),
                    nodes=safety.names(slow),
                )
            )

    def _firewall_blocks(self) -> bool:
        """The built-in rules for Ceph's networks exist only once it is initialized."""
        tree = self._env.store.tree
        return not config.is_deployed(tree) and is_on(parse(tree.read(path_of(CLUSTER)) or b""), time.time())

    async def _describe(self, node: NodeState, disks: bool) -> NodeFacts:
        name = node.name
        unknown = NodeFacts(name=name, is_online=bool(node.online or node.local), is_witness=node.is_witness)
        if not unknown.is_online:
            return replace(unknown, error=Message("{node} is offline.", node=name))
        if is_before(node.version, DEPLOYS_CEPH):
            error = Message(
                "{node} runs Quire {version}, which does not support Ceph. Upgrade it first.",
                node=name,
                version=node.version,
            )
            return replace(unknown, error=error, is_outdated=True)
        if node.is_witness:
            return unknown
        sent_s = time.time()
        try:
            facts = await self._ask(name, DescribeCephHost(disks), NodeFacts)
        except QuireError as failure:
            return replace(unknown, error=failure.message)
        # These bounds hold however long the request and the response were under way.
        return replace(facts, clock_s=(facts.clock_s[1] - time.time(), facts.clock_s[0] - sent_s))

    async def _ask(self, node: str, request: CephCall, kind: type[T]) -> T:
        """Raises Unavailable with the node's name."""
        try:
            async with time_limit(CALL_S):
                if node == self._env.node:
                    response = await self.responder.respond(request)
                elif self._env.options.engine == "simulated":
                    raise Unavailable(Message("The node is simulated."))
                else:
                    response = await call(self._env.open_line, node, request)
        except (QuireError, TimeoutError) as error:
            reason = error.message if isinstance(error, QuireError) else Message("The request timed out.")
            raise Unavailable(joined([f"{node}:", reason])) from None
        return codec.unpack_json(codec.pack_json(response), kind)
