"""From Add node to the console's banner, on real daemons. The tests build on each other."""

import subprocess
import time
import tomllib

import pytest
from msgspec.structs import replace
from playwright.sync_api import expect

from cluster.first_boot import section
from demo import pages
from demo.partitions import accepts_write
from demo.visitor import PVECM, Refused, eventually
from tests.browser.life import SOON_MS, from_menu, look, opened
from tests.first_boot.demo_nodes import PASSWORD, address_of, boot, lose, new_file, settings_in, token_of
from tests.first_boot.samples import MEMBER
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(600)]
WITH_POOLS = {"QUIRE_SIMULATED_HARDWARE": "1"}


@pytest.fixture(scope="module")
def cluster():
    with demo_of("loopback", 3, hypervisor="simulated") as cluster:
        for node in cluster.nodes.values():
            node.kill()
            node.start_again(WITH_POOLS)
            node.put(f"/nodes/{node.name}/dns", search="example.com", dns1="192.0.2.53")
        table = {"create": "office", "time-servers": ["ntp.example.com"], "root-email": "ops@example.com"}
        assert "completed. This node is in the cluster office." in boot(cluster, "alpha", section.parse(table))
        yield cluster


def submit(dialog):
    dialog.get_by_label("Root password").fill(PASSWORD)
    dialog.get_by_role("button", name="Create answer file").click()


def downloaded_text(page):
    with page.expect_download(timeout=SOON_MS) as started:
        page.get_by_role("link", name="Download").click(timeout=SOON_MS)
    assert started.value.suggested_filename == "answer.toml"
    assert PASSWORD not in (text := started.value.path().read_text())
    return text


def download(page):
    return settings_in(downloaded_text(page))


def test_add_node_shows_the_node_arriving(cluster, visitor):
    alpha, beta, _ = cluster.nodes.values()
    page = opened(cluster, visitor, "alpha")
    look(page, "add-button")
    dialog = pages.open_dialog(page, "Add node")
    for field, text in {"name": "beta", "cidr": address_of(alpha), "disks": "sda"}.items():
        dialog.locator(f"[name={field}]").fill(text)
    submit(dialog)
    expect(dialog).to_contain_text("is already an address of alpha", timeout=SOON_MS)
    look(page, "add-node")
    dialog.get_by_label("IP address").fill(address_of(beta))
    submit(dialog)
    settings = download(page)
    look(page, "add-file")
    bridge = section.parse({"interface": [{"name": "vmbr7", "type": "bridge", "ports": ["eno2"]}]})
    banner = boot(cluster, "beta", replace(settings, interfaces=bridge.interfaces, zfs_hostid="007f0101"))
    assert "completed. This node is in the cluster office." in banner and beta.url in banner
    expect(page.locator("#node-arrival")).to_have_text("beta has joined the cluster.", timeout=SOON_MS)
    assert beta.get("/cluster/config/join")["nodelist"][1]["pve_fp"] in banner
    assert beta.get("/storage/local-lvm")["nodes"] == "alpha,beta"
    assert beta.get("/access/users/root@pam")["email"] == "ops@example.com"
    assert "NTP=ntp.example.com" in next(cluster.state.glob("beta/simulated-root/etc/systemd/*/quire.conf")).read_text()


def test_one_of_two_nodes_is_reinstalled_with_its_network(cluster, visitor):
    beta = cluster["beta"]
    before = beta.get("/nodes/beta/network")
    with pytest.raises(Refused, match="beta is online"):
        new_file(cluster, "beta", reinstall=1)
    lose(cluster, "beta")
    page = opened(cluster, visitor, "alpha")
    submit(dialog := from_menu(page, "Reinstall", "beta"))
    expect(dialog).to_contain_text("no quorum unless you declare beta lost", timeout=SOON_MS)
    look(page, "reinstall")
    dialog.get_by_label("permanently lost").check()
    submit(dialog)
    settings = download(page)
    page.close()
    beta.start_again(WITH_POOLS)
    assert "completed. This node is in" in boot(cluster, "beta", replace(settings, mounts=MEMBER.disks.mounts))
    assert beta.get("/nodes/beta/network") == before and "vmbr7" in str(before)
    etc = cluster.state / "beta/simulated-root/etc"
    assert (etc / "hostid").read_bytes() == bytes.fromhex("01017f00")
    assert MEMBER.disks.mounts[0].uuid in (etc / "systemd/system/mnt-pve-data.mount").read_text()


