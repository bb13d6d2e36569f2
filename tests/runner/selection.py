"""Which tests run. The tiers `fast` and `slow` partition the suite, and so do the shards."""

import argparse
import re
from functools import cache

import pytest

from tests.runner.costs import elapsed_s

SLOW_MARKERS = ("redis", "slow", "corosync", "browser")
SLOW_FILE = re.compile(rf"^pytestmark = \[?[\w\s.,()]*?pytest\.mark\.({'|'.join(SLOW_MARKERS)})\b", re.MULTILINE)
SLOW_MARK = re.compile(rf"^pytestmark =|mark\.({'|'.join(SLOW_MARKERS)})\b", re.MULTILINE)
OTHER_SHARDS = pytest.StashKey[set]()


@cache
def is_slow_file(path):
    """Decided without importing the file, which may need a library that only `script/test --full` installs."""
    text = path.read_text()
    return bool(SLOW_FILE.search(text)) and "pytest.mark.main_path" not in text


@cache
def may_have_slow_tests(path):
    """Most files have none, and importing them in every process of the slow tier takes minutes."""
    return bool(SLOW_MARK.search(path.read_text()))


def is_in_tier(item, tier):
    markers = {marker.name for marker in item.iter_markers()}
    is_slow = is_slow_file(item.path) or ("main_path" not in markers and not markers.isdisjoint(SLOW_MARKERS))
    if is_slow and not may_have_slow_tests(item.path):
        raise pytest.UsageError(f"the slow tier would miss {item.nodeid}: name its marker in that file")
    return {None: True, "slow": is_slow, "fast": not is_slow, "quick": not is_slow and "main_path" not in markers}[tier]


def shards(files, count):
    """Whole files, because a test may rely on the earlier tests of its file. Longest first, to the shortest shard."""
    parts, seconds = [[] for _ in range(count)], [0.0] * count
    for file in sorted(files, key=lambda file: (-elapsed_s(file), file)):
        shortest = seconds.index(min(seconds))
        parts[shortest].append(file)
        seconds[shortest] += elapsed_s(file)
    return parts


def parse_shard(text):
    match = re.fullmatch(r"(\d{1,3})/(\d{1,3})", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise argparse.ArgumentTypeError(f"'{text}' is not K/N with K between 1 and N, such as 1/3")
    return int(match[1]), int(match[2])


def pytest_addoption(parser):
    parser.addoption("--tier", choices=("fast", "quick", "slow"), help="run only this tier; quick omits the main path")
    parser.addoption("--shard", type=parse_shard, metavar="K/N", help="run only the Kth of N parts")


def pytest_configure(config):
    config.stash[OTHER_SHARDS] = set()
    if shard := config.getoption("shard"):
        root = config.rootpath
        files = [str(path.relative_to(root)) for path in root.glob("tests/**/test_*.py")]
        parts = shards(files, shard[1])
        del parts[shard[0] - 1]
        config.stash[OTHER_SHARDS] = {root / file for part in parts for file in part}


def pytest_ignore_collect(collection_path, config):
    if collection_path in config.stash[OTHER_SHARDS]:
        return True
    if not collection_path.match("test_*.py") or not (tier := config.getoption("tier")):
        return None
    return (not may_have_slow_tests(collection_path) if tier == "slow" else is_slow_file(collection_path)) or None


def pytest_collection_modifyitems(config, items):
    tier, selected, deselected = config.getoption("tier"), [], []
    for item in items:
        is_selected = is_in_tier(item, tier) and item.path not in config.stash[OTHER_SHARDS]
        (selected if is_selected else deselected).append(item)
    config.hook.pytest_deselected(items=deselected)
    items[:] = selected
