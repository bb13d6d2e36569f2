"""The store's contract when a node's file system becomes read-only under it, as the kernel does after an error."""

from __future__ import annotations

import time
from collections.abc import Callable

import pytest

from cluster.control import status_requests, store_requests
from cluster.errors import StoreRefusal
from cluster.node.store.recovery import TRY_MAX_S
from demo.places import OWN_STATE
from demo.visitor import eventually
from tests.scenarios.evidence import ask
from tests.scenarios.healing import await_write, watch_healing
from tests.scenarios.load import Load
from tests.scenarios.office import Office

TOLD_S = 4 * TRY_MAX_S  # a deadline only: the first error may be any, and a later retry names the cause
pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(300)]


def test_a_disk_that_became_read_only_is_told_and_the_others_go_on(office: Office, tell: Callable[[str], None]) -> None:
    def trouble() -> str:
        return str(ask(office["gamma"], status_requests.Status())["cluster"]["store"]["trouble"])

    with Load(office.nodes) as load:
        await_write(load, "gamma")
        said = office.lab.output("gamma", ["mount", "-o", "remount,abort", OWN_STATE])
        try:
            eventually("gamma says that its disk is read-only", lambda: "remount the disk" in trouble(), TOLD_S)
        except AssertionError as error:
            error.add_note(f"gamma says {trouble()!r}, mount said {said!r}; {load}")
            raise
        told_at = time.monotonic()
        with pytest.raises(StoreRefusal):
            ask(office["gamma"], store_requests.StoreWrite("gamma-may-not", b"x", timeout_s=5))
        assert ask(office["gamma"], store_requests.StoreRead("corosync.conf"))["data"], "reading goes on"
        await_write(load, "alpha")
        assert not load.acknowledged_by("gamma", told_at)
        office.cut_power(["gamma"])
        office.power_on(["gamma"])
        healing = watch_healing(office.lab, load)
    tell(f"disk read-only on gamma, then its host started again: {healing}; {office.judged(load)}")
