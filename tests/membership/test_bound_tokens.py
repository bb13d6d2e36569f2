"""Join tokens for one node, and a join token's requests to the peer."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from cluster.errors import TokenClock, TokenRefused
from cluster.membership.join.token_session import TokenSession
from cluster.secret import Secret


async def test_a_replacement_token_reserves_addresses_until_the_old_installation_is_online(world):
    await world.three_nodes()
    world.gamma.engine_runs, tokens, now_s = False, world.additions["alpha"].tokens, world.clock.unix_s()
    await tokens.create("b", 1, 1, "root@pam", node="beta", replaces=2, addresses=("10.0.0.2",))
    token, text = await tokens.create("g", 1, 1, "root@pam", node="gamma", replaces=3, addresses=("10.0.0.3",))
    assert await tokens.reserved_addresses(without="gamma") == {"10.0.0.2": "beta"}
    await tokens.revoke_obsolete()
    assert await tokens.reserved_addresses(without="") == {"10.0.0.3": "gamma"}
    assert await tokens.check(text, "", now_s + 300, "gamma") == token
    with pytest.raises(TokenClock):
        await tokens.check(text, "", now_s - 301, "gamma")
    with pytest.raises(TokenRefused):  # gamma has not been retired
        await world.additions["alpha"].add("gamma", {0: "10.0.0.3"}, force=True, token=token)


async def test_a_token_session_uses_the_token_endpoints():
    peer = SimpleNamespace(call=AsyncMock(return_value={"apiversion": 1, "information": "i"}))
    session, shown = TokenSession(peer, Secret("t"), "u", lambda: 7.5), {"token": "t", "cluster": "u", "time": 7}
    assert [await session.get(f"/cluster/config/{each}") for each in ("join", "apiversion")] == ["i", 1]
    await session.post("/cluster/config/nodes/beta", votes=2)
    assert [each.args for each in peer.call.call_args_list] == [
        ("POST", "/cluster/config/tokens/open", shown),
        ("POST", "/cluster/config/tokens/nodes/beta", shown | {"votes": 2}),
    ]
