"""A collector of host facts that reads a temporary directory."""

from types import SimpleNamespace

from cluster.hypervisor.simulated import SimulatedHypervisor
from cluster.node.checks.host_facts import HostCollector, HostFiles
from cluster.node.options import Options
from cluster.storage.definition import storages

NAS = "dir: {0}\n\tpath /mnt/nas/{0}\n\tcontent images\n\tshared 1\n\tnodes {1}\n\n"
STORAGES = storages((NAS.format("here", "alpha") + NAS.format("elsewhere", "beta")).encode())


def write(root, path, text=""):
    file = root / path
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    return file


def collector(root, hypervisor=None, problem="", defined=STORAGES, watchdog="/run/pipe", doubt=""):
    """The node's name resolves through the root's /etc/hosts."""
    files = HostFiles(root)

    async def resolve(name):
        return files.hosts_entries(name)

    options = Options("alpha", root, "10.0.0.1", engine="loopback", hypervisor="libvirt", watchdog=watchdog)
    return HostCollector(
        options,
        hypervisor or SimulatedHypervisor(lambda: 0.0),
        resolve,
        SimpleNamespace(problem=problem, doubt=doubt),
        lambda: defined,
        files,
    )
