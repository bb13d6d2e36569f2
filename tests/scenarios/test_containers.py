"""Real containers by LXC on three hosts with real corosync, through the API, pct and Ansible."""

from __future__ import annotations

import contextlib
import itertools
import json
import socket
import threading
from collections.abc import Iterator
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import psutil
import pytest

from cluster.control.blocking import BlockingClient
from demo.containers import PCT, TEMPLATE, Container, add_bridges
from demo.machines import LOCAL, lab_of
from demo.visitor import Refused, Visit, eventually
from lab import containers
from lab.inside import run_inside
from tests.scenarios.ansible import Ansible
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.image_server import LISTED, STREAMED, image_server

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

IDS, SOON_S = itertools.count(100, 10), 120.0
CARD = "bridge=vmbr9,name=eth0,ip=10.99.0.5/24,gw=10.99.0.1"
REGISTRY = "127.0.0.1:5000"
KEY = f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} alice"


@pytest.fixture(scope="module")
def hosts() -> Iterator[Visit]:
    with hosts_with_libvirt(3) as here:
        add_bridges(here)
        yield here


@pytest.fixture
def web(hosts: Visit) -> Iterator[Container]:
    yield Container(hosts.first, next(IDS))
    for name in hosts.nodes:
        containers.stop_all(lab_of(hosts), name)


def runs_on(hosts: Visit, vmid: int) -> list[str]:
    return [name for name in hosts.nodes if str(vmid) in lab_of(hosts).output(name, ["lxc-ls", "--active"]).split()]


def images(hosts: Visit, vmid: int) -> dict[str, Path]:
    return {name: path for name in hosts.nodes for path in lab_of(hosts).path(name, LOCAL).glob(f"images/{vmid}/*")}


def has_multi_mount_protection(container: Container) -> bool:
    """Whether the kernel runs the heartbeat's thread for its root disk."""
    device = container.sh("grep ' / ext4 ' /proc/mounts").split()[0].removeprefix("/dev/")
    return any(each.info["name"] == f"kmmpd-{device}" for each in psutil.process_iter(["name"]))


def console(hosts: Visit, vmid: int) -> socket.socket:
    request = {"method": "console.open", "vmid": vmid, "text": True}
    return BlockingClient(hosts["beta"].socket).line(request, timeout_s=30)


def answers_at_console(hosts: Visit, vmid: int, then: bytes = b"") -> bool:
    """Through another node. What is typed before a shell listens is lost, and typed again."""
    heard = bytearray()
    with console(hosts, vmid) as line:
        line.settimeout(1)

        def answers() -> bool:
            line.sendall(b"\necho is-$((6*7))\n")
            heard.extend(line.recv(65536))
            return b"is-42" in heard

        has_answered = eventually("the shell answers", answers, SOON_S)
        line.sendall(then)
        return has_answered


@contextlib.contextmanager
def registry(hosts: Visit, layout: Path) -> Iterator[None]:
    """On gamma's own loopback, with the one image of this layout."""
    (manifest,) = json.loads((layout / "index.json").read_text())["manifests"]
    bodies = {f"sha256:{each.name}": each.read_bytes() for each in layout.glob("blobs/sha256/*")}
    bodies |= {"": b"{}", "latest": bodies[manifest["digest"]]}

    class Answers(BaseHTTPRequestHandler):
        timeout = 5

        def handle(self) -> None:
            if self.request.recv(1, socket.MSG_PEEK) == b"G":  # TLS is tried first
                super().handle()

        def do_GET(self) -> None:
            name = self.path.rpartition("/")[2]
            self.send_response(200 if name in bodies else 404)
            self.send_header("Content-Type", manifest["mediaType"])
            self.end_headers()
            self.wfile.write(bodies.get(name, b""))

    settings = lab_of(hosts).path("gamma", "/etc/containers/registries.conf")
    settings.write_text(f'[[registry]]\nlocation = "{REGISTRY}"\ninsecure = true\n')
    with run_inside(lab_of(hosts), "gamma", lambda: HTTPServer(("127.0.0.1", 5000), Answers)) as server:
        (serving := threading.Thread(target=server.serve_forever)).start()
        try:
            yield
        finally:
            server.shutdown()
            serving.join()


def addresses(web: Container) -> list[str]:
    return [
        each["inet"] for each in web.node.get(f"{web.path}/interfaces") if each["name"] == "eth0" and "inet" in each
    ]


