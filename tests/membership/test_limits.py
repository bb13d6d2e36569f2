"""Both sides of the limits on votes, times and keys in membership changes."""

import pytest
from msgspec.structs import replace

from cluster.errors import InvalidInput
from cluster.membership import keys
from cluster.membership.join import import_content
from cluster.membership.join.tokens import JoinToken
from cluster.membership.join.undo import Joined
from cluster.membership.links import trial
from cluster.membership.partitions.choice import choose
from cluster.membership.partitions.reports import Standing
from cluster.membership.removal.plan import plan_removal
from cluster.membership.removal.tombstone import Tombstone
from cluster.membership.votes import expected_votes
from cluster.model import Node, Quorum

DAY_S = 86_400


def nodes_with(*votes):
    return [Node(f"n{number}", number, each) for number, each in enumerate(votes, 1)]


def test_exactly_half_of_the_votes_leave_the_store_read_only():
    for present, expected, needed, is_read_only in (3, 3, 2, True), (4, 1, 3, False), (3, 6, 4, True):
        plan = expected_votes.plan_expected(nodes_with(3, 1, 2), Quorum(False, 6, present, 4), [1], {}, expected)
        assert (plan.needed_votes, plan.quorate) == (needed, present >= needed)
        assert ("read-only" in " ".join(plan.sentences)) == is_read_only
    assert [expected_votes.lasts_s(each) for each in (60, DAY_S)] == [60, DAY_S]


def test_a_removal_warns_if_no_vote_can_be_lost_afterwards():
    for online, count in (["n1", "n2", "n4"], 1), (["n1", "n2", "n3"], 0):
        plan = plan_removal(nodes_with(1, 1, 1, 1), online, "n4")
        assert (plan.obstacle, len(plan.warnings)) == ("", count)


def test_a_token_is_good_until_it_expires_or_is_used_up():
    token = JoinToken("id", "name", "", 2, 0, 100, "root@pam", ("beta",))
    assert [token.state(each) for each in (100, 101)] == ["good", "expired"]
    assert replace(token, used_by=("beta", "gamma")).state(0) == "used-up"


def test_a_removal_can_be_undone_for_a_day_and_a_retirement_without_limit():
    stone = Tombstone("beta", 2, 1, {}, 100, "root@pam", "new", earlier={7: "old"})
    retired = replace(stone, replaced=True)
    assert [each.may_be_undone(100 + DAY_S) for each in (stone, replace(stone, left=True))] == [True, False]
    assert [each.may_be_undone(101 + DAY_S) for each in (stone, retired)] == [False, True]
    assert retired.retired == {7: "old", 2: "new"} and replace(retired, reinstated=True).retired == {7: "old"}


async def test_a_join_can_be_undone_for_a_day_in_the_same_cluster_while_its_backup_exists(world):
    (world.folder / "beta/backup").touch()
    memory, joined = world.memory(world.beta), Joined("backup", 100, "demo", await world.beta.cluster_uuid())
    for kept, age_s, expected in [
        (joined, DAY_S, joined), (joined, DAY_S + 1, None),
        (replace(joined, uuid="other"), 0, None), (replace(joined, backup="gone"), 0, None),
    ]:  # fmt: skip
        memory.keep(kept)
        assert await memory.joined(world.beta, 100 + age_s) == expected


def test_the_confirmation_timeout_leaves_time_to_revert_each_step():
    assert [trial.lasts_s(*each) for each in ((20, 1), (600, 2), (24, 4))] == [16, 592, 8]
    for each in (19, 1), (601, 1), (23, 4):
        with pytest.raises(InvalidInput):
            trial.lasts_s(*each)


def test_the_newest_eight_older_keys_are_kept():
    older = [bytes([number]) * 3 for number in range(9)]
    assert keys.older_keys(keys.write_older_keys(older)) == older[:8] and keys.older_keys(b"zz\n01\n") == [b"\x01"]


def test_ties_between_majorities_go_to_ha_guests_then_guests_then_full_nodes_then_the_lowest_id():
    for second, third, stays in [
        (Standing(guests=9), Standing(ha_guests=1), 3), (Standing(), Standing(guests=1), 3),
        (Standing(is_witness=True), Standing(), 3), (Standing(), Standing(), 2),
        (Standing(votes=0, ha_guests=9), Standing(), 3),
    ]:  # fmt: skip
        assert choose({1: Standing(), 2: second, 3: third}, [(3, 2)], 2) == {1, stays}


async def test_an_import_takes_files_up_to_128_kib_in_as_many_changes_as_needed(world):
    files = {f"notes-{number}": bytes(128 << 10) for number in range(5)}
    await import_content.bring(world.beta, files | {"notes-large": bytes((128 << 10) + 1)})
    assert {path for path in await world.beta.store_paths() if "notes" in path} == files.keys()
    assert world.beta.calls.count("store_clean") == 2
