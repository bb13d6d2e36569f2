"""The firewall on a node: `changes.py` edits it, `trials.py` reverts unconfirmed changes, `loading.py` applies it."""
