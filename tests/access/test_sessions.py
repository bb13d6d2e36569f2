"""Which tickets a revocation covers, and for how long."""

from types import SimpleNamespace

from cluster.access import credentials, sessions, tfa
from cluster.access.hashes import Hashes


def signed_in(*tickets):
    found = sessions.Sessions()
    for user, at in tickets:
        found.begin(f"{user}{at}", user, at, "192.0.2.1", "alpha")
    return found


def ended(found, user):
    return [at for at in range(1, 10) if found.is_ended(user, at)]


def test_ending_a_session_revokes_its_newest_ticket_only():
    found = signed_in(("ann", 2), ("bob", 2), ("ann", 3))
    found.renew("ann", 2, 5)
    assert found.end("ann2") and not found.end("ann2")
    assert (ended(found, "ann"), ended(found, "bob"), list(found.of)) == ([5], [], ["bob2", "ann3"])


def test_ending_all_sessions_covers_a_later_clock_but_no_ticket_issued_afterwards():
    found = signed_in(("ann", 4), ("bob", 8))
    found.end_all("ann", 2)
    assert (ended(found, "ann"), list(found.of)) == ([1, 2, 3, 4], ["bob8"]) and not found.is_ended("ann", 3, 4)
    found.end_all("ann", 2)
    assert found.is_ended("ann", 3, 4)


def test_a_revocation_outlives_its_ticket_until_the_signing_key_is_retired():
    found = signed_in(("ann", 2), ("ann", 4), ("bob", 3), ("bob", 4))
    found.end("ann2"), found.end("ann4")
    found.prune(4, ["old"])
    assert (ended(found, "ann"), list(found.of)) == ([1, 2, 4], ["bob4"])
    assert sessions.parse(sessions.render(found)) == found and sessions.parse(b"[1]") == sessions.Sessions()
    found.prune(4, ["new", "old"])
    assert ended(found, "ann") == [1, 2, 4]
    found.prune(4, ["new"])
    assert ended(found, "ann") == [4]


def test_a_user_keeps_the_newest_50_sessions():
    found = signed_in(("bob", 0), *(("ann", at) for at in range(1, 52)))
    assert list(found.of) == ["bob0", *(f"ann{at}" for at in range(2, 52))]


def test_revoking_a_user_spares_the_namesake_in_another_realm():
    for user, other, passwords in ("ann@pve", "ann@pam", {}), ("ann@pam", "ann@pve", {"ann": "x"}):
        tokens, factors = Hashes({f"{user}!ci": "x", f"{other}!ci": "x"}), {user: {}, other: {}}
        files = SimpleNamespace(shadow=Hashes({"ann": "x"}), tokens=tokens, sessions=signed_in())
        files.factors = tfa.SecondFactors({"users": factors})
        credentials.revoke(files, user, 2)
        assert (files.shadow.of, list(tokens.of), list(factors)) == (passwords, [f"{other}!ci"], [other])
        assert (ended(files.sessions, user), ended(files.sessions, other)) == ([1, 2], [])
