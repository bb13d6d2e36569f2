"""A demo that the test's own process runs, with nodes forked by `preloaded.py`: that saves most of their start."""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from demo import connections
from demo.nodes import NAMES, Demo
from demo.places import Place, places_for
from demo.visitor import Visit, Visited
from lab import processes
from lab.hosts import Lab
from tests import preloaded


class ForkedDemo(Demo):
    def _launch(self, place: Place, command: tuple[str, ...]) -> int:
        _python, *words = command[len(place.enter) :]
        host = Lab.at(str(self.state / "lab")).init_pid(place.name) if place.enter else None
        assert host or not place.enter, f"{place.name} is switched off"
        with open(os.devnull, "rb") as nothing, open(place.folder / "node.log", "ab") as log:
            streams = [nothing.fileno(), log.fileno(), log.fileno()]
            node = preloaded.start(words, self._environment() | preloaded.KEPT, streams, "site", beside=host)
        return processes.parent(node.pid) if host else node.pid  # the parent stands in for `nsenter`

    def launch_again(self, name: str) -> None:
        node = next(each for each in self.nodes if each.place.name == name)
        self._launch(node.place, node.command)


@dataclass(kw_only=True)
class ForkedNode(Visited):
    demo: ForkedDemo = field(repr=False)

    def _launch(self, log: Path, variables: Mapping[str, str]) -> None:
        if variables:  # they may change what is loaded
            super()._launch(log, variables)
        else:
            self.demo.launch_again(Path(self.run[0]).parent.name)


@contextlib.contextmanager
def forked_visit(
    state: Path, nodes: int, engine: str, first_address: str, disk_mib: int, hypervisor: str, ceph_disks: int = 0
) -> Iterator[Visit]:
    """Like `demo.visitor.visit`."""
    state = state.resolve()
    places = places_for(engine, state, list(NAMES[:nodes]), first_address, disk_mib, hypervisor, ceph_disks)
    demo = ForkedDemo(state, places, keep=True, hypervisor=hypervisor)
    try:
        demo.start()
        visit = Visit(json.loads(demo.as_json()), state, os.getpid())
        visit.nodes = {name: ForkedNode(**vars(node), demo=demo) for name, node in visit.nodes.items()}
        yield visit
    finally:
        connections.close_idle()
        demo.stop()
