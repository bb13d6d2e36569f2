"""Command lines and output that scripts for Proxmox VE rely on, against a daemon without a web server."""

import asyncio
import json
import re
import subprocess

import pytest

from cluster.storage import images
from datacenter.api.local_call import local_call
from tests.cli.shell import Shell
from tests.node.alone import alone
from tests.node.guests.simulated_node import TEMPLATE, simulated_node


@pytest.fixture
async def sh(tmp_path):
    async with simulated_node(tmp_path / "alpha", local_call) as office:
        yield Shell(office.node)


@pytest.fixture
async def on_files(tmp_path):
    """Its storage is a real directory, and it has no guests."""
    async with alone(tmp_path / "alpha", hypervisor="simulated", api=local_call) as node:
        yield Shell(node)


async def test_commands_have_the_options_of_their_endpoints(sh):
    for line in (
        "qm create 900 --pool ''",
        "qm start 900 --timeout 60",
        "qm stop 900 --timeout 10 -overrule-shutdown 1",
        "qm destroy 900 --destroy-unreferenced-disks 1 --skiplock",
        f"pct create 901 {TEMPLATE}",
        "pct start 901 --debug",
        "pct destroy 901 -f",
    ):
        await sh(line)
    assert not {900, 901} & set(sh.node.daemon.guests.files.ids())


async def test_set_reports_pending_changes_and_refuses_other_options(sh):
    await sh("qm create 900 --start")
    assert await sh("qm set 900 --onboot Yes --cores 02 --cipassword secret --delete vga --delete cpu") == (
        "update VM 900: -cipassword <hidden> -cores 2 -delete vga,cpu -onboot 1\nPending until the next start: cores\n"
    )
    assert "cores: 2" in await sh("qm conf 900")
    for option in ("vmid 901", "node beta", "colour red", "cores many"):
        assert f"\n{option.split()[0]}: " in await sh(f"qm set 900 --name web --{option}", fails=True)
    assert "UTF-8" in await sh("qm set 900 --description \udcff", fails=True)


async def test_an_option_without_effect_is_reported(sh):
    assert "WARN: --keepActive has no effect." in await sh("qm stop 900 --keepActive", fails=True)


async def test_create_enables_ha(sh):
    await sh("qm create 900 --ha-managed")
    resources = json.loads(await sh("ha-manager config --output json"))
    assert [each["state"] for each in resources if each["sid"] == "vm:900"] == ["stopped"]


async def test_guest_cmd_runs_the_commands_of_the_agent_endpoint(sh):
    await sh("qm create 900 --agent 1 --net0 virtio,bridge=vmbr0 --start")
    assert await sh("qm agent 900 ping") == ""
    assert '"name" : ' in await sh("qm guest cmd 900 network-get-interfaces")
    await sh("qm guest cmd 900 fsfreeze-status")


async def test_create_restores_an_archive(sh):
    await sh("qm create 900 --name web --scsi0 local:1")
    await sh("vzdump 900 --stor local")
    (backup,) = await sh.node.daemon.volumes.look("local", "list", content="backup", guest=900)
    await sh(f"qm create 901 --archive local:{backup['name']}")
    assert "name: web" in await sh("qm config 901")


async def test_snapshots_are_listed_as_a_tree(sh):
    await sh("qm create 900 --scsi0 local:1,format=qcow2")
    for line in ("snapshot 900 base --description 'two\nlines'", "snapshot 900 child", "rollback 900 base"):
        await sh(f"qm {line}")
    assert re.sub(r"\d", "0", await sh("qm listsnapshot 900")).splitlines() == [
        "`-> base                        0000-00-00 00:00:00     two",
        " `-> child                      0000-00-00 00:00:00     no-description",
        " `-> current                                            You are here!",
    ]


async def test_a_suspended_vm_is_paused(on_files):
    await on_files("qm create 900 --start")
    await on_files("qm suspend 900")
    assert await on_files("qm status 900") == "status: paused\n"
    assert " running " in await on_files("qm list") and " paused " in await on_files("qm list --full")


