"""The interface that decides whether a node can give a VM its CPU, and its simulated implementation."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol

from cluster.guests.required_cpu import RequiredCpu


@dataclass(frozen=True, slots=True)
class Catalog:
    """What a node's QEMU defines: CPU models with their vendor IDs, Hyper-V enlightenments and machine types."""

    vendors: dict[str, str]
    enlightenments: frozenset[str]
    machines: frozenset[str]


class Cpus(Protocol):
    async def catalog(self) -> Catalog:
        """`refusal` decides whether the node can provide one of its models."""

    async def of_running(self, guest_id: int) -> RequiredCpu | None:
        """The CPU that the VM has now, whatever its config says. None for a simulated VM."""

    async def refusal(self, cpu: RequiredCpu) -> str:
        """Why this node cannot provide the CPU, as a sentence; empty if it can."""

    async def restore_refusal(self, path: str) -> str:
        """Why this node cannot restore the VM that was saved in this file, as a sentence; empty if it can."""


class SimulatedCpus:
    """Provides every CPU."""

    async def catalog(self) -> Catalog:
        return Catalog(
            {"kvm64": "default", "qemu64": "default", "Haswell": "GenuineIntel", "EPYC": "AuthenticAMD"},
            frozenset({"tlbflush", "evmcs"}),
            frozenset(f"pc-{chipset}-{version}" for chipset in ("i440fx", "q35") for version in ("5.1", "7.2")),
        )

    async def of_running(self, guest_id: int) -> RequiredCpu | None:
        return None

    async def refusal(self, cpu: RequiredCpu) -> str:
        return ""

    async def restore_refusal(self, path: str) -> str:
        return ""
