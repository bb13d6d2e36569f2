"""The calls of Kubernetes' cluster-api-provider-proxmox for one machine, with go-proxmox's encoding and error rules."""

from pathlib import Path

import pytest
import requests

from demo.machines import Machine, furnish
from demo.visitor import eventually
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.filterwarnings("ignore:Unverified HTTPS request")]
NODE = "/nodes/alpha"


class Failure(Exception):
    pass


class Client:
    def __init__(self, node):
        self.node, token = node, node.post("/access/users/root@pam/token/capi", privsep=0)
        self.headers = {"Authorization": f"PVEAPIToken={token['full-tokenid']}={token['value']}"}

    def __call__(self, method, path, body=None, **more):
        url = f"{self.node.url}/api2/json{path}"
        response = requests.request(method, url, json=body, headers=self.headers, verify=False, timeout=90, **more)
        if response.status_code in (400, 401, 403, 500, 501):
            raise Failure(response.reason, response.json().get("errors"))
        assert response.status_code == 200, "go-proxmox would take this for success"
        return response.json()["data"]

    def task(self, *call, **more):
        assert self.node.task_end(self(*call, **more)) == "OK"


def test_a_machine_is_cloned_configured_started_and_deleted():
    with demo_of("corosync", 1, hypervisor="libvirt") as visit:
        furnish(visit)
        call = Client(visit.first)
        Machine(visit.first, 9000).create(tags="capi;v1.33", boot="order=scsi0", start=0).do("template")
        (template,) = [row for row in call("GET", "/cluster/resources?type=vm") if row["template"]]
        assert template["tags"] == "capi;v1.33" and call("GET", f"{NODE}/status")["memory"]["total"]

        machine = Machine(visit.first, int(call("GET", "/cluster/nextid")))
        vm, iso = machine.path, f"local:iso/user-data-{machine.vmid}.iso"
        clone = {"newid": machine.vmid, "name": "worker", "full": 1, "format": "raw", "target": "alpha"}
        call.task("POST", f"{NODE}/qemu/9000/clone", clone)
        call.task("POST", f"{vm}/config", {"sockets": 1, "cores": 1, "memory": 48, "description": "A worker"})
        call.task("PUT", f"{vm}/resize", {"disk": "scsi0", "size": "1G"})
        file = {"filename": (Path(iso).name, bytes(1 << 16))}
        call.task("POST", f"{NODE}/storage/local/upload", data={"content": "iso"}, files=file)
        call.task("POST", f"{vm}/config", {"tags": "capi;go-proxmox+cloud-init;ip_net0_192.0.2.7"})
        call.task("POST", f"{vm}/config", {"ide0": f"{iso},media=cdrom", "boot": f"{machine.config()['boot']};ide0"})
        call.task("POST", f"{vm}/status/start")
        assert machine.ask("booted")
        pid = eventually("QEMU's process ID", lambda: call("GET", f"{vm}/status/current").get("pid"), 60)
        assert f'"size":{48 << 20}' in visit.first.command("cat", f"/proc/{pid}/cmdline").stdout

        # The provider deletes a machine that never became ready with the ISO image still attached.
        with pytest.raises(Failure, match=f"VM {machine.vmid} already exists"):
            call("GET", f"/cluster/nextid?vmid={machine.vmid}")
        call.task("POST", f"{vm}/status/stop")
        assert call("GET", f"{NODE}/storage/local/content/{iso}")["size"]
        call.task("DELETE", f"{NODE}/storage/local/content/{iso}")
        call.task("DELETE", vm)
        assert call("GET", f"/cluster/nextid?vmid={machine.vmid}") == str(machine.vmid)
        with pytest.raises(Failure, match="does not exist"):
            call("GET", f"{vm}/status/current")
