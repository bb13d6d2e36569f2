"""Each problem of a host is reported with its fix, and a healthy host has none."""

from dataclasses import replace

import pytest
from django.utils import translation

from cluster.health.findings import Finding
from cluster.health.hosts.checks import check_host, check_simulated, compare_hosts
from cluster.health.hosts.facts import FilterTable, GuestSupport, HostFacts, Kvm, Platform, Watchdog
from cluster.health.hosts.findings import merge
from datacenter.language.translation import translate
from tests.translatable import is_translatable

HEALTHY = HostFacts("alpha", "10.0.0.1", ("10.0.0.1",))
DROP = ":FORWARD DROP [0:0]\n"
INSTALL = "apt install"
ACCEPT = "-m physdev --physdev-is-bridged -j ACCEPT"
INTEL, AMD = Platform("GenuineIntel", "7.2.15"), Platform("AuthenticAMD", "10.0.2")


def host(**guests):
    return replace(HEALTHY, guests=GuestSupport(**guests))


def without(*packages, **more):
    return host(missing_packages=frozenset(packages), **more)


def filtered(saved, *bridges):
    return host(filter_tables=(FilterTable("iptables-nft", saved, bridges),))


def unsynchronized(**more):
    return replace(HEALTHY, synchronized=False, **more)


def resolving(loopback, **more):
    return replace(HEALTHY, resolved=(loopback,), in_hosts_file=(loopback,), **more)


# fmt: off
PROBLEMS = [
    (host(kvm=Kvm("", has_device=False)), "kvm", "disabled in the firmware", ""),
    (host(kvm=Kvm("", in_vm=True, has_device=False)), "kvm", "without nested virtualization", ""),
    (host(kvm=Kvm("", in_vm=True, works=False)), "kvm", "without nested virtualization", ""),
    (host(kvm=Kvm("svm", has_device=False)), "kvm", "not loaded", "modprobe kvm_amd && systemctl restart libvirtd"),
    (host(kvm=Kvm("vmx", has_device=False)), "kvm", "not loaded", "modprobe kvm_intel && systemctl restart libvirtd"),
    (host(kvm=Kvm(works=False)), "kvm", "failed the test", "systemctl restart libvirtd"),
    (without("libvirt-daemon-system", libvirt_responds=False), "libvirt", "missing",
     f"{INSTALL} libvirt-daemon-system"),
    (without("qemu-system-x86", libvirt_responds=False), "qemu", "missing", f"{INSTALL} qemu-system-x86"),
    (host(libvirt_responds=False, kvm=Kvm(works=None)), "libvirt", "does not respond", "systemctl restart libvirtd"),
    (without("ovmf"), "ovmf", "UEFI", f"{INSTALL} ovmf"),
    (without("swtpm-tools"), "swtpm", "TPM", f"{INSTALL} swtpm-tools"),
    (without("swtpm", "swtpm-tools"), "swtpm", "TPM", f"{INSTALL} swtpm swtpm-tools"),
    (without("lxc"), "lxc", "Containers cannot start", f"{INSTALL} lxc"),
    (without("lxcfs", lxcfs_mounted=False), "lxcfs", "missing", f"{INSTALL} lxcfs"),
    (host(lxcfs_mounted=False), "lxcfs", "not running", "systemctl enable --now lxcfs"),
    (host(watchdog=Watchdog("", "unset")), "watchdog", "QUIRE_WATCHDOG", ""),
    (host(watchdog=Watchdog(device="missing")), "watchdog", "does not exist", ""),
    (host(watchdog=Watchdog("/dev/null", "invalid")), "watchdog", "/dev/null on alpha is not", ""),
    (host(watchdog=Watchdog(device="busy")), "watchdog", "RuntimeWatchdogSec", ""),
    (host(watchdog=Watchdog(device="passive")), "watchdog", "action=reset", ""),
    (host(nfs3_storages=("nas",)), "nfs-version", "Storage nas is mounted with NFSv3", ""),
    (host(watchdog=Watchdog(problem="Refused.")), "watchdog", "alpha: Refused.", ""),
    (filtered(DROP, *(f"vmbr{n}" for n in range(7))), "forward", "vmbr4 and 2 more",
     f"iptables-nft -I FORWARD -i vmbr+ {ACCEPT}"),
    (filtered(DROP, "a$(b)"), "forward", "Docker", f"iptables-nft -I FORWARD -i 'a$(b)' {ACCEPT}"),
    (unsynchronized(), "time-source", "although chrony is running", ""),
    (unsynchronized(time_service=""), "time-source", "no time service", "apt install chrony"),
    (unsynchronized(time_service="", installed_time_unit="chrony"), "time-source", "no time service",
     "systemctl enable --now chrony"),
    (resolving("127.0.1.1"), "host-name", "only to 10.0.0.1", r"sed -i 's/^\s*127\.0\.1\.1\b/10.0.0.1/' /etc/hosts"),
    (resolving("127.0.0.1"), "host-name", "loopback address 127.0.0.1", ""),
    (resolving("127.0.1.1", address="0.0.0.0"), "host-name", "the node's network address", ""),
    (replace(HEALTHY, resolved=("10.0.0.1", "::1")), "host-name", "loopback address ::1", ""),
    (replace(HEALTHY, resolved=()), "host-name", "does not resolve", ""),
]
# fmt: on
HARMLESS = [
    HEALTHY,
    host(watchdog=Watchdog(device="softdog")),
    host(kvm=Kvm(in_vm=True)),
    filtered(None, "vmbr0"),
    filtered(f"{DROP}-A FORWARD -s 10.0.0.0/24 -j ACCEPT", "vmbr0"),
    replace(HEALTHY, synchronized=None),
    replace(HEALTHY, guests=None),
]


