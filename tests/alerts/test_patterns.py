"""Users' regular expressions match like Python's, without backtracking."""

import itertools
import re

import pytest

from cluster.alerts import patterns

PARTS = (
    "", "a", "B", ".", "[^a]", "[a-c1]", r"[^\d-]", r"\w+", r"\S\s", "^", "$", r"\b", r"\B", r"\A", r"\Z", "a*", "b+?",
    "(a|ab|)", "(a*b?)*", "(a|b){2,3}", "(ab){2,}", "(^a)?", "a{0}", "(?i:[A-B])", "(?i:[^B])", "(?s:.)", "(?m:^b)",
)  # fmt: skip


def test_a_pattern_is_found_where_python_finds_it():
    texts = ("a", "B", "ab", "abab", "aab-1", "b a", "a\nb\n", "ababab", "äb")
    for form, parts in itertools.product(("{}{}", "^{}{}$", "(?ia){}{}"), itertools.product(PARTS, repeat=2)):
        pattern = form.format(*parts)
        found = [text for text in texts if patterns.is_found(pattern, text)]
        assert found == [text for text in texts if re.search(pattern, text)], pattern


@pytest.mark.parametrize("slow", ["(a+)+", "(a|aa)*", ".*" * 20, "(|)" * 60 + "a", "(" * 40 + "a" + ")*" * 40])
def test_patterns_that_would_backtrack_for_years_work(slow):
    assert patterns.is_found(f"{slow}b", "a" * 63 + "b")
    assert not patterns.is_found(f"{slow}b", "a" * 64)


@pytest.mark.parametrize("large", ["(?:^){9999}", "(?:){9999}", "a{9999,}", "((a{0}){64}){64}", "a" * 501])
def test_a_pattern_is_refused_if_it_is_large_with_its_repetitions_written_out(large):
    assert not patterns.is_supported(large)
