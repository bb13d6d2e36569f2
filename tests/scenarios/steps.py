"""Steps that several scenarios share."""

import errno
from pathlib import Path

from cluster.control import store_requests
from cluster.errors import QuireError, StoreRefusal
from demo.visitor import Visited, eventually
from tests.scenarios.evidence import ask

SOON_S = 90


def enable_firewall(node):
    """Everything on the links' networks is blacklisted, and both policies drop."""
    node.post("/cluster/firewall/ipset", name="blacklist")
    node.post("/cluster/firewall/ipset/blacklist", cidr="10.77.0.0/16")
    node.put("/cluster/firewall/options", enable=1, policy_out="DROP")
    await_firewall(node)


def await_firewall(node):
    def is_loaded():
        return "node_in" in node.command("nft", "list table inet quire_firewall").stdout

    eventually(f"{node.name} filters", is_loaded, SOON_S)


BOOT_S = 1200.0  # Secure Boot has taken eight minutes on a busy machine


def start_until(machine, text):
    """Start a VM, and wait until its serial port has printed `text`."""
    started = machine.node.task_end(machine.node.post(f"{machine.path}/status/start"))
    assert started.startswith(("OK", "WARNINGS"))
    printed = b""
    with machine.serial() as serial:
        serial.settimeout(BOOT_S)
        while text not in printed:
            piece = serial.recv(4096)
            assert piece, printed
            printed += piece


def root_of(node):
    return Path(node.socket).parent / "simulated-root"


BLOCK = 4096


def refusal(node: Visited, path: str, data: bytes) -> str:
    """What a write through the control socket is answered with."""
    try:
        ask(node, store_requests.StoreWrite(path, data))
    except StoreRefusal as refused:
        return errno.errorcode[refused.errno]
    except QuireError as error:
        return error.code
    return "done"
