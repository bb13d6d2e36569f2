"""Drives a network manager's adapter from this checkout, in a container with the real manager or on a node."""

import contextlib
import json
import tempfile

import msgspec

from cluster.network.host.model import Change, Interface
from demo.visitor import ROOT, eventually
from lab.debian_hosts import dhcp, image, switch
from lab.debian_hosts.cache import HOSTS, cached, digest
from lab.debian_hosts.container import Container
from tests.hosts import package
from tests.places import on_the_machines_network

WAIT_S = 120


def libraries():
    """The package's Python libraries, for both releases."""

    def extract(folder):
        (built,) = package.current().glob("quire_*.deb")
        with tempfile.TemporaryDirectory() as tree:
            package.run("dpkg-deb", "--extract", built, tree)
            package.run("cp", "-r", f"{tree}/usr/lib/quire/lib/.", folder)

    return cached(HOSTS / f"libraries-{digest(ROOT / 'requirements.lock')}", extract)


@contextlib.contextmanager
def container(release, folder, nics=2):
    """A booted container in which no network manager runs yet, and the DHCP server of its network."""
    built = image.debian(release, package.dependencies(), on_the_machines_network())
    tree = built.tree
    python = (tree / "usr/bin/python3").readlink().name
    binds = {"/opt/quire": ROOT, "/opt/libraries": libraries() / python / "site-packages"}
    binds["/opt/ifupdown2"] = image.ifupdown2(built, on_the_machines_network())
    host = Container(tree, folder / "host", binds, nics)
    with contextlib.ExitStack() as stack:
        switch.create()
        stack.callback(switch.delete)
        server = stack.enter_context(dhcp.serving(folder / "dhcp"))
        stack.callback(host.power_off)
        host.power_on()
        host.wait_until_booted()
        try:
            yield host, server
        finally:
            (folder / "journal.log").write_text(host.run("journalctl", "--no-pager", "--output=short-precise"))


def links(host):
    return {link["ifname"]: link for link in json.loads(host.run("ip", "-json", "-details", "address"))}


def addresses(host, family="inet"):
    """Interface → its global addresses, for those that have any."""
    found = {
        name: sorted(
            each["local"] for each in link["addr_info"] if (each["family"], each["scope"]) == (family, "global")
        )
        for name, link in links(host).items()
    }
    return {name: held for name, held in found.items() if held}


def expect(what, condition):
    return eventually(what, condition, WAIT_S, 0.2)


class Adapter:
    """`manager` is `MODULE:CLASS`. Each step is a new process, as after a crash of the daemon."""

    def __init__(self, host, manager):
        self.host, self.manager, self.change = host, manager, None

    def step(self, name):
        environment = ("env", "PYTHONPATH=/opt/quire:/opt/libraries", "PYTHONPYCACHEPREFIX=/var/cache/lab")
        command = ("python3", "-m", "tests.hosts.manager_steps", self.manager, name)
        return self.host.run(*environment, *command, stdin=msgspec.json.encode(self.change))

    def read(self):
        return msgspec.json.decode(self.step("read"), type=dict[str, Interface])

    def activate(self, *changed, without=()):
        """Activate the current layout with these interfaces replaced, added or left out."""
        before = self.read()
        after = {name: each for name, each in before.items() if name not in without}
        self.change = Change(before, after | {each.name: each for each in changed})
        self.step("activate")

    def apply(self, *changed, without=()):
        self.activate(*changed, without=without)
        self.step("persist")