def test_one_made_as_terraform_asks_is_unprivileged_named_connected_and_limited(hosts: Visit, web: Container) -> None:
    web.make(
        hostname="web", rootfs="size=67108864,volume=local:0.0625", net0=CARD,
        mp0="mp=srv/my data,volume=local:0.01,acl=0,mountoptions=discard;lazytime;noatime",
        password="correct horse", nameserver="10.99.0.1", cores=1, **{"ssh-public-keys": KEY},
    )  # fmt: skip
    told = web.sh("hostname; cat /proc/self/uid_map /etc/resolv.conf /etc/shadow ~/.ssh/*; touch '/srv/my data/a'; df")
    assert told.split()[:4] == ["web", "0", "100000", "65536"]
    assert all(each in told for each in ("nameserver 10.99.0.1", "root:$6$", KEY, "/srv/my data"))
    assert eventually("it has its address", lambda: addresses(web), SOON_S) == ["10.99.0.5/24"]
    assert "1 packets received" in web.sh("ping -c 1 10.99.0.1") and answers_at_console(hosts, web.vmid)
    assert (web.config()["memory"], web.config()["ostype"]) == (64, "alpine")
    for figure in ("mem", "disk", "netout"):
        eventually(figure, lambda figure=figure: hosts["beta"].get(f"{web.path}/status/current")[figure], SOON_S)

    greedy = "dd if=/dev/zero of=/dev/null bs=100M count=1; echo $?"
    assert web.sh(greedy) == "137"
    web.pct("set", "--memory", "256")
    assert web.sh(greedy) == "0"
    with pytest.raises(Refused, match="already running"):
        web.do("status/start")
    with pytest.raises(Refused, match="does not exist"):
        web.node.post(f"/nodes/alpha/qemu/{web.vmid}/status/stop")
    web.pct("shutdown")
    assert web.node.get(f"{web.path}/interfaces") is None and not runs_on(hosts, web.vmid)


@pytest.mark.exhaustive
def test_pct_passes_the_environment_and_sets_the_owner_of_a_pulled_file(web: Container, tmp_path: Path) -> None:
    web.make()
    pct = ("env", "X=1", PCT, "--socket", web.node.socket, "exec", str(web.vmid))
    for options, expected in (((), "1\n"), (("--keep-env", "0"), "\n")):
        assert web.node.command(*pct, *options, "--", "sh", "-c", "echo $X").stdout == expected
    web.pct("pull", "/etc/hostname", str(tmp_path / "name"), "--user", "daemon", "--group", "7", "--perms", "0640")
    status = (tmp_path / "name").stat()
    assert (status.st_uid, status.st_gid, status.st_mode & 0o777) == (1, 7, 0o640)
    eventually("its CPUs are listed", lambda: f"{web.vmid}: " in web.node.tool("pct", "cpusets"), SOON_S)


@pytest.mark.exhaustive
def test_closing_the_console_during_a_paste_does_not_stop_the_container(hosts: Visit, web: Container) -> None:
    web.make()
    for _ in range(5):
        assert answers_at_console(hosts, web.vmid, then=b"#\n" * 2000)
        eventually("the console is released", lambda: not web.node.command("pgrep", "lxc-console").stdout, SOON_S)
    assert answers_at_console(hosts, web.vmid) and runs_on(hosts, web.vmid) == ["alpha"]


@pytest.mark.exhaustive
def test_a_large_paste_arrives_at_the_console(hosts: Visit, web: Container) -> None:
    assert answers_at_console(hosts, web.make().vmid)
    with console(hosts, web.vmid) as line:
        line.settimeout(SOON_S)
        line.sendall(b"#\n" * 50_000 + b"echo end-$((1+1))\n")
        with line.makefile("rb") as output:
            assert any(b"end-2" in each for each in output)


