"""Changes to pools, and the permissions that go with them."""

import pytest

from cluster.access import pools, user_cfg
from cluster.errors import Conflict, InvalidInput, NotFound


def config():
    acls = "".join(f"acl:1:{path}:@ops:PVEAuditor:\n" for path in ("/pool/a", "/pool/ab", "/storage/nas"))
    return user_cfg.parse(f"pool:a::100,101:nas,ssd:\npool:ab::102:nas:\npool:c/d/e:\n{acls}".encode())


def test_members_move_and_deletions_take_their_permissions_along():
    users = config()
    pools.put_in(users, "ab", ["100"], ["ssd"], move=True)
    pools.take_out(users, "ab", ["102"], [])
    pools.forget_storage(users, "nas")
    members = [(users.pools[name].guests, users.pools[name].storages) for name in ("a", "ab")]
    assert members == [(("101",), ("ssd",)), (("100",), ("ssd",))]
    pools.remove(users, "a", ["100"], ["nas"])  # its own members no longer exist
    assert "a" not in users.pools and list(users.lists) == ["/pool/ab"]


def test_invalid_changes_are_refused():
    for error, change, *arguments in [
        (Conflict, pools.put_in, "ab", ["100"], []), (Conflict, pools.put_in, "ab", [], ["nas"]),
        (Conflict, pools.take_out, "ab", ["100"], []), (Conflict, pools.take_out, "ab", [], ["ssd"]),
        (Conflict, pools.remove, "a", ["101"], []), (Conflict, pools.remove, "a", [], ["ssd"]),
        (Conflict, pools.remove, "c/d", [], []), (NotFound, pools.add, "c/x/y", ""),
        (InvalidInput, pools.add, "c/d/e/f", ""), (Conflict, pools.add, "c/d/e", ""),
    ]:  # fmt: skip
        with pytest.raises(error):
            change(config(), *arguments)
