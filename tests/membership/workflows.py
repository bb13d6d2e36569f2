"""Runs membership workflows on fake hosts."""

from cluster.membership.removal.leave import leave
from cluster.membership.removal.remove_node import remove_node
from cluster.membership.removal.undo import undo_removal
from tests.membership.world import Story


async def do_leave(world, host, force=False, even_if_alive=False):
    story = Story()
    await leave(host, force, world.journal(host), story, world.clock, even_if_alive)
    return story


def remove(world, node, asked=None):
    host = asked or world.alpha
    return remove_node(host, world.additions[host.name], world.clock, node, "root@pam")


def undo(world, node):
    return undo_removal(world.alpha, world.additions["alpha"], world.clock, node, "root@pam")
