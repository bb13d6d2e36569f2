"""Initializes Ceph's configuration in the store, and copies it to this host."""

from __future__ import annotations

import asyncio
import secrets
import time
import uuid
from collections.abc import Callable
from pathlib import Path

from cluster import codec
from cluster.access.names import ROOT
from cluster.ceph import config, keys, networks, placement, safety
from cluster.errors import Conflict, wrong_field
from cluster.formats import ceph_conf
from cluster.membership import roles
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.ceph.components.context import Context
from cluster.node.proposals import propose
from cluster.replica.operations import AnyOperation, Mkdir, Write
from cluster.replication.records import unchanged

SIZE, MIN_SIZE, SIZE_MAX = "osd_pool_default_size", "osd_pool_default_min_size", 7


class Configuration:
    """The file `marker` has the fsid that Quire configured this host for. No other configuration is ever deleted."""

    def __init__(self, context: Context, address: str, marker: Path, state: Callable[[], ClusterState | None]) -> None:
        self._node, self._store, self._host = context.node, context.store, context.host
        self._address, self._marker, self._state = address, marker, state
        self._syncing, self._lockout = asyncio.Lock(), context.lock.lockout

    async def check_init(self, network: str = "", cluster_network: str = "", size: int = 0, min_size: int = 0) -> None:
        """Raises Conflict or InvalidInput."""
        self._initialized(str(uuid.uuid4()), *await self._settings(network, cluster_network, size, min_size))

    async def init(
        self, network: str = "", cluster_network: str = "", size: int = 0, min_size: int = 0, user: str = ROOT
    ) -> None:
        """Repeatable: the fsid, the keys and every setting that is not given stay. Needs no packages."""
        settings, default_network = await self._settings(network, cluster_network, size, min_size)

        def operations() -> list[AnyOperation]:
            tree, fsid = self._store.tree, str(uuid.uuid4())
            conf = self._initialized(fsid, settings, default_network)
            if conf == config.text(tree):
                return []
            changes: list[AnyOperation] = [unchanged(tree, config.CONF), Write(config.CONF, conf.encode())]
            if not config.is_deployed(tree):
                keyrings = keys.initial_keyrings(secrets.token_bytes, int(time.time()))
                changes += [Mkdir(config.FOLDER, parents=True), Mkdir("priv/ceph", parents=True)]
                changes += [Write(config.KEYRINGS[entity], text.encode()) for entity, text in keyrings.items()]
                changes.append(Write(config.DEPLOYMENT, codec.to_json(config.Deployment(fsid))))
            return changes

        await propose(self._store, operations, user)
        await self.sync()

    async def check_host(self) -> None:
        """Raises Conflict unless this node can get a new daemon."""
        safety.refuse(self._lockout())
        tree, node = self._store.tree, self._node
        safety.refuse(config.fault(config.text(tree), config.check_deployed(tree)))
        if roles.is_witness(tree, node):
            raise Conflict(Message("{node} is a witness node and runs no Ceph daemons.", node=node))
        if not await self._host.installed_version():
            raise Conflict(Message("Ceph is not installed on {node}. Run 'pveceph install' there.", node=node))
        await self._check_unclaimed()
        networks.check_attached(node, config.setting(tree, "public_network"), await self._host.addresses())

    async def sync(self) -> None:
        """Writes /etc/ceph, or clears it after a purge or after this node has left. Raises Conflict."""
        async with self._syncing:
            marked = await self.configured_fsid()
            if marked and marked != self._fsid():
                await self._clear(marked)
            tree = self._store.tree
            if (deployed := config.deployment(tree)) is None:
                return
            conf = config.text(tree)
            keyrings = {entity: config.text(tree, path) for entity, path in config.KEYRINGS.items() if entity != "mon."}
            safety.refuse(config.fault(conf, deployed))
            await self._check_unclaimed()
            intact = {name: text for name, text in keyrings.items() if ceph_conf.parse(text).get(name, {}).get("key")}
            await self._host.configure(config.for_host(conf), intact, self._node)
            if marked != deployed.fsid:
                await asyncio.to_thread(self._marker.write_text, deployed.fsid)

    async def configured_fsid(self) -> str:
        return await asyncio.to_thread(self._marker.read_text) if self._marker.exists() else ""

    def _fsid(self) -> str:
        deployed = config.deployment(self._store.tree)
        return deployed.fsid if deployed else ""

    async def _clear(self, marked: str) -> None:
        if await self._host.fsid() == marked:
            if await self._host.daemons():
                return
            await self._host.purge(logs=False, crashes=False)
        await asyncio.to_thread(self._marker.unlink, missing_ok=True)

    async def _check_unclaimed(self) -> None:
        found, marked = await self._host.fsid(), await self.configured_fsid()
        if (found or marked or None) == self._fsid():
            return
        if found not in ("", marked) or await self._host.daemons():
            raise Conflict(
                Message(
                    "{node} has the configuration or daemons of another Ceph cluster, which Quire does not overwrite. "
                    "Check /etc/ceph and /var/lib/ceph.",
                    node=self._node,
                )
            )

    async def _settings(
        self, network: str, cluster_network: str, size: int, min_size: int
    ) -> tuple[dict[str, str], str]:
        """The given settings, and the public network for a new cluster without one."""
        safety.refuse(self._lockout())
        safety.refuse(config.FOREIGN if config.is_foreign(self._store.tree) else "")
        for parameter, count in (("size", size), ("min_size", min_size)):
            if not 0 <= count <= SIZE_MAX:
                raise wrong_field(parameter, Message("must be between 1 and {count}", count=SIZE_MAX))
        settings = {
            "public_network": networks.normalized(network),
            "cluster_network": networks.normalized(cluster_network, "cluster-network"),
            SIZE: str(size or ""),
            MIN_SIZE: str(min_size or ("1" if size == 1 else "")),
        }
        await self._check_unclaimed()
        own = next((each for each in await self._host.addresses() if each.partition("/")[0] == self._address), "")
        return {key: value for key, value in settings.items() if value}, networks.normalized(own)

    def _initialized(self, fsid: str, settings: dict[str, str], default_network: str) -> str:
        tree = self._store.tree
        conf, before = config.text(tree), config.sections(tree).get("global", {})
        if deployed := config.deployment(tree):
            safety.refuse(config.fault(conf, deployed))
            self._check_network_change(before, settings)
        else:
            self._check_new()
            settings = {"fsid": fsid, "public_network": default_network} | config.DEFAULTS | settings
        after = config.DEFAULTS | before | settings
        if after[SIZE].isdecimal() and after[MIN_SIZE].isdecimal() and int(after[MIN_SIZE]) > int(after[SIZE]):
            raise wrong_field("min_size", Message("must not be greater than size"))
        if "public_network" in settings or "cluster_network" in settings:
            settings = settings | _bindings(after)
        return config.with_settings(conf, "global", settings)

    def _check_new(self) -> None:
        safety.refuse(config.FOREIGN if config.is_foreign(self._store.tree) else "")
        if state := self._state():
            has_witness = bool(state.witness and state.witness.host) or len(state.guest_nodes) < len(state.nodes)
            safety.refuse(safety.witness_obstacle(len(state.guest_nodes), has_witness=has_witness))

    def _check_network_change(self, before: dict[str, str], settings: dict[str, str]) -> None:
        tree = self._store.tree
        is_used = {
            "public_network": bool(config.mon_host(tree)),
            "cluster_network": any(each.kind == "osd" for each in placement.all_daemons(tree)),
        }
        for key in is_used.keys() & settings.keys():
            current = networks.normalized(before.get(key) or before.get("public_network", ""))
            if is_used[key] and settings[key] != current:
                raise Conflict(
                    Message(
                        "Ceph's daemons already use the network {network}. "
                        "To change {key}, follow \"Change Ceph's network\" in Quire's manual.",
                        network=current,
                        key=key,
                    )
                )


def _bindings(settings: dict[str, str]) -> dict[str, str]:
    """An OSD does not start unless both networks have every IP version that it binds to."""
    public = settings.get("public_network", "")
    versions = {each.version for each in networks.parse(public)}
    if versions != {each.version for each in networks.parse(settings.get("cluster_network") or public)}:
        raise wrong_field("cluster-network", Message("must have the same IP version as the public network"))
    return {f"ms_bind_ipv{each}": str(each in versions).lower() for each in (4, 6)}
