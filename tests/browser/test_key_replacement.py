"""Rotating all keys, on real corosync."""

import copy
import socket
import ssl
import time

import pytest
from playwright.sync_api import expect

from cluster.control.node_requests import PeerHistory
from cluster.control.proof import NOT_PROVEN, proof
from cluster.control.store_requests import StoreWrite
from cluster.errors import Unauthenticated
from cluster.secret import Secret
from demo.visitor import Refused, eventually
from lab import corosync
from tests.browser.life import SOON_S, from_menu, look, opened, signed_in_again, whole
from tests.scenarios.evidence import ask, tree_of
from tests.scenarios.load import OK, Load
from tests.scenarios.office import NAMES, office_of

pytestmark = [
    pytest.mark.browser,
    pytest.mark.corosync,
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.exhaustive,
]


def handshake(address, authority):
    context = ssl.create_default_context(cadata=authority.decode())
    with socket.create_connection((address, 8006), 30) as line, context.wrap_socket(line, server_hostname=address):
        return True


def history_refusal(node, key):
    with pytest.raises(Unauthenticated) as refused:
        ask(node, PeerHistory(node_id=3, proof=Secret(proof(key, 3, time.time(), b"")), body=b""))
    return refused.value.message


def test_after_a_rotation_the_old_keys_are_refused(visitor):
    with office_of(disk_mib=64) as office:
        lab, alpha = office.lab, office["alpha"]
        ask(alpha, StoreWrite("priv/storage/nas.pw", b"secret"))
        before, old_key = tree_of(alpha), lab.path("gamma", corosync.KEY).read_bytes()
        page = opened(office.visit, visitor, "beta")
        dialog = from_menu(page, "Rotate keys")
        expect(dialog).to_contain_text("Storage passwords and keys: priv/storage/nas.pw")
        look(page, "rotate-keys")
        with Load(office.nodes) as load:
            dialog.get_by_role("button", name="Rotate", exact=True).click()
            signed_in_again(page, office.visit.password)
            look(page, "rotate-task")
            beta = copy.copy(office["beta"]).sign_in()  # the original keeps its old ticket
            (task,) = beta.get("/nodes/beta/tasks", typefilter="clusterkeys", source="all")
            assert beta.task_end(task["upid"]) == "OK"
        page.close()
        assert load.changes(OK) and office.judged(load)

        after = tree_of(alpha)
        assert not {old_key, *(data for path, data in before.items() if path.endswith(".key"))} & {*after.values()}
        for node in office.nodes:
            address = lab.management_address(node.name)
            eventually("the new CA", lambda address=address: handshake(address, after["pve-root-ca.pem"]), SOON_S)
            with pytest.raises(ssl.SSLCertVerificationError):
                handshake(address, before["pve-root-ca.pem"])
            with pytest.raises(Refused, match="401"):
                node.get("/cluster/status")
            assert history_refusal(node, old_key) == NOT_PROVEN
        whole(office, NAMES)
        assert alpha.get("/nodes/gamma/status")["uptime"]

        office.stop("gamma")
        corosync.kill(lab, "gamma")
        whole(office, NAMES[:2])
        assert "an offline node would be locked out" in alpha.pvecm("rotate-keys").stderr
        lab.path("gamma", corosync.KEY).write_bytes(old_key)
        corosync.start(lab, ["gamma"])
        statistics = ("corosync-cmapctl", "-m", "stats", "-g", "stats.knet.node1.link0.tx_ping_packets")
        eventually(
            "gamma pings", lambda: int(f"0 {office['gamma'].command(*statistics).stdout}".split()[-1]) > 10, SOON_S
        )
        assert corosync.quorum(lab, "gamma") == (False, 1)
