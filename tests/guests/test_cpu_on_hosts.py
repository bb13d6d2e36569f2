"""libvirt accepts each offered CPU model on the Intel and AMD hosts that have its instructions."""

from __future__ import annotations

from xml.etree import ElementTree as ET

import pytest

from cluster.guests.config import parse
from cluster.guests.machine import Node, describe
from cluster.guests.required_cpu import at_next_start
from cluster.guests.source import Source
from tests.guests.cpu_comparison import CPU_MAP, host_with, refusal

# From oldest to newest.
OFFERED = ("kvm64", "qemu64", "x86-64-v2", "x86-64-v2-AES", "x86-64-v3", "x86-64-v4")
# The CPU generation as recorded in libvirt's CPU map, its vendor, and the newest model it can run.
HOSTS = [
    ("Nehalem", "Intel", "x86-64-v2"),
    ("Westmere", "Intel", "x86-64-v2-AES"),
    ("IvyBridge", "Intel", "x86-64-v2-AES"),
    ("Skylake-Client", "Intel", "x86-64-v3"),
    ("Skylake-Server", "Intel", "x86-64-v4"),
    ("Icelake-Server", "Intel", "x86-64-v4"),
    ("Opteron_G3", "AMD", "qemu64"),
    ("Opteron_G5", "AMD", "x86-64-v2-AES"),
    ("EPYC", "AMD", "x86-64-v3"),
    ("EPYC-Milan", "AMD", "x86-64-v3"),
]


def host(model: str, vendor: str) -> str:
    virtualization = "vmx" if vendor == "Intel" else "svm"
    return (
        f"<cpu><arch>x86_64</arch><model>{model}</model><vendor>{vendor}</vendor>"
        f"<feature name='{virtualization}'/></cpu>"
    )


@pytest.mark.parametrize(("model", "vendor", "newest"), HOSTS)
def test_a_host_runs_exactly_the_models_up_to_its_generation(model, vendor, newest):
    reasons = {each: refusal(host(model, vendor), each) for each in OFFERED}
    accepted = [each for each, reason in reasons.items() if not reason]
    assert accepted == list(OFFERED[: OFFERED.index(newest) + 1]), reasons


@pytest.mark.parametrize(
    "cpu",
    [
        "x86-64-v2-AES,flags=+aes",
        "x86-64-v3,flags=-aes;+pcid;+pcid",
        "x86-64-v2,flags=+sse4_2;+lahf-lm;+sse3;+pclmulqdq",
        "kvm64,flags=+lahf_lm",
        "x86-64-v2-AES,flags=-nested-virt",
    ],
)
@pytest.mark.parametrize(("model", "vendor"), [("Skylake-Server", "Intel"), ("EPYC-Milan", "AMD")])
def test_flags_may_repeat_or_override_features_of_the_model(cpu, model, vendor):
    assert refusal(host(model, vendor), cpu) == ""


@pytest.mark.parametrize("model", ["Skylake-Client", "Skylake-Server-IBRS", "Cascadelake-Server", "Icelake-Client"])
def test_intel_models_start_on_a_host_without_mpx(model):
    features = ET.parse(CPU_MAP / "x86_Icelake-Server.xml").iterfind("model/feature")
    modern = host_with({each.get("name") for each in features} - {"mpx"}, "Intel")
    assert refusal(modern, model) == ""
    assert "mpx" in refusal(modern, f"{model},flags=+mpx")


@pytest.mark.parametrize("model", ["EPYC", "Opteron_G3", "core2duo"])
def test_a_model_needs_neither_mwait_nor_nesting_of_the_host(model):
    """Firmware profiles for low latency disable MWAIT."""
    features = {each.get("name") for each in ET.parse(CPU_MAP / f"x86_{model}.xml").iterfind("model/feature")}
    assert refusal(host_with(features - {"monitor", "svm"}, "AMD"), model) == ""


def test_a_machine_type_on_which_the_model_has_mpx_keeps_it():
    def features(machine):
        config = parse(f"cpu: Skylake-Server\nmachine: {machine}\n".encode())
        assert at_next_start(config, {}).features == describe(config, 100, Node(Source, has_kvm=True)).cpu.features
        return at_next_start(config, {}).features

    assert [features(each) for each in ("pc-q35-3.1", "pc-q35-4.0", "q35")] == [{}, {"mpx": False}, {"mpx": False}]


def test_a_flag_that_the_host_lacks_is_refused_by_name():
    assert "aes" in refusal(host("Nehalem", "Intel"), "x86-64-v2,flags=+aes")
