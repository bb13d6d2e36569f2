"""Objects from start-up are excluded from garbage collection."""

from __future__ import annotations

import gc

from datacenter.web.garbage import freeze_heap


def test_only_new_objects_are_collected() -> None:
    thresholds = gc.get_threshold()
    gc.disable()
    loaded: list[object] = []
    try:
        freeze_heap()
        came: list[object] = []
        assert gc.isenabled()
        looked_through = {id(thing) for thing in gc.get_objects()}
        assert id(came) in looked_through
        assert id(loaded) not in looked_through
    finally:
        gc.enable()
        gc.set_threshold(*thresholds)
