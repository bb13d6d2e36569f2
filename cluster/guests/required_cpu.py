"""The CPU that a VM needs from a node, which that node's libvirt accepts or refuses. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass, field

from cluster.guests import changes
from cluster.guests.config import GuestConfig
from cluster.guests.cpu import ANY_VENDOR, CUSTOM, HostCpu, describe_cpu
from cluster.guests.keys import Kind
from cluster.guests.properties import Properties, is_true

HOST = "host"
REPORTS_TOPOLOGY_SINCE = (10, 0)  # QEMU; see hypervisor/topology_flags.py


@dataclass(frozen=True, slots=True)
class RequiredCpu:
    """A model, and the features that are turned on or off in it. A running VM with the model `HOST` lists all of its
    features. It must keep its accelerator, while a stopped VM can fall back to emulation."""

    model: str
    features: dict[str, bool] = field(default_factory=dict)
    kvm: bool = True
    running: bool = False
    vendor: str = ""
    multicore: bool = False

    @property
    def key(self) -> str:
        return hashlib.sha256(repr(self).encode()).hexdigest()[:16]

    @property
    def enabled(self) -> list[str]:
        return [name for name, is_on in self.features.items() if is_on]


def at_next_start(config: GuestConfig, models: Mapping[str, Properties]) -> RequiredCpu | None:
    """None if the node's CPU does not decide whether the guest starts."""
    if config.kind is not Kind.MACHINE or is_true(config.main.get("template")):
        return None
    settings = changes.next_start(config).main
    values: dict[str, str] = {key: settings[key] for key in ("cpu", "kvm", "machine", "ostype") if key in settings}
    cpu = describe_cpu(values, 0, models, HostCpu(ANY_VENDOR), lambda warning: None, has_gpu=False)
    if cpu.model in (HOST, "max") or cpu.model.startswith(CUSTOM):
        return None
    return RequiredCpu(cpu.model, dict(cpu.features), is_true(values.get("kvm"), True))
