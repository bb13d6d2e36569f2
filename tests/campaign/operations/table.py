"""The table of operations.

An operation is a generator. It prepares, yields the host that acts, and then acts through the API or a command. The
grid begins its condition at the `yield`. A refusal raises, and is a violation only if no condition holds.
"""

OPERATIONS = {}


def operation(name):
    def register(function):
        OPERATIONS[name] = function
        return function

    return register


def subject(world, candidates):
    """Prefers a node under a condition, because that is where operations and conditions meet."""
    candidates = list(candidates)
    afflicted = [host for host in candidates if world.is_afflicted(host)]
    return world.pick(afflicted if afflicted and world.random.random() < 0.5 else candidates)


def administrator(world):
    return world.pick(world.healthy)