@pytest.mark.exhaustive
def test_its_bridge_and_mtu_change_while_it_runs_and_survive_its_own_reboot(hosts: Visit, web: Container) -> None:
    for words in ("link add vmbr8 up type bridge", "link set vmbr8 mtu 9000", "address add 10.98.0.1/24 dev vmbr8"):
        lab_of(hosts).output("alpha", ["ip", *words.split()])
    nic = "name=eth0,ip=10.98.0.5/24"

    def reaches_vmbr8() -> bool:
        return "1 packets received" in web.sh("ping -c 1 -W 1 10.98.0.1; true")

    def change(options: str) -> tuple[list[str], str]:
        web.node.put(f"{web.path}/config", net0=f"{nic},{options}")
        pending = [row["key"] for row in web.node.get(f"{web.path}/pending") if "pending" in row]
        return pending, web.sh("cat /sys/class/net/eth0/mtu")

    web.make(net0=f"{nic},bridge=vmbr9")
    assert not reaches_vmbr8()
    assert change("bridge=vmbr8") == ([], "9000")
    eventually("it reaches the new bridge", reaches_vmbr8, SOON_S)
    assert change("bridge=vmbr8,mtu=1400") == ([], "1400")
    assert change("bridge=vmbr9,mtu=9000") == change("bridge=missing0") == (["net0"], "1400")
    assert reaches_vmbr8()

    def init_pid() -> str:
        return lab_of(hosts).output("alpha", ["lxc-info", "-n", str(web.vmid), "-pH"]).strip()

    before = init_pid()
    web.sh("reboot")
    eventually("it has rebooted", lambda: init_pid() not in ("", before) and addresses(web), SOON_S)
    assert reaches_vmbr8() and web.sh("cat /sys/class/net/eth0/mtu") == "1400"
    assert change("bridge=vmbr8,link_down=1")[0] == [] and not reaches_vmbr8()


def test_it_is_kept_broken_taken_back_cloned_grown_and_moved_to_another_storage(web: Container, tmp_path: Path) -> None:
    (tmp_path / "note").write_bytes(bytes(range(256)))
    web.make().pct("push", str(tmp_path / "note"), "/note")
    web.pct("snapshot", "good")
    web.sh("echo broken >/note")
    web.pct("clone", str(web.vmid + 1), "--hostname", "copy")
    web.pct("rollback", "good", "--start")
    pid = web.node.get(f"{web.path}/status/current")["pid"]
    assert "init" in web.node.command("cat", f"/proc/{pid}/comm").stdout
    with pytest.raises(Refused, match="destination: No space left"):
        web.node.tool("pct", "pull", web.vmid, "/note", "/dev/full")
    web.pct("pull", "/note", str(tmp_path / "back"))
    assert (tmp_path / "back").read_bytes() == bytes(range(256))
    copy = Container(web.node, web.vmid + 1)
    copy.pct("resize", "rootfs", "+64M")
    copy.pct("start")
    assert copy.sh("hostname; cat /note /etc/machine-id; fallocate -l 90M /large") == "copy\nbroken"
    copy.pct("resize", "rootfs", "256M")
    copy.pct("reboot")  # a mounted one grows only with CAP_SYS_RESOURCE
    copy.sh("fallocate -l 200M /large; rm /large")
    assert not has_multi_mount_protection(copy)
    copy.pct("stop")
    copy.pct("move-volume", "rootfs", "shared", "--delete")
    copy.pct("start")
    assert copy.sh("cat /note") == "broken" and has_multi_mount_protection(copy)
    copy.pct("destroy", "--force", "--for-good")


@pytest.mark.exhaustive
def test_pct_measures_trims_checks_and_mounts_its_volumes(web: Container) -> None:
    node, root = web.make(mp0="local:0.0625,mp=/srv").node, f"/var/lib/lxc/{web.vmid}/rootfs"

    def pct(command, *words):
        return node.tool("pct", command, web.vmid, *words)

    pct("exec", "--", "sh", "-c", "echo inside >/srv/note")
    assert [line.split()[::6] for line in pct("df").splitlines()] == [["MP", "Path"], ["rootfs", "/"], ["mp0", "/srv"]]
    assert pct("fstrim").count("trimmed") == 2
    for command in ("mount", "fsck"):
        with pytest.raises(Refused, match="is running"):
            pct(command)
    pct("stop")
    assert "files" in pct("fsck", "--device", "mp0", "--force")
    assert pct("mount") == f"mounted CT {web.vmid} in '{root}'\n"
    assert node.command("cat", f"{root}/srv/note").stdout == "inside\n"
    with pytest.raises(Refused, match="mounted"):
        pct("start")
    assert node.command("sh", "-ec", 'cd "$0"; umount srv; rmdir srv; ln -s /mnt srv', root).returncode == 0
    pct("unmount")
    with pytest.raises(Refused, match="symbolic link"):
        pct("mount")
    assert node.command("ls", root).stdout == "" and "lock" not in pct("config")


