"""Known attacks and advisories, with their tests. Run this module to generate `docs/internals/attacks.md`."""

from __future__ import annotations

import ast
import re
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCUMENT = ROOT / "docs/internals/attacks.md"
NAME = re.compile(r"test_t(\d\d)_\w+")

ATTACKS: dict[int, str] = {
    1: "Join information that is not base64-encoded text",
    2: "Oversized join information",
    3: "Join information with deep nesting, duplicate keys or invalid JSON",
    4: "Join information with values of the wrong type",
    5: "Names with invisible or look-alike characters",
    7: "Section injection into corosync.conf through a name",
    17: "Password guessing from one or many addresses",
    18: "User enumeration by response or timing",
    19: "Second factors: guessing, replay, or another user's challenge",
    20: "Signing in with an expired or locked host account",
    21: "Passwords that are oversized, contain NUL or are not text",
    22: "Session fixation",
    23: "Using a ticket or token after its revocation, on any node",
    24: "Tickets that are altered, expired, postdated, or for another purpose or cluster",
    25: "Tickets signed by a removed node",
    26: "Cookie confusion between two clusters on one host name",
    27: "Privilege escalation with an API token",
    28: "Authorization bypass, for every role, path and method",
    29: "Mass assignment through unknown fields",
    30: "Parameter pollution",
    31: "Cross-site request forgery",
    32: "Cross-site WebSocket hijacking",
    33: "Server-side request forgery",
    34: "Open redirect after sign-in",
    35: "Cross-origin reads",
    36: "Reading another user's task with an ID from a list",
    37: "Responses delivered to the wrong client",
    38: "Input that controls how the response is built",
    39: "Debug parameters that disclose information",
    40: "Stored cross-site scripting",
    41: "Reflected cross-site scripting",
    42: "Missing security headers",
    43: "Markup injection through the WebSocket",
    44: "Oversized, multipart or compressed requests",
    45: "WebSocket floods and oversized messages",
    46: "Request smuggling",
    47: "Header injection",
    48: "Slow and half-open connections",
    52: "Unauthorized, oversized, slow or excessive control socket requests",
    53: "Abuse of Redis",
    54: "Permissive file modes and symbolic link attacks",
    55: "Secrets in arguments and environments",
    56: "Secrets leaking from their files",
    57: "Log and terminal injection",
    58: "Weak TLS configuration",
    60: "Unencrypted or unpatched corosync",
    64: "Tickets under clock skew",
    65: "Vulnerable or tampered dependencies",
    66: "Insecure Django settings",
    67: "Responses that disclose internals",
    68: "Unused HTTP methods",
    69: "WebSockets that outlive their authorization",
    70: "Tampering with the store's log",
}

NO_DATABASE = ("test_there_is_no_database_behind_the_site",)

