"""Runs Twisted on the current asyncio loop.

The first import of `twisted.internet.reactor` binds it to one loop, so `install` must precede all Twisted imports.
"""

from __future__ import annotations

import asyncio
import logging
import sys

logger = logging.getLogger(__name__)


def install() -> None:
    """Bind Twisted to the running loop and start it. A second call on the same loop does nothing."""
    loop = asyncio.get_running_loop()
    installed = sys.modules.get("twisted.internet.reactor")
    if installed is not None:
        if getattr(installed, "_asyncioEventloop", None) is not loop:
            raise RuntimeError("Twisted already runs on another event loop; one process serves from one loop")
        return
    from twisted.internet import asyncioreactor

    asyncioreactor.install(loop)
    _forward_warnings()
    from twisted.internet import reactor

    reactor.startRunning(installSignalHandlers=False)
    _close_daphne_loop(loop)


def _forward_warnings() -> None:
    """Send Twisted's warnings and errors to Python's logging."""
    from twisted.logger import (
        FilteringLogObserver,
        LogLevel,
        LogLevelFilterPredicate,
        STDLibLogObserver,
        globalLogBeginner,
    )

    threshold = LogLevelFilterPredicate(defaultLogLevel=LogLevel.warn)
    globalLogBeginner.beginLoggingTo(
        [FilteringLogObserver(STDLibLogObserver("twisted"), [threshold])], redirectStandardIO=False, discardBuffer=True
    )


def _close_daphne_loop(loop: asyncio.AbstractEventLoop) -> None:
    """Importing `daphne.server` creates a second event loop, which is never used."""
    import daphne.server

    if daphne.server.twisted_loop is not loop:
        daphne.server.twisted_loop.close()
