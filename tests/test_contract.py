"""Maps each guarantee in docs/internals/contract.md to its tests, and checks that those tests exist.

Where possible, a guarantee has both a test of the pure logic and a scenario on real nodes.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.sources import functions

TESTS = Path(__file__).resolve().parent
CONTRACT = TESTS.parent / "docs/internals/contract.md"

CHECKS: dict[str, tuple[str, ...]] = {
    "C1": (
        "replica/test_replica.py::test_a_write_is_not_acknowledged_before_a_majority_has_flushed_it",
        "replica/test_broken_order.py::test_an_acknowledged_write_survives_a_node_that_appended_behind_a_gap",
        "simulation/properties/always.py::a5_an_answer_is_on_a_majority_of_disks",
        "store/test_power_cut.py::test_a_power_cut_loses_nothing_that_was_reported",
        "scenarios/test_store_power.py::test_a_power_cut_loses_nothing_that_was_acknowledged",
        "scenarios/test_store_partitions.py::test_cutting_what_one_node_sends_undoes_no_majoritys_write",
    ),
    "C2": (
        "replica/test_tree.py::test_a_command_is_atomic",
        "store/test_mount_files.py::test_other_readers_see_the_whole_old_or_the_whole_new_content",
        "store/test_mount_files.py::test_writing_in_pieces_of_4_kib_is_one_change",
    ),
    "C3": (
        "replica/test_log.py::test_t70_a_chain_is_recognised_and_every_change_to_it_is_noticed",
        "replica/test_broken_order.py::test_acks_of_other_entries_commit_nothing_here",
        "simulation/properties/always.py::a1_committed_prefixes_agree",
        "simulation/properties/at_rest.py::a17_the_log_makes_the_tree",
    ),
    "C4": (
        "replica/test_reads.py::test_a_node_in_an_undetected_partition_serves_no_read",
        "replica/test_reads.py::test_a_read_waits_until_the_highest_confirmed_index_is_committed",
        "node/store/test_reading.py::test_a_read_fails_if_the_node_stays_behind",
        "api/test_seen.py::test_a_node_that_is_behind_answers_503_and_when_to_ask_again",
        "api/test_seen.py::test_a_consistent_read_asks_for_the_newest_first",
        "history/test_history.py::test_a_stale_read_is_found_by_both",
        "simulation/properties/at_rest.py::both_checkers_agree",
    ),
    "C5": (
        "replica/test_tree.py::test_a_conditional_write_succeeds_if_the_digest_matches",
        "api/test_store.py::test_a_file_changed_by_others_meanwhile_is_left_alone",
    ),
    "C6": (
        "replica/test_replica.py::test_a_duplicate_request_is_applied_once_with_the_same_outcome",
        "replica/test_replica.py::test_a_request_that_was_sent_and_expires_is_unknown_and_one_that_was_not_has_failed",
        "node/store/test_store_history.py::test_the_outcome_of_a_request_can_be_queried",
        "api/test_store.py::test_what_became_of_a_request_is_told_under_its_id",
        "control/test_client.py::test_a_daemon_too_slow_is_not_waited_for",
        "store/test_mount_files.py::test_a_stalled_cluster_does_not_stop_reading",
        "simulation/properties/always.py::a9_a_request_happens_at_most_once",
    ),
    "C7": (
        "replica/test_replica.py::test_a_minority_is_read_only_and_reports_the_missing_votes",
        "node/store/test_reading.py::test_a_consistent_read_fails_without_quorum",
        "datacenter/test_read_only.py::test_every_page_says_why_and_what_to_do",
        "scenarios/test_store_partitions.py::test_a_minority_acknowledges_nothing_and_loses_nothing",
    ),
    "C8": (
        "replica/test_replica.py::test_a_minoritys_uncommitted_entries_are_journalled_at_the_merge",
        "replica/test_replica.py::test_a_longer_log_of_an_older_epoch_loses_against_a_shorter_one_of_a_newer",
        "node/store/test_store_history.py::test_a_discarded_change_can_be_shown_and_reapplied",
        "scenarios/test_store_faults.py::test_what_one_node_had_and_the_cluster_did_not_keep_is_in_its_journal",
        "simulation/properties/at_rest.py::a13_nothing_is_dropped_silently",
    ),
    "C9": (
        "replica/test_replica.py::test_nodes_of_another_cluster_do_not_count_and_are_not_copied",
        "replica/test_replica.py::test_messages_of_an_earlier_view_are_ignored",
        "replica/test_replica.py::test_a_process_that_restarts_within_one_ring_makes_a_new_epoch",
        "node/store/test_damaged_store.py::test_another_nodes_store_is_not_taken_for_its_own",
        "scenarios/test_store_returning.py::test_a_backup_of_a_removed_node_is_kept_out",
        "simulation/properties/always.py::a8_another_cluster_changes_nothing",
    ),
    "C10": (
        "replica/test_locks.py::test_a_write_with_the_token_of_a_lost_lock_is_refused",
        "replica/test_locks.py::test_each_holder_has_a_greater_token",
        "replica/test_locks.py::test_a_lock_refreshed_meanwhile_does_not_expire",
        "node/store/test_lock_ages.py::test_a_node_that_has_just_started_gives_every_lock_its_full_time",
        "simulation/properties/always.py::a10_fencing_tokens_rise",
    ),
    "C11": (
        "store/test_damage.py::test_a_flipped_bit_is_detected_or_harmless",
        "store/test_scrub.py::test_external_changes_to_an_open_store_are_detected",
        "node/store/test_damaged_store.py::test_a_store_damaged_offline_is_quarantined_and_resynchronized",
        "node/store/test_comparison.py::test_where_no_majority_agrees_all_stop",
    ),
    "C12": (
        "replica/test_limits.py::test_a_file_of_one_mebibyte_fits_and_of_one_byte_more_does_not",
        "replica/test_limits.py::test_the_tree_holds_128_mebibytes_and_no_byte_more",
        "replica/test_limits.py::test_the_tree_holds_256_k_entries_its_root_counted",
        "replica/test_limits.py::test_a_name_has_255_bytes_at_most",
        "scenarios/test_store_limits.py::test_every_mount_gives_the_same_answers",
    ),
    "C13": (
        "replica/test_forced.py::test_lowering_the_expected_votes_allows_no_write",
        "replica/test_electorate.py::test_any_two_quorums_intersect",
        "replica/test_lost_node.py::test_fewer_than_half_cannot_continue",
        "scenarios/test_witness.py::test_a_node_declared_gone_for_good_is_gone_and_the_survivor_writes",
        "datacenter/test_read_only.py::test_votes_lowered_by_hand_are_told_apart_from_catching_up",
    ),
    "C14": (
        "replica/test_replica.py::test_the_window_of_a_proposer_is_bounded",
        "replica/test_lag.py::test_a_member_is_late_once_it_has_not_confirmed_for_ten_seconds",
        "replica/test_lag.py::test_a_large_backlog_causes_exactly_one_resync",
        "datacenter/test_read_only.py::test_a_node_that_does_not_keep_up_is_named_on_the_cluster_page",
        "simulation/properties/always.py::a14_queues_are_bounded",
    ),
    "C15": (
        "store/test_mount_concurrent.py::test_a_truncating_writer_ends_with_its_whole_content",
        "store/test_mount_concurrent.py::test_a_redirection_keeps_an_append_that_its_node_has_not_seen_yet",
        "store/test_mount_concurrent.py::test_shells_that_append_keep_every_line",
        "store/test_mount_concurrent.py::test_writes_at_different_offsets_are_merged",
        "store/test_mount_concurrent.py::test_a_conflict_fails_every_flush",
        "store/test_mount_concurrent.py::test_an_append_with_an_unknown_outcome_is_never_repeated",
        "scenarios/test_store_appends.py::test_concurrent_appends_from_all_nodes_are_kept",
        "scenarios/test_store_appends.py::test_no_append_is_lost_or_duplicated_when_corosync_is_killed",
    ),
}


@pytest.mark.parametrize("clause", CHECKS)
def test_the_checks_of_a_guarantee_exist(clause: str) -> None:
    for check in CHECKS[clause]:
        name, _, function = check.partition("::")
        assert (TESTS / name).is_file(), f"{clause}: there is no tests/{name} any more"
        assert function in functions(TESTS / name), f"{clause}: tests/{name} has no {function} any more"


def test_the_contract_and_the_checks_list_the_same_guarantees() -> None:
    text = CONTRACT.read_text(encoding="utf-8")
    assert re.findall(r"^## (C\d+) ", text, re.MULTILINE) == list(CHECKS) == [f"C{number}" for number in range(1, 16)]


def test_every_guarantee_states_its_implementation_and_its_limits() -> None:
    for section in CONTRACT.read_text(encoding="utf-8").split("\n## ")[1:]:
        for word in ("**Guarantee.**", "**Implementation.**", "**Not covered.**"):
            assert section.count(word) == 1, f"{section.partition(' ')[0]} lacks {word}"


def test_the_links_of_the_contract_resolve() -> None:
    for target in re.findall(r"\]\(([^)#]+)\)", CONTRACT.read_text(encoding="utf-8")):
        assert (CONTRACT.parent / target).is_file(), (
            f"docs/internals/contract.md points to {target}, which is not there"
        )