async def test_the_list_of_vms_has_six_columns_and_no_header_if_it_is_empty(on_files):
    assert await on_files("qm list") == await on_files("pct list") == ""
    await on_files("qm create 900 --name web --memory 64")
    assert (await on_files("qm list")).splitlines() == [
        "      VMID NAME                 STATUS     MEM(MB)    BOOTDISK(GB) PID       ",
        "       900 web                  stopped    64                 0.00 0         ",
    ]


async def test_config_encodes_the_description_and_prints_lxc_lines_last(sh):
    await sh.node.write("nodes/alpha/lxc/900.conf", "#a%3A é\n#b\nswap: 0\nlxc.cap.drop: b\nlxc.cap.drop: a\n")
    description, *lines = (await sh("pct config 900")).splitlines()
    assert description.startswith("description: a%3A %C3%A9%0Ab")
    assert lines == ["swap: 0", "lxc.cap.drop: b", "lxc.cap.drop: a"]


async def test_an_image_is_imported_as_the_given_disk(on_files, tmp_path):
    images.create(tmp_path / "cloud.img", "qcow2", 8 << 20)
    await on_files("qm create 900")
    output = await on_files(f"qm disk import 900 {tmp_path}/cloud.img local --target-disk scsi1 --format raw")
    assert "scsi1: successfully imported disk 'local:900/vm-900-disk-0.raw,size=8M'" in output
    await on_files(f"qm set 900 --scsi2 local:0,import-from={tmp_path}/cloud.img")
    assert "scsi2: local:900/" in await on_files("qm config 900")


async def test_an_appliance_is_imported_with_changed_settings(on_files, tmp_path):
    (tmp_path / "web.vmx").write_text('config.version = "8"\ndisplayName = "web"\nmemSize = "64"\nnumvcpus = "2"\n')
    await on_files(f"qm import 900 {tmp_path}/web.vmx --storage local --onboot --delete name --live-import")
    settings = json.loads(await on_files("qm config 900 --output json"))
    assert (settings["memory"], settings["onboot"], settings.get("name")) == ("64", "1", None)
    assert await on_files("qm status 900") == "status: running\n"


async def test_container_volumes_are_rescanned(on_files):
    await on_files.node.write("nodes/alpha/lxc/900.conf", "rootfs: local:900/vm-900-disk-0.raw,size=1M\n")
    for _ in range(2):
        await on_files.node.daemon.volumes.look("local", "allocate", guest=900, size=4 << 20, format="raw")
    await on_files("pct rescan")
    assert (await on_files("pct config 900")).splitlines() == [
        "rootfs: local:900/vm-900-disk-0.raw,size=4M",
        "unused0: local:900/vm-900-disk-1.raw",
    ]
    assert await on_files("pct cpusets") == "no running containers\n"


async def test_a_path_is_printed_before_its_file_exists(on_files, tmp_path):
    assert await on_files("pvesm path local:iso/new.iso") == f"{tmp_path}/alpha/vz/template/iso/new.iso\n"
    for volume in ("local:iso/../../x.iso", "nope:iso/new.iso", "new.iso"):
        await on_files(f"pvesm path {volume}", fails=True)
    assert (await on_files("pvesm apiinfo")).startswith("APIVER ")


async def test_an_unsupported_command_says_so(sh):
    assert "is not supported" in await sh("qm remote-migrate 100 200 host=x --online", fails=True)


async def test_ha_groups_are_listed_as_sections(sh):
    await sh("ha-manager groupadd fast --nodes alpha:2 --type group")
    await sh("ha-manager groupset fast --restricted")
    assert await sh("ha-manager groupconfig") == "group: fast\n\tnodes alpha:2\n\tnofailback 0\n\trestricted 1\n\n"
    await sh("ha-manager groupremove fast")


async def test_the_monitor_and_the_console_exit_without_stopping_the_guest(sh):
    await sh("qm create 900")
    assert "not running" in await sh("qm monitor 900", "info status\n", fails=True)
    await sh("qm monitor 900", "quit\ninfo status\n")
    await sh(f"pct create 901 {TEMPLATE} --start")
    assert "Ctrl+B q" in await sh("pct console 901 --escape ^b", "\x02q")
    assert "control character" in await sh("pct console 901 --escape 99", fails=True)


