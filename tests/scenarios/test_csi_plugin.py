"""The calls of Kubernetes' proxmox-csi-plugin for one persistent volume, with JSON bodies as go-proxmox sends them."""

import json

import pytest

from demo import connections
from demo.visitor import Refused, eventually, refusal
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]

USER, MIB = "kubernetes-csi@pve", 1 << 20
PRIVILEGES = "VM.Audit VM.Config.Disk Datastore.Allocate Datastore.AllocateSpace Datastore.Audit"
VOLUME, SNAPSHOT, RESTORED = (
    f"9999/vm-9999-{each}-0b5e1c52-7a0d-4c36-9f0e-3d1f6a2b8c47.raw" for each in ("pvc", "snapshot", "pvc-2")
)
OPTIONS = f"backup=0,iothread=1,ssd=1,discard=on,wwn=0x{b'PVC-ID01'.hex()}"
WORKERS = {701: "alpha", 702: "alpha", 703: "beta"}


class Plugin:
    def __init__(self, url, headers):
        self._url, self._headers = url, headers | {"Content-Type": "application/json"}

    def call(self, method, path, **body):
        """Waits for a task, which must succeed."""
        data = json.dumps(body).encode() if body else None
        response = connections.request(
            self._url, method, f"/api2/json{path}", data, self._headers, keep=False, timeout_s=60
        )
        if response.status != 200:
            assert response.status in (400, 401, 403, 500, 501), "go-proxmox takes this status for success"
            raise refusal(response)
        result = json.loads(response.body)["data"]
        if str(result).startswith("UPID:"):
            status = f"/nodes/{result.split(':')[1]}/tasks/{result}/status"
            assert eventually(result, lambda: self.call("GET", status).get("exitstatus"), 120) == "OK"
        return result

    def zones(self):
        storages = self.call("GET", "/cluster/resources?type=storage")
        return {each["node"] for each in storages if (each["plugintype"], each["status"]) == ("dir", "available")}

    def sizes(self, node):
        assert self.call("GET", f"/nodes/{node}/storage/local/status")["avail"] > 0
        return {each["volid"].removeprefix("local:"): each["size"] for each in self.call("GET", content(node))}

    def worker(self, vmid):
        (node,) = (each["node"] for each in self.call("GET", "/cluster/resources?type=vm") if each["vmid"] == vmid)
        assert self.call("GET", f"/nodes/{node}/qemu/{vmid}/status/current")["status"] == "running"
        return f"/nodes/{node}/qemu/{vmid}"

    def attach(self, vmid, volume):
        self.call("POST", config := f"{self.worker(vmid)}/config", scsi1=f"local:{volume},{OPTIONS}")
        assert volume in self.call("GET", f"{config}?current=1")["scsi1"]

    def detach(self, vmid):
        self.call("PUT", f"{(worker := self.worker(vmid))}/unlink", idlist="scsi1")
        assert "vm-9999" not in str(self.call("GET", f"{worker}/config?current=1"))


def content(node):
    return f"/nodes/{node}/storage/local/content"


@pytest.fixture
def cluster():
    with demo_of("loopback", 2) as visit:
        visit.form()
        yield visit


@pytest.fixture
def plugin(cluster):
    """With the token that its installation guide creates."""
    node = cluster.first
    node.post("/access/roles", roleid="CSI", privs=PRIVILEGES)
    node.post("/access/users", userid=USER)
    node.put("/access/acl", path="/", users=USER, roles="CSI")
    token = node.post(f"/access/users/{USER}/token/csi", privsep=0)
    return Plugin(node.url, {"Authorization": f"PVEAPIToken={token['full-tokenid']}={token['value']}"})


def test_a_persistent_volume_from_creation_to_deletion(cluster, plugin):
    root = Plugin(cluster.first.url, cluster.first.headers)
    for vmid, node in WORKERS.items():
        root.call("POST", f"/nodes/{node}/qemu", vmid=vmid, memory=64, scsihw="virtio-scsi-single", start=1)
    eventually("both zones have the storage", lambda: plugin.zones() == {"alpha", "beta"}, 60)
    assert plugin.call("GET", "/storage/local")["type"] == "dir"
    with pytest.raises(Refused) as refused:
        plugin.call("GET", "/nodes/alpha/storage/gone/status")
    assert "No such storage" in refused.value.fields["storage"]

    new = {"node": "alpha", "storage": "local", "vmid": 9999, "filename": VOLUME.partition("/")[2], "size": "4096"}
    assert plugin.call("POST", content("alpha"), **new) == f"local:{VOLUME}"
    plugin.attach(701, VOLUME)
    plugin.call("PUT", f"{plugin.worker(701)}/resize", disk="scsi1", size="8M")
    plugin.detach(701)
    plugin.attach(702, VOLUME)
    with pytest.raises(Refused, match="used by VM 702"):
        plugin.call("DELETE", f"{content('alpha')}/{VOLUME}")

    # As in Proxmox VE, snapshots need root@pam.
    root.call("POST", f"{content('alpha')}/{VOLUME}", target=SNAPSHOT)
    root.call("POST", f"{content('alpha')}/{SNAPSHOT}", target=RESTORED, target_node="beta")
    assert plugin.sizes("alpha") == {VOLUME: 8 * MIB, SNAPSHOT: 8 * MIB}
    assert plugin.sizes("beta") == {RESTORED: 8 * MIB}
    plugin.attach(703, RESTORED)

    plugin.detach(702)
    plugin.detach(703)
    for node, volume in (("alpha", VOLUME), ("alpha", SNAPSHOT), ("beta", RESTORED)):
        plugin.call("DELETE", f"{content(node)}/{volume}")
    assert plugin.sizes("alpha") == plugin.sizes("beta") == {}
