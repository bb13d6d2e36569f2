"""Where the fence devices are stored, and which of their options are secret."""

from __future__ import annotations

import re

PATH = "priv/fence.cfg"
_SECRET = re.compile(r"passw|secret|token|community|key", re.IGNORECASE)


def is_secret(option: str) -> bool:
    return _SECRET.search(option) is not None
