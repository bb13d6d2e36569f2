"""`python -m tests.history FILE...` judges recorded histories."""

from __future__ import annotations

import sys
from pathlib import Path

from tests.history import appends
from tests.history.call import load
from tests.history.check import findings

if __name__ == "__main__":
    calls = load(*map(Path, sys.argv[1:]))
    appended = appends.paths_of(calls)
    found = findings([call for call in calls if call.path not in appended]) + appends.findings(calls)
    print(f"{len(calls)} calls: {'; '.join(found) or 'well'}")
    sys.exit(bool(found))
