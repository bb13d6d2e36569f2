"""The interface that decides whether a node can give a VM its CPU, and its simulated implementation."""

from __future__ import annotations

from typing import Protocol

from cluster.guests.required_cpu import RequiredCpu


class Cpus(Protocol):
    async def of_running(self, guest_id: int) -> RequiredCpu | None:
        """The CPU that the VM has now, whatever its config says. None for a simulated VM."""

    async def refusal(self, cpu: RequiredCpu) -> str:
        """Why this node cannot provide the CPU, as a sentence; empty if it can."""

    async def restore_refusal(self, path: str) -> str:
        """Why this node cannot restore the VM that was saved in this file, as a sentence; empty if it can."""


class SimulatedCpus:
    """Provides every CPU."""

    async def of_running(self, guest_id: int) -> RequiredCpu | None:
        return None

    async def refusal(self, cpu: RequiredCpu) -> str:
        return ""

    async def restore_refusal(self, path: str) -> str:
        return ""