# Advisory → the flaw, and the tests that would detect it in Quire.
ADVISORIES: dict[str, tuple[str, tuple[str, ...]]] = {
    "CVE-2024-21545": (
        "Arbitrary file read through a crafted API result",
        ("test_t38_nothing_sent_can_steer_the_answer", "test_t38_stored_text_is_never_an_instruction"),
    ),
    "CVE-2022-35508": (
        "Server-side request forgery in request forwarding",
        ("test_t33_only_nodes_of_the_cluster_are_asked", "test_t33_only_a_member_is_asked"),
    ),
    "CVE-2022-35507": ("CRLF injection in the status line", ("test_t47_a_reason_cannot_end_the_status_line",)),
    "STAR-Labs-2022": (
        "Reflected cross-site scripting",
        ("test_t41_nothing_of_an_address_comes_back_as_markup", "test_t41_an_unknown_path_is_not_repeated_as_markup"),
    ),
    "CVE-2023-46854": (
        "Stored cross-site scripting in notes",
        (
            "test_t40_what_others_wrote_runs_nothing",
            "test_t40_what_a_task_says_is_text_and_never_markup",
            "test_t40_a_hundred_and_twenty_texts_add_nothing_to_a_page",
        ),
    ),
    "CVE-2023-43320": (
        "Second factors can be brute-forced",
        ("test_t19_eight_wrong_codes_lock_the_authenticator_until_it_is_unlocked",),
    ),
    "CVE-2022-2735": (
        "World-accessible socket between daemons",
        (
            "test_t52_the_socket_is_for_user_and_group_in_a_folder_that_is_closed_to_others",
            "test_t52_another_user_is_turned_away_with_one_sentence",
        ),
    ),
    "CVE-2022-1049": (
        "Expired accounts can sign in",
        ("test_t20_pam_knows_the_host_s_accounts_and_refuses_expired_and_locked_ones",),
    ),
    "CVE-2018-1086": (
        "Information disclosure through a debug parameter",
        ("test_t39_no_parameter_makes_an_answer_say_more",),
    ),
    "CVE-2018-1079": (
        "Privilege escalation through a crafted request",
        ("test_t28_a_role_opens_what_the_description_says_and_nothing_else",),
    ),
    "CVE-2017-2661": ("Cross-site scripting in names or log lines", ("test_t43_log_lines_are_text",)),
    "CVE-2025-30472": (
        "Buffer overflow in unencrypted corosync",
        (
            "test_t60_a_configuration_without_encryption_is_refused",
            "test_cve_2025_30472_debian_s_first_3_1_7_is_told_of",
        ),
    ),
    "CVE-2026-35091": (
        "Unencrypted corosync accepts forged messages",
        (
            "test_t60_a_configuration_without_encryption_is_refused",
            "test_cve_2026_35091_one_update_of_debian_s_3_1_7_is_not_enough",
        ),
    ),
    "CVE-2026-35092": (
        "Integer overflow in unencrypted corosync",
        (
            "test_t60_a_configuration_without_encryption_is_refused",
            "test_cve_2026_35092_one_update_of_debian_s_3_1_7_is_not_enough",
        ),
    ),
    "CVE-2026-44545": (
        "Unlimited WebSocket message size",
        (
            "test_t45_a_message_that_is_too_large_closes_its_own_socket_only",
            "test_t45_a_flood_of_pings_whose_answers_nobody_reads_is_ended",
            "test_t65_what_is_locked_has_no_known_hole",
        ),
    ),
    "CVE-2026-44546": (
        "Header smuggling with unusual line endings",
        ("test_t46_what_two_readers_could_read_differently_is_refused",),
    ),
    "CVE-2026-3902": (
        "Header spoofing with underscores",
        ("test_t46_disguised_headers_do_not_reach_the_site", "test_t65_what_is_locked_has_no_known_hole"),
    ),
    "CVE-2026-33033": (
        "CPU exhaustion through base64 form data",
        (
            "test_cve_2026_33033_whitespace_in_a_form_in_base64_is_not_read_bit_by_bit",
            "test_t44_a_form_of_many_parts_is_refused",
            "test_t65_what_is_locked_has_no_known_hole",
        ),
    ),
    "CVE-2025-14550": (
        "Denial of service through repeated headers",
        (
            "test_t44_ten_thousand_headers_are_refused",
            "test_t44_an_endless_body_costs_no_memory",
            "test_t44_a_form_of_many_parts_is_refused",
        ),
    ),
    "CVE-2020-35681": ("Response delivered to the wrong request", ("test_t37_nobody_gets_another_s_answer",)),
    "CVE-2021-3660": (
        "Clickjacking",
        ("test_t42_every_answer_says_what_it_may_load_and_where_it_may_be_shown",),
    ),
    "CVE-2024-6126": ("A user's environment is read at sign-in", ("test_pam_is_asked_for_no_session",)),
    "CVE-2025-54289": (
        "The list of operations discloses a WebSocket secret",
        ("test_t36_a_task_s_log_is_read_by_who_may_and_by_no_secret_in_a_list",),
    ),
    "CVE-2025-49844": (
        "Code execution through Redis scripts",
        (
            "test_cve_2025_49844_no_script_is_there_to_be_freed_while_it_runs",
            "test_t53_redis_runs_no_script_for_anybody",
            "test_t53_what_comes_through_redis_is_no_code",
        ),
    ),
    "CVE-2022-0543": (
        "Sandbox escape through Redis scripts",
        (
            "test_cve_2022_0543_no_script_is_there_to_leave_its_sandbox",
            "test_t53_redis_runs_no_script_for_anybody",
            "test_t53_what_comes_through_redis_is_no_code",
        ),
    ),
}

# Advisory → the flaw, why it does not apply, and the tests that check that reason.
ABSENT: dict[str, tuple[str, str, tuple[str, ...]]] = {
    advisory: (what, "The web server has no database.", NO_DATABASE)
    for advisory, what in (
        ("CVE-2025-64459", "SQL injection through field names"),
        ("CVE-2026-1287", "SQL injection through column aliases"),
        ("CVE-2026-1312", "SQL injection through the sort order"),
    )
}


@cache
def names() -> dict[str, str]:
    """The file of each test, by the test's name."""
    found: dict[str, str] = {}
    for path in sorted((ROOT / "tests").rglob("test_*.py")):
        for node in ast.parse(path.read_text(encoding="utf-8")).body:
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and node.name.startswith("test_"):
                found.setdefault(node.name, str(path.relative_to(ROOT)))
    return found


def document() -> str:
    """The content of `docs/internals/attacks.md`."""
    lines = [
        "# Security tests",
        "",
        "Each attack has a number that its tests carry in their names, so `script/test -k t31_` runs the tests of T31.",
        "`python -m tests.security.attacks` generates this page. See also the [threat model](threat-model.md).",
        "",
        "## Attacks",
        "",
        "| ID | Attack | Tests |",
        "|---|---|---|",
    ]
    for number, what in ATTACKS.items():
        tried = [name for name in names() if name.startswith(f"test_t{number:02}_")]
        if tried:
            lines.append(f"| T{number:02} | {what} | {_cells(tried)} |")
    lines += ["", "## Advisories", "", "These tests detect flaws that dependencies and similar products have had.", ""]
    lines += ["| Advisory | Flaw | Tests |", "|---|---|---|"]
    lines += [f"| {advisory} | {what} | {_cells(tried)} |" for advisory, (what, tried) in ADVISORIES.items()]
    lines += ["", "## Advisories that do not apply", ""]
    lines += ["| Advisory | Flaw | Reason | Tests |", "|---|---|---|---|"]
    lines += [f"| {advisory} | {what} | {why} | {_cells(tried)} |" for advisory, (what, why, tried) in ABSENT.items()]
    return "\n".join(lines) + "\n"


def _cells(tried: list[str] | tuple[str, ...]) -> str:
    return "<br>".join(f"[`{name}`](../../{names()[name]})" for name in tried)


if __name__ == "__main__":
    DOCUMENT.write_text(document(), encoding="utf-8")
