"""Record a node's state with the checkout in the working directory: `python sample_node.py ARCHIVE`. Needs root.

A standalone node with simulated guests and NICs is configured through the API. The archive holds its state directory
and the release's responses to `PATHS`. Its keys are generated for this sample and protect nothing.
"""

from __future__ import annotations

import base64
import json
import os
import sys
import tarfile
import tempfile
from pathlib import Path

if __name__ == "__main__":
    sys.path[0] = os.getcwd()

from demo import sample_images
from demo.sample_guests import finish
from demo.visitor import Visited, eventually, visit
from lab import pebble
from tests.places import leave_the_machines_network

NODE, RESPONSES = "/nodes/alpha", "responses.json"
USER, PASSWORD, POOL = "alice@pve", "sample-password", "shop"
# USER is granted a role on each ID. All but PLANNED, which never had a guest, are created in POOL.
VM, CONTAINER, TRASHED, DELETED, PLANNED = 100, 101, 102, 103, 104
PATHS = (
    "/access/acl",
    f"/access/users/{USER}",
    f"/pools/{POOL}",
    "/storage",
    "/cluster/sdn/zones",
    "/cluster/sdn/vnets?pending=1",
    "/cluster/sdn/vnets/lan/subnets",
    "/cluster/sdn/port-forwards",
    "/cluster/sdn/ipams/pve/status",
    "/cluster/mapping/pci",
    "/cluster/mapping/usb",
    "/cluster/mapping/dir",
    "/cluster/acme/account/default",
    "/cluster/acme/plugins",
    f"{NODE}/config",
    *(f"{NODE}/network/{name}" for name in ("bond0", "vmbr1", "vmbr2")),
    f"{NODE}/qemu/{VM}/config",
    f"{NODE}/lxc/{CONTAINER}/config",
    f"{NODE}/deleted-guests",
)


def add_host_network(node: Visited) -> None:
    """vmbr2 stays pending."""
    path = f"{NODE}/network"
    node.post(path, iface="bond0", type="bond", slaves="ens1f0 ens1f1", bond_mode="active-backup", autostart=1)
    node.post(path, iface="vmbr1", type="bridge", bridge_ports="bond0", bridge_vlan_aware=1, autostart=1)
    finish(node, node.put(path))
    node.post(path, iface="vmbr2", type="bridge", cidr="10.30.0.1/24")


def add_sdn(node: Visited) -> None:
    """The VNet `draft` stays pending."""
    node.post("/cluster/sdn/zones", zone="office", type="simple", ipam="pve", dhcp="dnsmasq")
    node.post("/cluster/sdn/vnets", vnet="lan", zone="office")
    subnet = {"gateway": "10.20.0.1", "snat": 1, "dhcp-range": "start-address=10.20.0.100,end-address=10.20.0.199"}
    node.post("/cluster/sdn/vnets/lan/subnets", type="subnet", subnet="10.20.0.0/24", **subnet)
    target = {"target-address": "10.20.0.50", "target-port": 80}
    node.post("/cluster/sdn/port-forwards", vnet="lan", protocol="tcp", port=8080, **target)
    finish(node, node.put("/cluster/sdn"))
    node.post("/cluster/sdn/vnets/lan/ips", zone="office", ip="10.20.0.50", mac="BC:24:11:00:00:50")
    node.post("/cluster/sdn/vnets", vnet="draft", zone="office")


def add_storage_pools(node: Visited) -> None:
    """Disabled, so that no test looks for them on its host."""
    node.post("/storage", storage="tank", type="zfspool", pool="quire-sample/guests", sparse=1, disable=1)
    node.post("/storage", storage="thin", type="lvmthin", vgname="quire-sample", thinpool="data", disable=1)


def add_mappings(node: Visited) -> None:
    node.post("/cluster/mapping/pci", id="gpu", map="node=alpha,path=0000:f1:00.0,id=1234:11e8")
    node.post("/cluster/mapping/usb", id="dongle", map="node=alpha,id=ffff:ffff")
    node.post("/cluster/mapping/dir", id="media", map="node=alpha,path=/srv")


def add_acme(node: Visited) -> None:
    """Without a certificate, which a later test run would try to renew."""
    terms = node.get("/cluster/acme/tos", directory=pebble.DIRECTORY)
    finish(node, node.post("/cluster/acme/account", contact="a@example.com", directory=pebble.DIRECTORY, tos_url=terms))
    data = f"NSUPDATE_SERVER=127.0.0.1\nNSUPDATE_KEY_NAME={pebble.KEY_NAME}\nNSUPDATE_KEY_SECRET={pebble.KEY_SECRET}"
    node.post("/cluster/acme/plugins", id="knot", type="dns", api="nsupdate", data=base64.b64encode(data.encode()))
    node.put(f"{NODE}/config", acme="account=default", acmedomain0=f"alpha.{pebble.ZONE},plugin=knot")


def add_guests(node: Visited) -> None:
    node.post("/access/users", userid=USER, password=PASSWORD)
    node.post("/pools", poolid=POOL, comment="Online shop")
    vm = {"pool": POOL, "memory": 32, "scsi0": "local:0.001,format=raw", "net0": "virtio,bridge=lan"}
    for vmid in (VM, TRASHED, DELETED):
        finish(node, node.post(f"{NODE}/qemu", vmid=vmid, name=f"guest-{vmid}", **vm))
    node.put(f"{NODE}/qemu/{VM}/config", hostpci0="mapping=gpu", usb0="mapping=dongle", virtiofs0="media")
    container = {"ostemplate": sample_images.TEMPLATE, "rootfs": "local:0.01", "net0": "name=eth0,bridge=vmbr1,tag=20"}
    finish(node, node.post(f"{NODE}/lxc", vmid=CONTAINER, pool=POOL, **container))
    for vmid in (VM, CONTAINER, TRASHED, DELETED, PLANNED):
        node.put("/access/acl", path=f"/vms/{vmid}", users=USER, roles="PVEVMAdmin")
    finish(node, node.delete(f"{NODE}/qemu/{TRASHED}"))
    finish(node, node.delete(f"{NODE}/qemu/{DELETED}?for-good=1"))


def record(folder: Path, archive: Path) -> None:
    leave_the_machines_network()  # Pebble's ports are fixed
    with pebble.pebble(folder) as certificate:
        os.environ["SSL_CERT_FILE"] = str(certificate)
        with visit(folder, nodes=1, hypervisor="simulated") as demo:
            eventually("local is active", lambda: demo.first.get(f"{NODE}/storage/local/status")["active"], 60)
            for add in (add_host_network, add_sdn, add_storage_pools, add_mappings, add_acme, add_guests):
                add(demo.first)
            (folder / RESPONSES).write_text(json.dumps({path: demo.first.get(path) for path in PATHS}, indent=1))
    for name in ("run", "node.log"):
        (folder / "alpha" / name).unlink()
    with tarfile.open(archive, "w:xz") as packed:
        for name in ("alpha", RESPONSES):
            packed.add(folder / name, name)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="quire-sample") as state:
        record(Path(state), Path(sys.argv[1]))
