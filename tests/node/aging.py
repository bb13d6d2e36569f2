"""Lets running time pass for a node's `Ages`."""

from cluster.node.ages import Ages


def let_pass(ages: Ages, seconds: float) -> None:
    before = ages._monotonic_s
    ages._monotonic_s = lambda: before() + seconds