def test_a_failure_is_shown_until_the_node_is_joined_manually(cluster, visitor):
    gamma = cluster["gamma"]
    assert "completed. This node is standalone." in boot(cluster, "gamma", section.ClusterSection())
    assert gamma.get("/storage/local-lvm")["thinpool"] == "data"
    first, second = (new_file(cluster, "gamma", cidr=address_of(gamma), disks="sda") for _ in range(2))
    shown = {"token": token_of(second), "time": int(time.time()), "link0": address_of(gamma)}
    with pytest.raises(Refused, match="only valid for the node gamma"):
        cluster.first.post("/cluster/config/tokens/nodes/delta", **shown)
    with pytest.raises(Refused, match="needs the password"):
        cluster.first.post("/cluster/config/tokens/nodes/gamma/retire", address=address_of(gamma), **shown)
    assert "failed. The join token gamma was revoked." in boot(cluster, "gamma", first)
    page = opened(cluster, visitor, "gamma")
    expect(page.locator("#content")).to_contain_text("The join token gamma was revoked.", timeout=SOON_MS)
    look(page, "first-boot-failed")
    page.close()
    cluster.join("gamma", may_warn=True)
    assert gamma.get("/storage/local-lvm")["nodes"] == "alpha,beta,gamma"
    assert "completed. This node is in" in boot(cluster, "gamma")


@pytest.mark.exhaustive
def test_a_reinstallation_file_replaces_its_node_only_once(cluster):
    alpha, beta, _ = cluster.nodes.values()
    lose(cluster, "beta")
    eventually("quorum", lambda: accepts_write(alpha), 90)
    command = [PVECM, "--socket", alpha.socket, "answer-file", "beta", "--reinstall", "--domain", "example.com"]
    command += ["--dns", "192.0.2.53"]
    settings = settings_in(subprocess.check_output(command, input=PASSWORD, text=True, timeout=60))
    assert "Create the join token beta" in alpha.pvecm(*command[3:], "--dry-run").stdout  # it revokes nothing
    beta.start_again(WITH_POOLS)
    assert "failed. The cluster already has a node named beta." in boot(
        cluster, "beta", replace(settings, replace=False)
    )
    assert "completed. This node is in" in boot(cluster, "beta", settings)
    lose(cluster, "beta")
    eventually("quorum", lambda: accepts_write(alpha), 90)
    shown = {"token": token_of(settings), "time": int(time.time()), "link0": address_of(beta)}
    for path, params in {"beta": {"force": 1}, "beta/retire": {"address": address_of(beta)}}.items():
        # The second reason applies until the member has noticed that the join is complete.
        with pytest.raises(Refused, match="is used up|cannot replace this installation"):
            alpha.post(f"/cluster/config/tokens/nodes/{path}", **shown, **params)


@pytest.mark.exhaustive
def test_add_node_copies_the_bond_and_on_request_the_keys_and_the_keyboard(cluster, visitor):
    alpha, key = cluster.first, "ssh-ed25519 AAAAC3Nz ops"
    address = address_of(alpha).rpartition(".")[0] + ".99"
    alpha.post("/nodes/alpha/network", iface="bond0", type="bond", slaves="ens1f0 ens1f1", bond_mode="802.3ad")
    alpha.put("/nodes/alpha/network/vmbr0", type="bridge", bridge_ports="bond0")
    assert alpha.task_end(alpha.put("/nodes/alpha/network")) == "OK"
    command = [PVECM, "--socket", alpha.socket, "answer-file", "delta", "--cidr", address, "--disks", "sda"]

    def printed(*options):
        return tomllib.loads(subprocess.check_output([*command, *options], input=PASSWORD, text=True, timeout=60))

    page = opened(cluster, visitor, "alpha")
    dialog = pages.open_dialog(page, "Add node")
    expect(dialog.get_by_label("Management NIC")).to_have_attribute("placeholder", "ens1f0, ens1f1")
    for field, text in {"name": "delta", "cidr": address, "nic": "ens1, ens2", "disks": "sda"}.items():
        dialog.locator(f"[name={field}]").fill(text)
    for label in ("SSH keys", "keyboard layout"):
        dialog.get_by_label(label).check()
    submit(dialog)
    expect(dialog).to_contain_text("contains no SSH key", timeout=SOON_MS)
    look(page, "add-node-bond")
    for path, text in {"root/.ssh/authorized_keys": key, "etc/default/keyboard": "XKBLAYOUT=de"}.items():
        (file := cluster.state / "alpha/simulated-root" / path).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    submit(dialog)
    options = ("--nic", "ens1,ens2", "--copy-ssh-keys", "--copy-keyboard")
    for answers in tomllib.loads(downloaded_text(page)), printed(*options):
        assert (answers["global"]["root-ssh-keys"], answers["global"]["keyboard"]) == ([key], "de")
        (bond,) = (each for each in answers["cluster"]["interface"] if each["type"] == "bond")
        assert (bond["ports"], bond["bond-mode"]) == (["ens1", "ens2"], "802.3ad")
    assert "bond0" not in str(printed("--plain-network"))
