"""A node's CPU as Linux shows it: to suggest a model, and in place of libvirt's decision on release 0.3.0. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from cluster.guests.cpu import MODELS
from cluster.guests.required_cpu import HOST, RequiredCpu
from cluster.message import Message, listed

OLDEST = "kvm64"
_VIRTUAL = ("hypervisor", "x2apic", "arat", "tsc_adjust", "arch-capabilities", "umip")  # KVM can emulate these


@dataclass(frozen=True, slots=True)
class Processor:
    """`flags` as Linux names them; `lacked` are QEMU's named models that ask for more."""

    vendor: str = ""
    flags: frozenset[str] = frozenset()
    lacked: frozenset[str] = frozenset()

    def has(self, feature: str) -> bool:
        return feature.replace(".", "_").replace("-", "_") in self.flags


def read_processor(cpuinfo: str, lacked: frozenset[str]) -> Processor:
    lines = (line.partition(":") for line in cpuinfo.partition("\n\n")[0].splitlines())
    first = {name.strip(): value.strip() for name, _, value in lines}
    return Processor(first.get("vendor_id", ""), frozenset(first.get("flags", "").split()), lacked)


def common_model(processors: Iterable[Processor]) -> str:
    every = list(processors)
    return next(
        (model for model in reversed(MODELS) if all(each.has(flag) for each in every for flag in MODELS[model])), OLDEST
    )


def lacking(features: Iterable[str]) -> str:
    names = sorted(features)
    return Message("Missing CPU features: {features}.", features=listed(names, 12)) if names else ""


def estimated_refusal(cpu: RequiredCpu, source: Processor, target: Processor) -> str:
    """Linux hides some features and renames others, so one counts as missing only if Linux is known to show it."""
    if cpu.model == HOST and source.vendor != target.vendor:
        return Message("The CPU vendor is different.")
    if cpu.model in target.lacked - source.lacked - {OLDEST, "qemu64"}:
        return Message("The CPU type {model} is not available.", model=cpu.model)
    shown = (each for each in cpu.enabled if source.has(each) or each in MODELS["x86-64-v4"])
    return lacking(each for each in shown if target.flags and not target.has(each) and each not in _VIRTUAL)
