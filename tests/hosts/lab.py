"""The hosts of one test. Each starts from a saved state, which is prepared on first use and then cached."""

import json
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import TimeoutExpired

import pytest

from demo.visitor import ROOT
from lab.debian_hosts import image, qemu
from lab.debian_hosts.cache import cached, digest, prune_siblings
from lab.kernel import LabError
from tests.hosts import package
from tests.hosts.node import Node, wait_for
from tests.places import on_the_machines_network

NUMBERS = {"alpha": 1, "beta": 2, "gamma": 3, "nas": 9}
EXPORT = "/srv/nfs"
UPDATED = "-updated"
# Quire's KVM check gets one CPU second. In real time, an emulated host can need more than that just to start QEMU.
PATIENT_PRLIMIT = """#!/bin/sh
if [ "$1" = --cpu=1 ]; then shift; set -- --cpu=10 "$@"; fi
exec /usr/bin/prlimit.real "$@"
"""

both_releases = pytest.mark.parametrize("release", [13, 12], ids="debian{}".format)


def in_parallel(function, items):
    with ThreadPoolExecutor(len(NUMBERS)) as threads:
        return list(threads.map(function, items))


def wait_until_online(nodes):
    in_parallel(Node.wait_for_api, nodes)
    for node in nodes if len(nodes) > 1 else ():
        wait_for("all nodes are online", lambda node=node: len(node.api.online()) == len(nodes))


def absorb_updated_layer(disk):
    """Updated states get pruned, so no other state may be based on one."""
    _, below, *lower = json.loads(package.run("qemu-img", "info", "--backing-chain", "--output=json", disk))
    if Path(below["filename"]).parents[1].name.endswith(UPDATED):
        package.run("qemu-img", "rebase", "-F", lower[0]["format"], "-b", lower[0]["filename"], disk)