def test_links_in_it_lead_to_no_file_of_the_host(web: Container, tmp_path: Path) -> None:
    web.make(net0=CARD).sh(f"rm -r /etc/network; mkdir -p {tmp_path}; ln -s {tmp_path} /etc/network")
    web.do("status/stop")
    web.do("status/start")
    assert not any(tmp_path.iterdir()) and "10.99.0.5" in web.sh(f"cat {tmp_path}/interfaces")


def test_it_has_folders_and_devices_of_the_node_as_they_were_given(hosts: Visit, web: Container) -> None:
    (folder := hosts.state / "folder").mkdir()
    web.make(mp0=f"{folder},mp=/own,idmap=passthrough", mp1=f"{folder},mp=/read,ro=1", dev0="/dev/fuse,mode=0600")
    assert web.sh("touch /own/a; mount -o remount,bind,rw /read || stat -c %u:%a /dev/fuse") == "0:600"
    assert (folder / "a").stat().st_uid == 0


@pytest.mark.parametrize("settings", [{}, {"unprivileged": 0, "console": 0}])
def test_the_terminal_named_to_the_init_system_is_tty1(web: Container, settings: dict[str, int]) -> None:
    terminal = "/dev/$(tr '\\0' '\\n' </proc/1/environ | sed -n s/container_ttys=//p)"
    named, first = web.make(tty=1, **settings).sh(f"stat -L -c %d:%i {terminal} /dev/tty1").split()
    assert named == first


def test_with_the_docker_profile_it_mounts_what_a_container_inside_needs(web: Container) -> None:
    inner = "mount -t proc proc /m/proc && mount -t sysfs sys /m/sys && cd /m && pivot_root . tmp && echo $$"
    script = "mkdir /l /u /w /m /l/proc /l/sys /l/tmp; mount -t overlay -o lowerdir=/l,upperdir=/u,workdir=/w none /m"
    assert web.make(features="nesting=1,keyctl=1").sh(f"{script} && unshare -mpnf sh -c '{inner}'") == "1"


def test_an_oci_image_runs_its_own_command_as_its_own_user(hosts: Visit, web: Container, tmp_path: Path) -> None:
    script = 'trap exit TERM; echo "$GREETING $MORE $PWD $(id -u)" >/dev/shm/said; while :; do sleep 1 & wait; done'
    containers.build_oci_layout(
        tmp_path / "image", "--config.entrypoint=sh", "--config.cmd=-c", f"--config.cmd={script}",
        "--config.env=GREETING=good day", "--config.workingdir=/etc", "--config.user=1000:1000",
    )  # fmt: skip
    gamma = hosts["gamma"]
    with registry(hosts, tmp_path / "image"):
        pulls = [
            gamma.task_end(
                gamma.post(
                    "/nodes/gamma/storage/local/oci-registry-pull", reference=f"docker pull {REGISTRY}/app:{tag}"
                )
            )
            for tag in ("latest", "none")
        ]
    assert pulls[0] == "OK" and "reading manifest none" in pulls[1]
    web.make(ostemplate="local:vztmpl/app_latest.tar", env="MORE=alice", net0=CARD)
    assert eventually("it runs", lambda: web.sh("cat /dev/shm/said; true"), SOON_S) == "good day alice /etc 1000"
    assert addresses(web) == ["10.99.0.5/24"] and answers_at_console(hosts, web.vmid)
    web.do("status/shutdown")


def test_a_user_gets_no_more_of_the_node_than_an_unprivileged_container(web: Container) -> None:
    web.node.post("/access/users", userid="alice@pve", password=web.node.password)
    for path, role in ((f"/vms/{web.vmid}", "PVEVMAdmin"), ("/storage/local", "PVEDatastoreUser")):
        web.node.put("/access/acl", path=path, users="alice@pve", roles=role)
    own = Container(replace(web.node, user="alice@pve", headers={}).sign_in(), web.vmid)
    too_much = {
        "unprivileged": 0, "mp0": "mp=/a,volume=/etc", "mp1": "local:999/vm-999-disk-0.raw,mp=/a", "dev0": "/dev/fuse",
        "features": "fuse=1", "rootfs": "shared:1",
    }  # fmt: skip
    for key, value in too_much.items():
        with pytest.raises(Refused, match="403"):
            own.make(**{key: value})
    own.make(features="nesting=1")
    for key, value in too_much.items():
        with pytest.raises(Refused, match="403|cannot be changed"):
            own.node.put(f"{own.path}/config", **{key: value})


