"""The rollback service: a process that outlives the daemon, and ends a trial if the daemon dies or hangs.

python -m cluster.netconfig.trial.guard STATE_DIR TRIAL_ID SECONDS
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
from pathlib import Path

from cluster.deadline import time_limit
from cluster.errors import Unavailable
from cluster.message import Message
from cluster.netconfig import tools
from cluster.netconfig.trial import steps
from cluster.netconfig.trial.journal import Journal, Trial, acquire

START_S = 60.0
_UNIT = ("Restart=on-failure", "RestartSec=5", "StartLimitIntervalSec=1h", "StartLimitBurst=5", "OOMScoreAdjust=-900")


async def arm(journal: Journal, trial: Trial, timeout_s: float) -> None:
    """Return once the service has loaded its code, so that neither a broken disk nor an upgrade can stop it."""
    command = [sys.executable, "-B", "-m", __name__, str(journal.state_dir.resolve()), trial.id, str(timeout_s)]
    await tools.start("quire-network-rollback", command, _UNIT, Path(__file__).parents[3])
    try:
        async with time_limit(START_S):
            while not (trial.folder / "armed").exists():  # noqa: ASYNC110 - it is not a child process
                await asyncio.sleep(0.05)
    except TimeoutError:
        raise Unavailable(Message("The rollback service did not start. See the journal.")) from None


async def guard(journal: Journal, trial_id: str, timeout_s: float) -> None:
    trial = journal.load().trial
    if trial is None or trial.id != trial_id:
        return
    reason = "The daemon stopped while the change was being tested."
    with contextlib.suppress(FileNotFoundError), trial.owner.open("rb") as owner:
        (trial.folder / "armed").touch()
        if not await acquire(owner, timeout_s):
            reason = "The daemon did not finish the change in time."
    async with journal.locked() as record:
        if record.trial is not None and record.trial.id == trial_id:
            sys.stderr.write(f"{reason}\n")
            await steps.finish(journal, record, reason)


if __name__ == "__main__":
    asyncio.run(guard(Journal(Path(sys.argv[1])), sys.argv[2], float(sys.argv[3])))