def problems(findings):
    return [each for each in findings if each.severity not in ("ok", "info")]


@pytest.mark.parametrize(("facts", "code", "words", "command"), PROBLEMS)
def test_a_problem_is_one_warning_with_its_fix(facts, code, words, command):
    (found,) = problems(check_host(facts))
    assert (found.code, found.severity, found.node, found.command) == (code, "warning", "alpha", command)
    assert found.why and found.advice and words in f"{found.sentence} {found.why} {found.advice}"


@pytest.mark.parametrize("facts", HARMLESS)
def test_a_working_host_gets_no_warning(facts):
    assert problems(check_host(facts)) == []


def test_mixed_vendors_and_qemu_versions_name_the_nodes():
    assert [each.sentence for each in problems(compare_hosts({"alpha": INTEL, "beta": AMD, "gamma": INTEL}))] == [
        "The cluster has mixed CPU vendors: GenuineIntel (alpha, gamma), AuthenticAMD (beta).",
        "The cluster has mixed QEMU versions: 7.2 (alpha, gamma), 10.0 (beta).",
    ]


def test_point_releases_and_unknown_values_are_not_a_difference():
    found = compare_hosts({"alpha": INTEL, "beta": replace(INTEL, qemu="7.2.19"), "gamma": Platform()})
    assert [(each.code, each.severity) for each in found] == [("cpu", "ok"), ("qemu-version", "ok")]
    assert compare_hosts({"alpha": INTEL}) == []


def test_the_clock_and_the_cpus_are_reported_once_and_no_warning_is_lost():
    clock = Finding("time-source", "warning", "Survey.", node="alpha")
    cpus = Finding("cpu", "warning", "A node of an older release has another vendor.")
    checks = [*check_host(unsynchronized(time_service="")), *compare_hosts({"alpha": INTEL, "beta": INTEL})]
    merged = merge([clock, cpus], checks)
    assert [each for each in merged if each.code == "cpu"] == [cpus]
    assert [each.command for each in merged if each.code == "time-source"] == ["apt install chrony"]


def test_every_message_is_translated():
    hosts = [*(row[0] for row in PROBLEMS if row[2] != "alpha: Refused."), *HARMLESS]
    found = [each for facts in hosts for each in check_host(facts)] + check_simulated("alpha")
    found += [each for other in (INTEL, AMD) for each in compare_hosts({"alpha": INTEL, "beta": other})]
    texts = {text for each in found for text in (each.sentence, each.why, each.advice) if text}
    with translation.override("de"):
        assert sorted(text for text in texts if not is_translatable(text) or translate(text) == text) == []
