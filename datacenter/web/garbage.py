"""Excludes the objects created during start-up from garbage collection.

They live until the process exits, and each scan of them costs 0.1 s of CPU time. `manage.py` disables the collector.
"""

from __future__ import annotations

import gc

# With Python's default, every update of a list of 1,000 guests starts several collections.
ALLOCATIONS_PER_COLLECTION = 20_000


def freeze_heap() -> None:
    """Exempt all existing objects, and enable collection for new ones."""
    gc.freeze()
    gc.set_threshold(ALLOCATIONS_PER_COLLECTION)
    gc.enable()