async def test_pvenode_changes_the_config_and_runs_tasks(on_files):
    sh = on_files
    await sh("pvenode config set --description 'Rack 1' -wakeonlan 02:00:00:00:00:01")
    assert await sh("pvenode config get") == "#Rack 1\nwakeonlan: 02:00:00:00:00:01\n"
    await sh("qm create 900")
    await sh("pvenode startall --vms 900 --force")
    assert await sh("qm status 900") == "status: running\n"
    await sh("pvenode stopall")
    upid, *_, status = (await sh("pvenode task list --type stopall --noborder --noheader")).split()
    assert status == "OK" and "exitstatus" in await sh(f"pvenode task status {upid}")
    assert (await sh(f"pvenode task log {upid}")).endswith("TASK OK\n")


async def test_pvenode_reads_certificates_and_plugin_data_from_files(on_files, tmp_path):
    sh = on_files
    request = "openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=own.example -keyout key.pem -out own.pem"
    await asyncio.to_thread(subprocess.run, request.split(), cwd=tmp_path, check=True, capture_output=True)
    await sh(f"pvenode cert set {tmp_path}/own.pem {tmp_path}/key.pem")
    assert "own.example" in await sh("pvenode cert info")
    await sh("pvenode cert delete 1")
    assert "own.example" not in await sh("pvenode cert info")
    (tmp_path / "data").write_text("NSUPDATE_SERVER=127.0.0.1\nNSUPDATE_KEY=/etc/acme.key\n")
    await sh(f"pvenode acme plugin add dns mine --api nsupdate --data {tmp_path}/data")
    assert "NSUPDATE_SERVER=127.0.0.1" in await sh("pvenode acme plugin config mine")
    await sh("pvenode acme plugin remove mine")
    assert "mine" not in await sh("pvenode acme plugin list")


async def test_pve_firewall_reports_and_simulates_the_rules(sh):
    assert await sh("pve-firewall status") == "Status: disabled/running\n"
    assert await sh("pve-firewall compile") == "firewall disabled\n"
    rules = (
        "[OPTIONS]\nenable: 1\n[ALIASES]\nlocal_network 10.9.0.0/24\n[RULES]\nIN ACCEPT -p tcp -dport 4711 -sport 20\n"
    )
    await sh.node.write("firewall/cluster.fw", rules)
    await sh("pve-firewall restart")
    assert await sh("pve-firewall status") == "Status: enabled/running\n"
    assert "4711" in await sh("pve-firewall compile")
    assert "using user defined local_network: 10.9.0.0/24" in await sh("pve-firewall localnet")
    assert (await sh("pve-firewall simulate --dport 4711 --sport 20 --verbose")).endswith("ACTION: ACCEPT\n")
    assert (await sh("pve-firewall simulate --dport 4711")).endswith("ACTION: DROP\n")


async def test_pve_firewall_names_the_lines_that_are_not_applied(sh):
    await sh.node.write("nodes/alpha/host.fw", "[RULES]\nIN DROP -source 10.0.0.999\nbogus\n|IN DROP -dest old\n")
    for command in ("status", "compile", "restart", "simulate"):
        await sh(f"pve-firewall {command}")
        line, rule = sh.warnings.splitlines()
        assert "host.fw: Line 3" in line and "host.fw: IN DROP -source 10.0.0.999" in rule


async def test_values_that_the_previous_release_accepted(on_files, tmp_path):
    sh = on_files
    await sh("qm create 100 --hotplug 0 --cores ' 2\r' --start")
    assert "cores: 2\n" in await sh("qm config 100")
    await sh("qm set 100 --delete lock")
    await sh("qm set 100 --delete lock --name web")
    assert "name: web\n" in await sh("qm config 100")
    (tmp_path / "disk.raw").write_bytes(bytes(1 << 20))
    assert "next start: sata3" in await sh(f"qm set 100 --sata3 local:0,import-from={tmp_path}/disk.raw")
    await sh("ha-manager add 100 --state ignored --max_relocate 100000")
    for name in "100-on-alpha", "a":
        await sh(f"ha-manager rules add node-affinity {name} --resources 100 --nodes alpha")
        await sh(f"ha-manager rules remove {name}")
