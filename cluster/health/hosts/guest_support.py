"""Checks of everything that guests need on a host: packages, KVM, the watchdog, bridged traffic, NFS and LVM."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence

from cluster.formats.lvm_filter import REJECT_GUESTS
from cluster.health.hosts.facts import FilterTable, GuestSupport, Kvm, Watchdog
from cluster.health.hosts.findings import HostFinding, note, passed, warning
from cluster.health.hosts.iptables import ForwardChain
from cluster.message import Message, joined, listed

NO_VMS = Message("VMs cannot start on this node.")
EMULATED = Message("VMs run in software emulation, which is many times slower.")
NO_FAILOVER = Message(
    "If this node fails, its HA guests restart elsewhere only with a fence device or a manual confirmation."
)
BRIDGES_NAMED_MAX = 5
# Code, display name, Debian packages, and the consequence of their absence.
SOFTWARE = (
    ("libvirt", "libvirt", ("libvirt-daemon-system",), NO_VMS),
    ("qemu", "QEMU", ("qemu-system-x86", "qemu-utils"), NO_VMS),
    ("ovmf", "OVMF", ("ovmf",), Message("VMs with UEFI cannot start on this node.")),
    ("swtpm", "swtpm", ("swtpm", "swtpm-tools"), Message("VMs with a TPM cannot start on this node.")),
    ("lxc", "LXC", ("lxc",), Message("Containers cannot start on this node.")),
    ("lxcfs", "lxcfs", ("lxcfs",), Message("Containers see the host's memory and CPUs instead of their own limits.")),
)


def check_guest_support(name: str, facts: GuestSupport) -> list[HostFinding]:
    return [
        _kvm(name, facts.kvm),
        *_software(name, facts),
        _watchdog(name, facts.watchdog),
        *_bridged_traffic(name, facts.filter_tables),
        *(_nfs3(name, storage) for storage in facts.nfs3_storages),
        *([_lvm_filter(name, facts.scanned_by_lvm)] if facts.scanned_by_lvm else []),
    ]


def _lvm_filter(name: str, storages: Sequence[str]) -> HostFinding:
    return warning(
        "lvm-filter",
        name,
        Message("LVM on {name} scans the guest disks on {storages}.", name=name, storages=listed(storages)),
        why=Message("LVM commands on the host fail if a guest has a volume group of the same name."),
        advice=Message(
            "In /etc/lvm/lvm.conf, put {pattern} first in global_filter, "
            "and remove any pattern that accepts all devices.",
            pattern=REJECT_GUESTS,
        ),
    )


def _software(name: str, facts: GuestSupport) -> Iterator[HostFinding]:
    for code, title, packages, why in SOFTWARE:
        if missing := [each for each in packages if each in facts.missing_packages]:
            sentence = Message("{title} is missing or incomplete on {name}.", title=title, name=name)
            advice = Message("Install {names} with apt.", names=listed(missing))
            yield warning(code, name, sentence, why=why, advice=advice, command=f"apt install {' '.join(missing)}")
        elif code == "libvirt" and not facts.libvirt_responds and "qemu-system-x86" not in facts.missing_packages:
            sentence = Message("libvirt does not respond on {name}.", name=name)
            advice = Message("Restart libvirtd. If that fails, see journalctl -u libvirtd.")
            yield warning(code, name, sentence, why=why, advice=advice, command="systemctl restart libvirtd")
        elif code == "lxcfs" and not facts.lxcfs_mounted:
            sentence = Message("lxcfs is not running on {name}.", name=name)
            advice = Message("Start lxcfs, then restart the running containers.")
            yield warning(code, name, sentence, why=why, advice=advice, command="systemctl enable --now lxcfs")
        else:
            yield passed(code, name, Message("{title} is installed on {name}.", title=title, name=name))


def _kvm(name: str, kvm: Kvm) -> HostFinding:
    if kvm.has_device and kvm.works is not False:
        return passed("kvm", name, Message("KVM is available on {name}.", name=name))
    command = ""
    if not kvm.extension and kvm.in_vm:
        sentence = Message("KVM is not available on {name}, which is a VM without nested virtualization.", name=name)
        advice = Message("Enable nested virtualization in the outer hypervisor, and set this VM's CPU type to host.")
    elif not kvm.extension:  # Linux hides the flag if the firmware has disabled the extension
        sentence = Message(
            "KVM is not available on {name}: virtualization is disabled in the firmware, or the CPU lacks it.",
            name=name,
        )
        advice = Message("Enable Intel VT-x or AMD-V (SVM) in the BIOS or UEFI setup, then power the host off and on.")
    elif not kvm.has_device:
        sentence = Message("KVM is not available on {name}: the kernel module is not loaded.", name=name)
        advice = Message(
            "Load the module and restart libvirtd. If loading fails, enable virtualization in the firmware."
        )
        command = f"modprobe {'kvm_intel' if kvm.extension == 'vmx' else 'kvm_amd'} && systemctl restart libvirtd"
    else:
        sentence = Message("/dev/kvm exists on {name}, but failed the test with a VM.", name=name)
        advice = Message("Stop any other hypervisor, such as VirtualBox, and restart libvirtd to repeat the test.")
        command = "systemctl restart libvirtd"
    return warning("kvm", name, sentence, why=EMULATED, advice=advice, command=command)


def _watchdog(name: str, watchdog: Watchdog) -> HostFinding:
    path = watchdog.path
    choose = Message("Set QUIRE_WATCHDOG in /etc/default/quire to a watchdog device, and restart quire-node.")
    install = Message("Load the driver of the host's watchdog, or install a kernel that includes softdog.")
    uses_softdog = Message("HA will use the software watchdog (softdog) on {name}.", name=name)
    if watchdog.device == "unset":
        sentence, advice = Message("No watchdog is configured on {name}.", name=name), choose
    elif watchdog.device == "missing":
        sentence = Message("The watchdog {path} does not exist on {name}.", path=path, name=name)
        advice = install
    elif watchdog.device == "invalid":
        sentence, advice = Message("{path} on {name} is not a watchdog device.", path=path, name=name), choose
    elif watchdog.device == "busy":
        sentence = Message("Another program is using the watchdog {path} on {name}.", path=path, name=name)
        advice = Message(
            "Set RuntimeWatchdogSec=off in /etc/systemd/system.conf, disable watchdog and sbd, and reboot."
        )
    elif watchdog.device == "passive":
        sentence = Message("The IPMI watchdog on {name} would not reset the host.", name=name)
        advice = Message("Load ipmi_watchdog with action=reset.")
    elif watchdog.device == "unsuitable":
        sentence = Message("The watchdog {path} on {name} cannot reset the host.", path=path, name=name)
        advice = install
    elif watchdog.device == "softdog":
        return passed("watchdog", name, uses_softdog)
    elif watchdog.problem:
        sentence = Message("HA cannot use the watchdog on {name}: {problem}", name=name, problem=watchdog.problem)
        advice = choose
    elif watchdog.device == "unproven":
        sentence = Message(
            "The timer of the watchdog {path} on {name} cannot be verified, and softdog is not available.",
            path=path,
            name=name,
        )
        advice = install
    else:
        return passed("watchdog", name, Message("The watchdog {path} is available on {name}.", path=path, name=name))
    if watchdog.has_softdog:
        return note("watchdog", name, joined([sentence, uses_softdog]))
    return warning("watchdog", name, sentence, why=NO_FAILOVER, advice=advice)


def _nfs3(name: str, storage: str) -> HostFinding:
    return warning(
        "nfs-version",
        name,
        Message("Storage {storage} is mounted with NFSv3 on {name}.", storage=storage, name=name),
        why=Message(
            "If this node fails, the server keeps its locks, and its guests cannot start elsewhere until it restarts."
        ),
        advice=Message("Mount the storage with vers=4.2 in /etc/fstab."),
    )


def _bridged_traffic(name: str, tables: Sequence[FilterTable]) -> list[HostFinding]:
    found = [each for table in tables for each in _filter_table(name, table)]
    return found or [passed("forward", name, Message("iptables does not drop bridged traffic on {name}.", name=name))]


def _filter_table(name: str, table: FilterTable) -> Iterator[HostFinding]:
    program = table.program
    if table.saved is None:
        yield note(
            "forward", name, Message("The rules of {program} could not be read on {name}.", program=program, name=name)
        )
        return
    chain = ForwardChain(table.saved)
    verdicts = {bridge: chain.verdict(bridge) for bridge in table.bridges}
    if dropped := [bridge for bridge, verdict in verdicts.items() if verdict == "dropped"]:
        # One rule covers all of Quire's bridges, including future ones. Docker's own bridges stay filtered.
        patterns = sorted({"vmbr+" if bridge.startswith("vmbr") else bridge for bridge in dropped})
        rules = (
            f"{program} -I FORWARD -i {shlex.quote(each)} -m physdev --physdev-is-bridged -j ACCEPT"
            for each in patterns
        )
        yield warning(
            "forward",
            name,
            Message(
                "The FORWARD chain of {program} on {name} drops the traffic of {bridges}.",
                program=program,
                name=name,
                bridges=_listed(dropped),
            ),
            why=Message("Guests on these bridges cannot reach the network. Docker sets this policy when it starts."),
            advice=Message("Add a rule that accepts bridged traffic, and add it again at every boot."),
            command=" && ".join(rules),
        )
    if restricted := [bridge for bridge, verdict in verdicts.items() if verdict == "restricted"]:
        sentence = Message(
            "The FORWARD chain of {program} on {name} accepts only some traffic of {bridges}.",
            program=program,
            name=name,
            bridges=_listed(restricted),
        )
        yield note("forward", name, sentence)


def _listed(bridges: Sequence[str]) -> str:
    return listed(bridges, BRIDGES_NAMED_MAX) if len(bridges) > BRIDGES_NAMED_MAX else ", ".join(bridges)
