"""Decides what a restore from the history writes: settings, and nothing else. Pure.

`plan.py` takes the `Past` and the current tree, and gives each changed path to the rule that its declaration in the
catalog names. The rules write into a `Draft`, and record there what they skip and why.
"""
