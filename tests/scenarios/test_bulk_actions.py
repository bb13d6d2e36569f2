"""Bulk actions across three nodes with simulated guests."""

import dataclasses

import pytest

from demo.visitor import Refused, eventually
from tests.scenarios.conftest import demo_of
from tests.waiting import DEADLINE_S

pytestmark = pytest.mark.slow


def test_one_task_works_on_the_guests_of_all_nodes():
    with demo_of("loopback", 3, hypervisor="simulated") as cluster:
        cluster.form()
        alpha = cluster["alpha"].sign_in()
        for vmid, name, settings in ((100, "alpha", {}), (101, "beta", {"scsi0": "local:0.001"}), (102, "gamma", {})):
            node = cluster[name].sign_in()
            assert node.task_end(node.post(f"/nodes/{name}/qemu", vmid=vmid, memory=16, **settings)) == "OK"

        def bulk(action, client=alpha, **parameters):
            upid = client.post(f"/cluster/bulk-action/guest/{action}", **parameters)
            return alpha.task_end(upid), "\n".join(alpha.task_log(upid))

        def await_guests(*expected):
            def guests():
                rows = sorted(alpha.get("/cluster/resources", type="vm"), key=lambda row: row["vmid"])
                return tuple(f"{row['status']} on {row['node']}" for row in rows)

            eventually(str(expected), lambda: guests() == expected, DEADLINE_S)

        await_guests("stopped on alpha", "stopped on beta", "stopped on gamma")
        alpha.post("/access/users", userid="joe@pve", password="correct horse")
        alpha.put("/access/acl", path="/vms/101", roles="PVEVMUser", users="joe@pve")
        eventually("beta knows the user", lambda: "joe@pve" in str(cluster["beta"].get("/access/acl")), DEADLINE_S)
        joe = dataclasses.replace(alpha, user="joe@pve", password="correct horse").sign_in()
        assert bulk("start", joe, vms=[101])[0] == "OK"
        assert [each["user"] for each in alpha.get("/nodes/beta/tasks", typefilter="qmstart")] == ["joe@pve"]
        assert bulk("start")[0] == "WARNINGS: 1"
        await_guests("running on alpha", "running on beta", "running on gamma")

        with pytest.raises(Refused, match="no node 'delta'"):
            bulk("migrate", target="delta")
        assert bulk("migrate", target="beta", vms=[100])[0] == "Some guests failed to migrate 100"
        status, log = bulk("migrate", target="alpha", vms=[100, 101], online=1, **{"with-local-disks": 0})
        assert status == "Some guests failed to migrate 101" and "Set with-local-disks" in log and "already on" in log
        assert bulk("migrate", target="beta", vms=[100], online=1)[0] == "OK"
        await_guests("running on beta", "running on beta", "running on gamma")

        cluster["gamma"].kill()
        cluster.await_online(2, [alpha], DEADLINE_S)
        status, log = bulk("shutdown")
        assert status == "Some guests failed to shutdown 102" and "node 'gamma' is offline" in log
        await_guests("stopped on beta", "stopped on beta", "unknown on gamma")
