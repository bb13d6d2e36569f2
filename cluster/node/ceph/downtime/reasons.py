"""What the store says about a node's maintenance and its turn in a rolling update."""

from __future__ import annotations

from cluster.availability.files import Files
from cluster.node.migration import maintenance
from cluster.replica.tree import Tree
from cluster.updates import rolling

DISRUPTIVE_STEPS = ("upgrade", "reboot", "health")


def is_in_maintenance(ha: Files, node: str) -> bool:
    noted = maintenance.noted_for(ha.tree, node)
    return ha.status.wants_maintenance(node) or bool(noted and not noted.ending and not _is_abandoned(ha.tree, node))


def is_updating(tree: Tree, node: str) -> bool:
    run = rolling.read(tree)
    turn = run.current if run and run.is_working else None
    return turn is not None and turn.node == node and turn.step in DISRUPTIVE_STEPS


def _is_abandoned(tree: Tree, node: str) -> bool:
    """Whether a failed or canceled update has left the node in maintenance mode, which a dead node cannot exit."""
    run, stopped, entered = rolling.read(tree), tree.find(rolling.PATH), tree.find(maintenance.path_of(node))
    if not (run and stopped and entered) or run.state not in ("failed", "canceled"):
        return False
    begun = (each for each in run.nodes if each.step in ("evacuate", *DISRUPTIVE_STEPS, "return"))
    return entered.version < stopped.version and any(
        each.node == node and not each.was_in_maintenance for each in begun
    )
