"""Signs in on the peer with a password, or emulates a session with a join token."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from cluster.errors import PeerRefused
from cluster.membership.join.peer import Peer, Peers, PeerSession
from cluster.membership.join.plan import PEER_USER, JoinPlan
from cluster.membership.workflow.clock import Clock
from cluster.secret import Secret

API_VERSION = "/cluster/config/apiversion"
PREFLIGHT = "/cluster/config/preflight"


async def signed_in(plan: JoinPlan, peers: Peers, clock: Clock) -> PeerSession:
    """A token is not verified until the first request. Raises PeerError."""
    peer = peers(plan.hostname, plan.fingerprint)
    if plan.token:
        return TokenSession(peer, plan.token, plan.cluster_uuid, clock.unix_s)
    return await peer.login(PEER_USER, plan.password)


class TokenSession:
    """A `PeerSession` that redirects each request to the equivalent token endpoint. The peer checks `now_s`."""

    def __init__(self, peer: Peer, token: Secret, cluster_uuid: str, now_s: Callable[[], float]) -> None:
        self._peer, self._token, self._uuid, self._now_s = peer, token, cluster_uuid, now_s
        self._version: Any = None

    @property
    def ahead_s(self) -> float | None:
        return self._peer.ahead_s

    async def get(self, path: str) -> Any:
        """One request returns both the API version and the join information."""
        if path == API_VERSION and self._version is not None:
            return self._version
        response = await self._peer.call("POST", "/cluster/config/tokens/open", self._with_token({}))
        if not isinstance(response, Mapping):
            raise PeerRefused("The peer's response to the join token is malformed.")
        self._version = response.get("apiversion")
        return self._version if path == API_VERSION else response.get("information")

    async def post(self, path: str, /, **params: Any) -> Any:
        if path == PREFLIGHT:
            return await self._peer.call("POST", "/cluster/config/tokens/preflight", self._with_token(params))
        rest = path.removeprefix("/cluster/config/")
        return await self._peer.call("POST", f"/cluster/config/tokens/{rest}", self._with_token(params))

    def _with_token(self, params: Mapping[str, Any]) -> dict[str, Any]:
        return {**params, "token": self._token.reveal(), "cluster": self._uuid or None, "time": int(self._now_s())}
