"""One node's HA state machine: its agent, and the master role that it may hold."""

from __future__ import annotations

from cluster.availability.agent import Agent
from cluster.availability.effects import Completed, Effect, Observation, PowerOff, Propose
from cluster.availability.files import Files
from cluster.availability.master_role import MasterRole


class Manager:
    def __init__(self, node: str, files: Files) -> None:
        self._files, self.agent, self.master_role = files, Agent(node, files), MasterRole(node, files)

    @property
    def is_idle(self) -> bool:
        """Whether HA is unused and fully wound down, so that the driver can stop ticking."""
        lease = self.agent.lease
        is_wound_down = lease.is_released and not lease.published.guards and not self.agent.in_progress
        return is_wound_down and not self._files.is_in_use() and not self._shows_a_mode()

    def _shows_a_mode(self) -> bool:
        """Even without HA guests, the end of maintenance mode, a restart or being disarmed must be published."""
        status = self._files.status
        return self.agent.lease.published.mode != "active" or any(
            state == "maintenance" or status.wants_maintenance(node) for node, state in status.node_status.items()
        )

    def on_completed(self, completed: Completed, observed: Observation) -> None:
        effect = completed.effect
        from_master = isinstance(effect, PowerOff) or (isinstance(effect, Propose) and effect.by == "master")
        (self.master_role if from_master else self.agent).on_completed(completed, observed)

    def step(self, observed: Observation) -> list[Effect]:
        """Call after every change, and periodically. The driver reports each effect to `on_completed` exactly once."""
        return [] if self.is_idle else [*self.agent.step(observed), *self.master_role.step(observed)]