def test_what_is_no_template_leaves_nothing(hosts: Visit, web: Container) -> None:
    lab_of(hosts).path("alpha", f"{LOCAL}/template/cache/page.tar.gz").write_text("<html>" * 1000)
    with pytest.raises(AssertionError, match="does not look like a tar archive"):
        web.make(ostemplate="local:vztmpl/page.tar.gz")
    assert not images(hosts, web.vmid) and web.node.get("/cluster/nextid", vmid=web.vmid)


@pytest.mark.exhaustive
def test_one_made_with_lxc_is_adopted_while_it_runs_and_given_back(hosts: Visit, web: Container) -> None:
    folder = lab_of(hosts).path("alpha", "/var/lib/lxc/old")
    containers.build_root(folder / "rootfs")
    text = "lxc.include = /usr/share/lxc/config/common.conf\nlxc.rootfs.path = dir:/var/lib/lxc/old/rootfs\n"
    (folder / "config").write_text(text + "lxc.net.0.type = empty\n")
    web.node.command("lxc-start", "-n", "old").check_returncode()
    (found,) = web.node.get("/nodes/alpha/foreign-guests")
    assert (found["name"], found["type"], found["status"]) == ("old", "lxc", "running")
    web.node.post("/nodes/alpha/foreign-guests", uuid=found["uuid"], vmid=web.vmid)
    eventually("beta knows", lambda: hosts["beta"].get(f"{web.path}/status/current")["status"] == "running", SOON_S)
    assert answers_at_console(hosts, web.vmid)
    web.do("status/reboot")
    with pytest.raises(Refused, match="adopted container"):
        web.node.delete(f"{web.path}?force=1")
    web.do("give-back")
    assert web.node.get("/nodes/alpha/foreign-guests") == [found] and (folder / "config").read_text().startswith(text)


@pytest.mark.exhaustive
def test_pveam_and_ansible_download_verified_templates(hosts, tmp_path):
    def sh(line):
        return hosts.first.tool(*line.split())

    before = sh("pveam list local")
    with image_server(tmp_path, b"template", lab_of(hosts).outside_address) as url:
        hosts.first.put("/cluster/options", **{"template-server": url})
        sh("pveam update")
        assert sh("pveam available --section system").split() == ["system", STREAMED]
        sh(f"pveam download local {STREAMED}")
        assert (
            lab_of(hosts).path("alpha", sh(f"pvesm path local:vztmpl/{STREAMED}").strip()).read_bytes() == b"template"
        )
        sh(f"pveam remove local:vztmpl/{STREAMED}")

        hosts.first.put("/cluster/options", **{"template-server": f"{url}/aplinfo.dat"})
        for name, reason in (("wrong", "checksum mismatch"), ("unchecked", "no such template")):
            with pytest.raises(Refused, match=reason):
                sh(f"pveam download local {name}.tar.xz")
        assert sh("pveam list local") == before
        steps = (
            {"template": LISTED},
            {"template": LISTED},
            {"template": LISTED, "state": "absent"},
            {"src": str(tmp_path / LISTED)},
        )
        results = [Ansible(hosts).run("proxmox_template", node="alpha", **each) for each in steps]
        assert [each.get("changed") for each in results] == [True, False, True, True], results


@pytest.mark.exhaustive
def test_a_playbook_makes_changes_starts_and_removes_one(hosts: Visit, web: Container) -> None:
    run, named = Ansible(hosts).run, {"vmid": web.vmid, "node": "alpha", "hostname": "played"}
    wanted = named | {"ostemplate": TEMPLATE, "disk": "local:1", "netif": {"net0": CARD}, "password": "correct horse"}
    # Without cmode, community.proxmox 2.0.0 sends the invalid value "default" in an update.
    told = [
        run("proxmox", **wanted), run("proxmox", **named, memory=128, cmode="tty", update=True),
        run("proxmox", **named, state="started"), run("proxmox", **named, state="absent", force=True),
    ]  # fmt: skip
    assert [each.get("changed") for each in told] == [True] * 4, [each.get("msg") for each in told]


