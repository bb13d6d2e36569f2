"""What a demo contains besides its nodes: sample images, and on request a formed cluster with guests and history."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass

from cluster.control.blocking import BlockingClient
from cluster.control.status_requests import Status
from cluster.errors import QuireError
from cluster.node.simulation import plan
from demo import sample_guests, sample_history, sample_images, showcase, visitor
from demo.nodes import Demo
from demo.places import Trouble
from demo.sample_guests import SHOWCASE, TASK_S, Guest
from demo.visitor import Refused, Visit, eventually

MARKER = "contents"  # in the demo's state: empty while the cluster is being filled, then DONE
DONE = "complete\n"


@dataclass(frozen=True)
class Contents:
    """`simulated` is the size of a simulated cluster, or 0. `report` receives a line for each slow step."""

    demo: Demo
    hypervisor: str
    showcase: bool
    guests: int
    simulated: int
    seed: int
    report: Callable[[str], None]

    def before_start(self) -> None:
        """Call when the places exist and the nodes do not run yet. Raises Trouble."""
        if self._wants_cluster and self._marker() == "":
            raise Trouble(f"the setup in {self.demo.state} was interrupted. Delete it, or choose another --state.")
        if self.simulated and self._marker() is not None:
            raise Trouble(f"the simulated guests in {self.demo.state} had their disks in memory. Use a new --state.")
        places = self.demo.places
        for place in places.all():
            storage = places.local_storage(place)
            if storage is not None and self.hypervisor == "simulated":
                sample_images.add_placeholder(storage)
            elif storage is not None and self.hypervisor == "libvirt":
                sample_images.add_bootable(storage)
        if self.showcase:
            self._write_history()

    def after_start(self) -> None:
        """Raises Trouble."""
        if not self._wants_cluster and not self.simulated:
            return
        visitor.lateness = 0.2  # nothing is measured here, so poll less and reuse connections
        try:
            cluster = Visit(json.loads(self.demo.as_json()), self.demo.state, 0)
            if self.simulated:
                sample_guests.finish(cluster.first, sample_images.upload_placeholder(cluster.first))
            if self._marker() == DONE:
                self._await_quorum(cluster)
            elif self._wants_cluster:
                (self.demo.state / MARKER).write_text("")
                self._fill(cluster)
                (self.demo.state / MARKER).write_text(DONE)
        except (Refused, QuireError, AssertionError, OSError) as error:  # the visitor asserts that steps finish
            raise Trouble(f"the cluster could not be set up: {error}") from error

    @property
    def _wants_cluster(self) -> bool:
        return self.showcase or self.guests > 0

    @property
    def _nodes(self) -> list[str]:
        real = [place.name for place in self.demo.places.all()]
        return plan.names(real[0], self.simulated) if self.simulated else real

    def _marker(self) -> str | None:
        path = self.demo.state / MARKER
        return path.read_text() if path.exists() else None

    def _write_history(self) -> None:
        nodes, places = self._nodes, self.demo.places
        hosted: dict[str, list[Guest]] = {name: [] for name in nodes}
        for guest in SHOWCASE:
            if guest.running:
                hosted[guest.node_among(nodes)].append(guest)
        states = {place.name: places.state_on_host(place) for place in places.all()}
        for name, state in states.items():
            sample_history.write_guests(state, hosted[name])
        if not self.simulated:  # a simulated cluster has a history of its own
            sample_history.write_nodes(states, hosted, self.seed)

    def _fill(self, cluster: Visit) -> None:
        if not self.simulated:
            self.report("Forming the cluster")
            cluster.form()
        self._await_quorum(cluster)
        if self.showcase:
            showcase.furnish(cluster, self._nodes, self.report)
        if self.guests:
            self.report(f"Creating {self.guests} guests")
            sample_guests.create_all(cluster, self._nodes, sample_guests.bulk(self.guests))

    def _await_quorum(self, cluster: Visit) -> None:
        cluster.await_online(len(self._nodes), list(cluster.nodes.values()), TASK_S, pause_s=0.2)

        def is_writable() -> bool:
            sockets = (BlockingClient(node.socket) for node in cluster.nodes.values())
            return all(each.call(Status())["cluster"]["store"]["writable"] for each in sockets)

        eventually("the cluster is quorate", is_writable, TASK_S, pause_s=0.2)