class Lab:
    def __init__(self, release, folder):
        self.image = image.debian(release, package.dependencies(), on_the_machines_network())
        self.hosts = {name: Node(self.image, folder / name, name, number) for name, number in NUMBERS.items()}
        command = qemu.command(self.image.folder, "", "", 0, realtime=False)
        hardware = digest(*command, package.run("qemu-system-x86_64", "--version").decode())
        self.states = self.image.folder / f"states-{hardware}"

    def plain(self, name):
        """A booted host without Quire."""
        host = self.hosts[name]

        def boot():
            host.load()
            host.resume()
            assert host.wait_until_booted() == "running", host.failed_units()

        self.restore(f"plain-{name}", [host], boot)
        return host

    def node(self, name="alpha"):
        """A standalone node with this checkout's Quire."""
        host = self.hosts[name]

        def install():
            package.install(self.plain(name), package.current())
            host.wait_for_api()

        return self.restore_nodes(f"node-{name}", [host], install)[0]

    def cluster(self, size):
        """Two or three nodes with this checkout's Quire."""
        nodes = list(self.hosts.values())[:size]

        def form():
            first, *others = in_parallel(self.node, [node.name for node in nodes])
            first.create_cluster()
            for node in others:
                node.join(first)

        return self.restore_nodes(f"cluster-{size}", nodes, form)

    def mixed_cluster(self):
        """alpha on this lab's release, and beta on Debian 12."""
        older = Lab(12, self.hosts["beta"].folder.parent)
        self.hosts["beta"] = older.hosts["beta"]
        alpha, beta = nodes = list(self.hosts.values())[:2]

        def form():
            in_parallel(lambda start: start(), [self.node, lambda: older.node("beta")])
            alpha.create_cluster()
            beta.join(alpha)

        return self.restore_nodes(f"mixed-{older.image.folder.name}", nodes, form)

    def realtime_node(self):
        """A standalone node that can boot Linux guests. Its timeouts are real, so it needs an idle core."""
        host = self.hosts["alpha"]

        def reboot():
            host.realtime = False
            self.node().run("sync")
            host.power_off()
            host.realtime = True
            host.power_on()
            assert host.wait_until_booted() == "running", host.failed_units()
            host.wait_for_api()

        host.realtime = True
        self.restore_nodes("node-realtime", [host], reboot)
        wrap = "cd /usr/bin; cp prlimit prlimit.real; cat >prlimit.new; chmod +x prlimit.new; mv prlimit.new prlimit"
        host.run("sh", "-ec", wrap, stdin=PATIENT_PRLIMIT.encode())
        return host

    def cluster_with_nas(self):
        """Three nodes that have the storage `nas`, and the NAS."""
        *nodes, nas = self.hosts.values()
        self.restore_nodes("cluster-3-nas", nodes, lambda: self.add_nfs_storage(self.cluster(3)), others=[nas])
        nas.set_clock()
        return [*nodes, nas]

    def nas(self):
        """An NFS server with an empty export."""
        host = self.hosts["nas"]

        def export():
            self.plain("nas").shell(f"""
                units='corosync libvirtd libvirt-guests lxc lxc-net lxc-monitord lxcfs lab-clock'
                systemctl disable --now $units
                mkdir -p {EXPORT}
                echo '{EXPORT} 192.0.2.0/24(rw,sync,no_root_squash,no_subtree_check)' >/etc/exports
                systemctl enable --now nfs-server
            """)

        self.restore("nas", [host], export)
        host.set_clock()
        return host

    def add_nfs_storage(self, nodes):
        """Start the NAS and add it as the storage `nas`, as docs/tasks/storage.md describes."""
        nas = self.nas()
        entry = f"{nas.address}:{EXPORT} /mnt/pve/nas nfs vers=4.2,_netdev,nofail 0 0"
        script = f"mkdir -p /mnt/pve/nas; echo '{entry}' >>/etc/fstab; systemctl daemon-reload; mount /mnt/pve/nas"
        in_parallel(lambda node: node.shell(script), nodes)
        api = nodes[0].api
        api.post("/storage", storage="nas", type="nfs", server=nas.address, export=EXPORT, content="images,rootdir")
        for node in nodes:
            path = f"/nodes/{node.name}/storage/nas/status"
            wait_for(f"the NAS is active on {node.name}", lambda node=node, path=path: node.api.get(path)["active"])
        return nas

    def restore_nodes(self, state, nodes, prepare, others=()):
        """As `restore`, and then update Quire to this checkout. The result is saved for the next test."""
        base, hosts = f"{state}-{digest(ROOT / 'requirements.lock')}", [*nodes, *others]
        updated = f"{base}{UPDATED}/{package.checkout_digest()}"

        def update():
            self.restore(base, hosts, prepare)
            in_parallel(package.update, nodes)
            wait_until_online(nodes)

        self.restore(updated, hosts, update)
        prune_siblings(self.states / updated)
        wait_until_online(nodes)
        return nodes

    def restore(self, state, hosts, prepare):
        """Run `hosts` as they were after `prepare()`, which is called only if `state` is not cached yet."""

        def build(folder):
            prepare()
            for host in hosts:
                host.disconnect()
            for host in hosts:
                host.pause()
            for host in hosts:
                host.save(folder)
                absorb_updated_layer(folder / f"{host.name}.qcow2")

        saved = cached(self.states / state, build)
        for host in hosts:
            host.load(saved)
        for host in hosts:
            host.resume()

    def collect_logs(self):
        """Save each running host's journal beside its console log."""
        for host in self.hosts.values():
            if host.is_on():
                try:
                    journal = host.run("journalctl", "--no-pager", "--output=short-monotonic", timeout_s=300)
                except (LabError, TimeoutExpired) as error:
                    journal = f"The journal could not be read: {error}"
                (host.folder / "journal.log").write_text(journal)
                yield host.name, journal

    def close(self):
        for host in self.hosts.values():
            host.power_off()
            (host.folder / "disk.qcow2").unlink(missing_ok=True)