@pytest.mark.parametrize("storage", ["local", "shared"])
def test_it_moves_by_a_restart_as_proxlb_asks_with_what_it_wrote_last(
    hosts: Visit, web: Container, storage: str
) -> None:
    web.make(rootfs=f"{storage}:0.0625", net0=CARD).sh("echo '::shutdown:/bin/touch /last' >>/etc/inittab")
    assert answers_at_console(hosts, web.vmid)
    web.sh("kill -HUP 1")
    told = web.node.get(f"{web.path}/migrate")
    assert told["allowed-nodes"] == ["beta", "gamma"] and told["plan"]["forecast"]["pause_s"] > 0
    with pytest.raises(Refused, match="requires a restart migration"):
        web.do("migrate", target="beta", online=1)
    assert web.migrate(hosts["beta"]).sh("ls /last") == "/last" and runs_on(hosts, web.vmid) == ["beta"]


@pytest.mark.parametrize("victim", ["alpha", "beta"])
@pytest.mark.exhaustive
def test_a_daemon_killed_while_it_shuts_down_for_a_move_leaves_it_running_where_it_was(
    hosts: Visit, web: Container, victim: str
) -> None:
    waiting = "touch /ending; until [ -e /may ]; do sleep 0.1; done; exit"
    web.make(entrypoint=f"sh -c 'trap \"{waiting}\" PWR; touch /up; while :; do sleep 1 & wait; done'")
    eventually("it listens", lambda: web.sh("ls /up; true"), SOON_S)
    web.node.post(f"{web.path}/migrate", target="beta", restart=1)
    eventually("it shuts down", lambda: web.sh("ls /ending; true"), SOON_S)
    hosts[victim].kill()
    assert runs_on(hosts, web.vmid) == ["alpha"]
    web.node.command("lxc-attach", "-n", str(web.vmid), "--", "/bin/touch", "/may")
    hosts[victim].start_again()
    hosts.await_online(3, list(hosts.nodes.values()), SOON_S)
    eventually("it is settled", lambda: "lock" not in web.config() and [*images(hosts, web.vmid)] == ["alpha"], SOON_S)
    assert runs_on(hosts, web.vmid) == ["alpha"] and web.sh("ls /may") == "/may"


@pytest.mark.exhaustive
def test_its_firewall_holds_on_every_node_logs_and_is_cloned_with_it(hosts: Visit, web: Container) -> None:
    def tried(port: int, dest: str = "10.99.0.5", **more: int) -> str:
        return hosts.first.post(f"/nodes/{web.node.name}/firewall/try", dest=dest, dport=port, **more)

    alpha, own = hosts.first, f"{web.make(net0=f'{CARD},firewall=1', start=0).path}/firewall"
    alpha.post("/cluster/firewall/rules", type="in", action="ACCEPT", proto="tcp", dport="8006,81", enable=1)
    alpha.post("/cluster/firewall/groups", group="web")
    alpha.post("/cluster/firewall/groups/web", type="in", action="ACCEPT", macro="HTTP", source="10.99.0.1", enable=1)
    alpha.post(f"{own}/rules", type="group", action="web", enable=1)
    alpha.put(f"{own}/options", enable=1, ipfilter=1, log_level_in="info")
    alpha.put("/cluster/firewall/options", enable=1)
    try:
        web.do("clone", newid=web.vmid + 1)
        assert alpha.get(f"/nodes/alpha/lxc/{web.vmid + 1}/firewall/rules") == alpha.get(f"{own}/rules")
        web.do("status/start")
        for target in ("", "beta"):
            web = web.migrate(hosts[target]) if target else web
            eventually("its kernel answers where nothing listens", lambda: tried(80) == "refused", SOON_S)
            assert tried(22) == "silent"
        assert [tried(port, "10.99.0.1", vmid=web.vmid) for port in (81, 82)] == ["refused", "silent"]
        eventually("it is logged", lambda: "DPT=22" in str(alpha.get(f"{web.path}/firewall/log")), SOON_S)
        told = alpha.get("/cluster/firewall/reach", to=web.vmid, dport=80, **{"from": "beta 10.99.0.1"})
        assert (told["verdict"], told["steps"][1]["why"]) == ("ACCEPT", "Matches rule 0 of the security group web.")
    finally:
        alpha.put("/cluster/firewall/options", enable=0)
    eventually("nothing is filtered", lambda: tried(22) == "refused", SOON_S)


def test_a_debug_start_prints_the_log_of_lxc(web: Container) -> None:
    assert " DEBUG " in web.make(start=0).pct("start", "--debug")
