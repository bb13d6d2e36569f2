"""The model of CRUSH rules agrees with Ceph's crushtool on generated maps."""

import random
import re
import shutil
import subprocess

import pytest

from cluster.ceph import crush
from cluster.ceph.maps import Osd, Rule, Take
from cluster.storage.ceph import crushtool

pytestmark = pytest.mark.slow  # the fast tier does not install Ceph
LEVELS = [
    (("host", 0),),
    (("osd", 0),),
    (("rack", 0),),
    (("rack", 2), ("host", 2)),
    (("rack", 0), ("osd", 1)),
]


def generated(chance):
    """Racks of hosts, each host with the same number of OSDs of each class."""
    osds, per_class = [], chance.randint(1, 2)
    for rack in range(chance.randint(1, 4)):
        for host in (f"h{rack}{each}" for each in range(chance.randint(1, 3))):
            location = (("root", "default"), ("rack", f"r{rack}"), ("host", host))
            for kind in ("ssd", "hdd") * per_class:
                osds.append(Osd(id=len(osds), host=host, device_class=kind, crush_weight=1, location=location))
    takes = [Take("default", chance.choice(("", "ssd")), chance.choice(LEVELS))]
    if chance.random() < 0.2:  # the primary on an SSD
        takes = [Take("default", "ssd", (("host", 1),)), Take("default", "hdd", (("host", -1),))]
    elif chance.random() < 0.2:
        takes = [Take("h00", "", chance.choice(LEVELS[:2]))]
    return osds, Rule(0, "rule", tuple(takes))


def compiled(osds, rule, folder):
    lines = ["tunable choose_total_tries 500", "tunable chooseleaf_descend_once 1", "tunable chooseleaf_vary_r 1"]
    lines += ["tunable choose_local_tries 0", "tunable choose_local_fallback_tries 0", "tunable chooseleaf_stable 1"]
    lines += [f"device {each.id} osd.{each.id} class {each.device_class}" for each in osds]
    lines += ["type 0 osd", "type 1 host", "type 2 rack", "type 3 root"]
    for kind, child in (("host", "osd"), ("rack", "host"), ("root", "rack")):
        for inside in crush.domains(kind, osds):
            items = [f"item {each[0].bucket(child)} weight {len(each)}" for each in crush.domains(child, inside)]
            lines += [f"{kind} {inside[0].bucket(kind)} {{", f"id -{len(lines)}", "alg straw2", *items, "}"]
    lines += ["rule rule {", "id 0", "type replicated", "min_size 1", "max_size 10"]
    for take in rule.takes:
        lines.append(f"step take {take.root}" + (f" class {take.device_class}" if take.device_class else ""))
        for index, (kind, count) in enumerate(take.levels, 1):
            is_leaf = index == len(take.levels) and kind != "osd"
            lines.append(f"step {'chooseleaf' if is_leaf else 'choose'} firstn {count} type {kind}")
        lines.append("step emit")
    (folder / "map.txt").write_text("\n".join([*lines, "}", ""]))
    subprocess.run(["crushtool", "-c", "map.txt", "-o", "map"], cwd=folder, check=True, capture_output=True)
    return folder / "map"


def test_the_fewest_copies_of_a_group_are_those_of_crushtool(tmp_path):
    if not shutil.which("crushtool"):
        pytest.skip("needs crushtool")
    for seed in range(40):
        osds, rule = generated(chance := random.Random(seed))
        path, size = compiled(osds, rule, tmp_path), chance.randint(2, 4)
        pool = crushtool.Pool(1, 0, size, 2048)
        assert crush.copies(rule, size, osds) == crushtool.fewest_copies(path.read_bytes(), pool), seed
        if not crush.copies(rule, size, osds):
            continue
        words = ["--test", "--show-mappings", "--num-rep", str(size), "--max-x", "4095"]
        listed = subprocess.check_output(["crushtool", "-i", path, *words], text=True)
        groups = [set(map(int, each.split(","))) for each in re.findall(r"\[([\d,]+)\]", listed)]
        host = chance.choice(osds).host
        failed = {each.id for each in osds if each.host == host}
        bound, seen = crush.copies(rule, size, osds, failed), min(len(each - failed) for each in groups)
        assert bound == seen or (bound < seen and rule.failure_domain == "osd"), seed  # its worst group is rare
        if rule.takes[0].levels == LEVELS[0] and (others := [each for each in osds if each.host != host]):
            assert crush.copies(rule, size, others) == crushtool.fewest_copies(
                path.read_bytes(), pool, tuple((each, 0) for each in failed)
            ), seed


def test_only_crushtool_knows_that_tiny_reweight_values_leave_groups_without_an_osd(tmp_path):
    if not shutil.which("crushtool"):
        pytest.skip("needs crushtool")
    osds, _ = generated(random.Random(0))
    crush_map = compiled(osds, Rule(0, "rule", (Take("default", "", LEVELS[1]),)), tmp_path).read_bytes()
    weights = tuple((each.id, 0.0001) for each in osds)
    assert [crushtool.fewest_copies(crush_map, crushtool.Pool(1, 0, 2, 64), each) for each in ((), weights)] == [2, 0]
    everything = frozenset(each.id for each in osds)
    assert crushtool.fewest_copies(crush_map, crushtool.Pool(1, 0, 2, 64), down=everything) == 0
