"""No request about one object does work in proportion to the number of guests.

CI measures the endpoints and pages of guests. `LAB_EVERY_KILL=1` measures all.
"""

import os
import subprocess
import sys

import msgspec
import pytest

from demo.bench.stalls import sandbox
from tests.cheap import EXHAUSTIVE
from tests.scaling.sizes import Growth

pytestmark = [pytest.mark.slow, pytest.mark.timeout(3600)]

OF_GUESTS = {
    "reads": "{vmid}",
    "writes": "/qemu(/{vmid}(/(config|status/start|snapshot|clone))?)?$",
    "pages": "^/machines/100(/[a-z-]+)?$",
}


@pytest.mark.parametrize("part", OF_GUESTS)
def test_the_work_does_not_grow_with_the_number_of_guests(part):
    command = [*sandbox.UNSHARE, sys.executable, "-m", "tests.scaling", part, "" if EXHAUSTIVE else OF_GUESTS[part]]
    environment = {"PATH": os.environ["PATH"], "PYTHONHASHSEED": "0"}
    printed = subprocess.check_output(command, cwd=sandbox.ROOT, env=environment, timeout=3500)
    results = msgspec.json.Decoder(Growth).decode_lines(printed)
    assert results and all(each.small for each in results)
    assert [each for each in results if each.causes] == []
