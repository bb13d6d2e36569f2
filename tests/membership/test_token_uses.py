"""A token's use can be repeated while its join is pending, and never afterwards."""

import hashlib
import json

import pytest

from cluster.errors import Conflict, QuireError, TokenRefused, TokenUsedUp
from cluster.membership.join.add_node import PENDING_S
from cluster.membership.join.tokens import PATH
from tests.membership.fake_host import Killed


@pytest.fixture(autouse=True)
async def cluster(world):
    await world.create(world.alpha)


@pytest.fixture(params=["", "beta"], ids=["ordinary", "bound"])
async def secret(world, cluster, request):
    return await create(world, node=request.param)


async def create(world, name="rack", uses=1, **binding):
    return (await world.additions["alpha"].tokens.create(name, uses, 3, "root@pam", **binding))[1]


def check(world, secret, node=""):
    return world.additions["alpha"].tokens.check(secret, "", world.clock.unix_s(), node)


async def add(world, secret="", address="10.0.0.2"):
    token = await check(world, secret, "beta") if secret else None
    return await world.additions["alpha"].add("beta", {0: address}, apiversion=1, token=token)


async def join_and_rename(world, secret, name="delta", address="10.0.0.9"):
    await add(world, secret, address)
    files = world.alpha.disk.store.files
    files["nodes/beta/pve-ssl.pem"] = b"certificate"
    await world.additions["alpha"].check()
    files[f"nodes/{name}/pve-ssl.pem"] = files.pop("nodes/beta/pve-ssl.pem")
    files["corosync.conf"] = files["corosync.conf"].replace(b"beta", name.encode())


async def uses(world):
    return [each.used_by for each in await world.additions["alpha"].tokens.list()]


async def test_a_used_token_is_refused_after_a_rename(world, secret):
    await join_and_rename(world, secret)
    with pytest.raises(TokenUsedUp):
        await add(world, secret)


async def test_each_join_under_the_same_name_counts(world):
    secret = await create(world, uses=2)
    await join_and_rename(world, secret)
    await join_and_rename(world, secret, "epsilon", "10.0.0.8")
    with pytest.raises(TokenUsedUp):
        await add(world, secret)


async def test_another_join_under_that_name_does_not_reopen_the_token(world, secret):
    await join_and_rename(world, secret)
    added = await add(world)
    with pytest.raises(TokenUsedUp):
        await check(world, secret, "beta")
    await world.additions["alpha"].withdraw("beta", added.undo_token)
    assert await uses(world) == [("beta",)]


async def test_a_join_whose_response_was_lost_can_be_repeated(world, secret):
    await add(world, secret)
    await world.restart(world.alpha)
    assert await check(world, secret)
    with pytest.raises(TokenRefused):
        await check(world, secret, "gamma")
    await add(world, secret)
    assert await uses(world) == [("beta",)]


async def test_a_refused_addition_takes_no_use(world, secret):
    with pytest.raises(QuireError, match=r"10\.0\.0\.1"):
        await add(world, secret, "10.0.0.1")
    assert await uses(world) == [()]


@pytest.mark.parametrize("error", [Conflict("changed"), Killed()])
async def test_a_failed_write_takes_no_use(world, secret, error):
    world.alpha.fail["write_configuration"] = error
    with pytest.raises(type(error)):
        await add(world, secret)
    await world.restart(world.alpha)
    assert await check(world, secret)
    world.clock.now_s += PENDING_S
    await world.additions["alpha"].check()
    assert await uses(world) == [()]


async def test_a_retry_with_another_token_releases_the_first(world, secret):
    await add(world, secret)
    await add(world, await create(world, "other"))
    assert await uses(world) == [(), ("beta",)]


async def test_release_0_3_0_can_neither_accept_nor_unbind_a_bound_token(world):
    secrets, files = [await create(world), await create(world, "beta", node="beta")], world.alpha.disk.store.files
    assert [hashlib.sha256(each[13:].encode()).hexdigest().encode() in files[PATH] for each in secrets] == [True, False]
    files[PATH] = json.dumps([each | {"node": ""} for each in json.loads(files[PATH])]).encode()
    with pytest.raises(TokenRefused):
        await check(world, secrets[1], "gamma")


async def test_a_bound_token_needs_upgraded_members(world):
    await world.join(world.beta, world.alpha)
    world.beta.release = "0.3.0"
    await create(world)
    with pytest.raises(Conflict, match="Upgrade Quire on beta"):
        await create(world, "gamma", node="gamma")
