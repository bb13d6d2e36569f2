"""Runs the installer's programs with a fixed environment and a time limit."""

from __future__ import annotations

from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT, Result

QUERY_S = 300
COPY_S = 4 * 3600  # a BMC's virtual drive may be at the end of a slow line


def attempt(*words: str, given: str = "", timeout_s: float = QUERY_S) -> Result:
    return blocking.run(*words, given=given.encode(), timeout_s=timeout_s, environment=SYSTEM_ENVIRONMENT)


def run(*words: str, given: str = "", timeout_s: float = QUERY_S) -> str:
    """Returns the output. Raises Unavailable."""
    program = words[2] if words[0] == "chroot" else words[0]
    return attempt(*words, given=given, timeout_s=timeout_s).check(program).text
