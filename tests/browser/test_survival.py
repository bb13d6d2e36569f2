"""The pages of copies and takeovers in a cluster that has had both, in German and by keys: a guest on a local disk
survives its node on its copy."""

from pathlib import Path

import pytest

from demo.availability import SOON_S, runs_on, service
from demo.visitor import eventually
from tests.browser.conftest import Visitor
from tests.browser.site import signed_in
from tests.browser.walk import Walk
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(400), pytest.mark.exhaustive]


def test_a_guest_survives_on_its_copy_and_every_dialog_about_it_is_walked(visitor: Visitor) -> None:
    with demo_of("loopback", 3) as hosts:
        hosts.form()
        alpha, gamma = hosts.first, hosts["gamma"]
        assert (
            gamma.task_end(gamma.post("/nodes/gamma/qemu", vmid=100, name="web", memory=64, scsi0="local:0.01")) == "OK"
        )
        gamma.post("/cluster/ha/resources", sid="vm:100")
        eventually("it is started", lambda: service(alpha, 100).get("running"), SOON_S)
        assert not runs_on(alpha, 100), "it would be stopped for a lease, though nobody could take it over"
        assert "no other online node has a replica" in alpha.get("/cluster/ha/what-if", off="gamma")[0]["reason"]
        gamma.post("/cluster/replication", id="100-0", type="local", target="beta")
        eventually(
            "it has a copy", lambda: alpha.get("/cluster/ha/what-if", off="gamma")[0]["target"] == "beta", SOON_S
        )
        page = signed_in(visitor(), f"{alpha.url}/datacenter/replication", hosts.password)
        walk = Walk(page)
        walk.speak("de")

        def look(path: str) -> None:
            walk.wide()
            walk.go(alpha.url, path)
            walk.look(path, len(walk.seen), "#content")
            walk.dialogs(path)

        look("/datacenter/replication")
        gamma.kill()
        eventually(
            "its node is silent", lambda: alpha.get("/cluster/ha/status/overview")["status"].get("fences"), SOON_S
        )
        alpha.post("/cluster/ha/nodes/gamma/is-off", confirm="gamma")
        on_its_copy = {"node": "beta", "state": "started", "running": 1}
        eventually("it runs on its copy", lambda: on_its_copy.items() <= service(alpha, 100).items(), SOON_S)
        assert list(Path(hosts.state, "beta/vz/images/100").glob("vm-100-disk-0.*"))
        look("/datacenter/availability/decisions")
        assert {"/datacenter/availability/decisions/replay", "/datacenter/replication/copies/log"} <= walk.seen
        assert walk.problems == [], "\n".join(walk.problems)
