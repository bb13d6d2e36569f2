"""The command-line tools as scripts use them, on two nodes with simulated guests and real files."""

import json
import os
import re
import shlex
import subprocess

import pytest

from demo.visitor import ROOT, Refused, Visited, eventually
from lab.appliances import BACKUP, pack_vma
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]


@pytest.fixture(scope="module")
def cluster():
    with demo_of("loopback", 2) as visit:
        visit.form()
        yield visit


@pytest.fixture
def sh(cluster):
    return lambda line: cluster.first.tool(*shlex.split(line))


def test_pvesh_waits_for_a_task_on_another_node(sh):
    assert re.fullmatch(r"pve-manager/[0-9.]+/\w+ \(running kernel: \S+\)\n", sh("pveversion"))
    assert "corosync: " in sh("pveversion -v")
    vmid = int(sh("pvesh get /cluster/nextid"))
    upid = json.loads(sh(f"pvesh create /nodes/beta/qemu -vmid {vmid} --onboot yes --start --output-format json"))
    assert json.loads(sh(f"pvesh get /nodes/beta/tasks/{upid}/status --output-format=json"))["exitstatus"] == "OK"
    with pytest.raises(Refused, match="already running"):
        sh(f"pvesh create /nodes/beta/qemu/{vmid}/status/start")


def test_volumes_are_allocated_rescanned_moved_and_freed(sh, cluster, tmp_path):
    sh(f"pvesm add dir extra --path {tmp_path} --content images --nodes alpha")
    eventually(
        "it is active", lambda: sh("pvesm status --storage extra").split()[10:13] == ["extra", "dir", "active"], 60
    )
    sh("qm create 200 --scsi0 extra:0.0078125,format=raw --ide2 local:cloudinit --ciuser ada")
    volume = sh("pvesm alloc extra 200 '' 4M --format raw").split("'")[1]
    assert sh("pvesm list extra").splitlines()[-1].split() == [volume, "raw", "images", "4194304", "200"]
    with pytest.raises(Refused, match="200"):
        sh("pvesm free extra:200/vm-200-disk-0.raw")
    os.truncate(sh("pvesm path extra:200/vm-200-disk-0.raw").strip(), 16 << 20)
    assert sh("qm rescan --dryrun") == sh("qm disk rescan --vmid 200")
    sh("qm disk move 200 scsi0 local --delete")
    config = cluster.first.get("/nodes/alpha/qemu/200/config")
    assert config["unused0"] == volume and re.fullmatch("local:.*size=16M", config["scsi0"])
    sh("qm disk unlink 200 --idlist unused0")
    assert not list(tmp_path.glob("images/*/*"))
    sh("pvesm remove extra")

    sh("qm start 200")
    sh("qm set 200 --cores 2 --delete ciuser")
    assert "new cores: 2" in sh("qm pending 200").splitlines()
    assert "del ciuser: ada" in sh("qm cloudinit pending 200").splitlines()
    sh("qm cloudinit update 200")
    assert sh("qm cloudinit dump 200 user").startswith("#cloud-config")
    sh("qm sendkey 200 ret")
    with pytest.raises(Refused, match="got timeout"):
        sh("qm wait 200 --timeout 1")
    sh("qm stop 200")
    sh("qm wait 200")


def test_a_user_made_with_pveum_gets_only_mapped_devices_and_no_commands(sh, cluster):
    sh("pveum role add Builder -privs 'VM.Allocate VM.Audit VM.Clone VM.Config.HWType VM.GuestAgent.Audit'")
    sh("pveum useradd ada@pve --password long-enough")
    sh("pveum aclmod /vms -user ada@pve -role Builder")
    assert (
        json.loads(sh("pveum user token add ada@pve ci --privsep=0 --output-format json"))["full-tokenid"]
        == "ada@pve!ci"
    )
    assert sh("pveum acl list --noborder --noheader").split() == ["/vms", "Builder", "user", "ada@pve", "1"]
    assert "VM.Clone (*)" in sh("pveum user permissions ada@pve --path /vms")
    entry = "id=1000:0097,path=0000:03:00.0,node="
    sh(f"pvesh create /cluster/mapping/pci --id hba --map {entry}alpha --map {entry}beta,iommugroup=3")
    checks = [cluster.first.get("/cluster/mapping/pci", **{"check-node": name})[0]["checks"] for name in cluster.nodes]
    assert checks[0] == [] and "iommugroup" in checks[1][0]["message"]

    ada = Visited("alpha", cluster.first.url, "", [], 0, [], "ada@pve", "long-enough").sign_in()
    sh("qm create 300 --hostpci0 mapping=hba --agent 1")
    for path, given, reason in (
        ("", {"usb0": "1-2"}, "Only root"),
        ("", {"hostpci0": "mapping=hba"}, "Mapping.Use"),
        ("/300/clone", {}, "Mapping.Use"),
        ("/300/agent/exec", {"command": "id"}, "Unrestricted"),
        ("/300/agent/file-write", {"file": "a", "content": "b"}, "FileWrite"),
    ):
        with pytest.raises(Refused, match=reason):
            ada.post(f"/nodes/alpha/qemu{path}", **given)
    assert ada.get("/cluster/mapping/pci") == []
    sh("pveum acl modify /mapping/pci/hba --users ada@pve --roles PVEMappingUser")
    assert ada.task_end(ada.post("/nodes/alpha/qemu/300/clone", newid=301)) == "OK"
    with pytest.raises(Refused, match="VM 300 uses this mapping"):
        sh("pvesh delete /cluster/mapping/pci/hba")
    sh("qm migrate 300 beta")


def test_a_vma_backup_is_restored_and_a_truncated_one_changes_nothing(sh, cluster, tmp_path):
    (disk := tmp_path / "disk.raw").write_bytes(os.urandom(1 << 20) + bytes(7 << 20))
    config = {"qemu-server.conf": "name: old\nlock: backup\nscsi0: nas:900/vm-900-disk-0.qcow2,size=8M\n"}
    backup = pack_vma(config, {"drive-scsi0": disk}, tmp_path / f"{BACKUP}.zst")
    sh(f"qmrestore {backup} 400")
    before = sh("pvesm list local"), sh("qm list"), sh("qm config 400")
    os.truncate(backup, backup.stat().st_size - 1000)
    for target in ("400 --force", "401"):
        with pytest.raises(Refused, match="truncated"):
            sh(f"qmrestore {backup} {target}")
    assert (sh("pvesm list local"), sh("qm list"), sh("qm config 400")) == before
    subprocess.run(["qemu-img", "compare", disk, sh("pvesm path local:400/vm-400-disk-0.qcow2").strip()], check=True)


def test_pvesm_prunes_only_the_chosen_guests_old_backups(sh, tmp_path):
    (tmp_path / "dump").mkdir()
    files = [
        tmp_path / f"dump/vzdump-qemu-{vmid}-2026_01_0{day}-03_04_05.vma.zst" for vmid in (500, 501) for day in (1, 2)
    ]
    for file in files:
        file.touch()
    sh(f"pvesm add dir old --path {tmp_path} --content backup --nodes alpha")
    eventually("it is active", lambda: "active" in sh("pvesm status --storage old").split(), 60)
    prune = "pvesm prune-backups old --keep-last 1 --vmid 500"
    assert re.search(rf"{files[0].name} +qemu/500 +remove", sh(f"{prune} --dry-run"))
    sh("pvesm prune-backups old")  # the storage has no retention
    assert files[0].exists()
    sh(prune)
    assert [file.exists() for file in files] == [False, True, True, True]
    sh("pvesm remove old")


def test_pvesh_and_pveum_accept_prefixes_of_api_parameters(sh, cluster):
    sh("pveum group add admin")
    sh("pveum user add joe@pve -group admin -enable yes --password long-enough")
    assert json.loads(sh("pvesh get /access/users/joe@pve --output json"))["groups"] == ["admin"]
    assert {row["type"] for row in json.loads(sh("pvesh get /cluster/resources -T node --output json"))} == {"node"}
    sh("pvesh create /access/tfa/joe@pve --type recovery")
    assert sh("pveum user tfa list").split()[:2] == ["joe@pve:", "recovery:"]
    sh("pveum user tfa delete joe@pve")
    assert sh("pveum user tfa list joe@pve") == ""
    pveum = [ROOT / ".venv/bin/pveum", "--socket", cluster.first.socket]
    subprocess.run([*pveum, "passwd", "joe@pve"], input=b"another-one\n", check=True)
    assert subprocess.check_output([*pveum, "ticket", "joe@pve"], input=b"another-one\n").startswith(b"PVE:joe@pve:")
    usage = sh("pvesh usage /access/users --command get --returns")
    assert usage.count("USAGE") == 1 and '"userid"' in usage.partition("RETURNS")[2]
    with pytest.raises(Refused):
        sh("pvesh get /nodes/beta/tasks --noproxy")


def test_replication_jobs_and_ha_rules_are_listed_as_in_proxmox_ve(sh):
    sh("qm create 600 --scsi0 local:0.0078125")
    sh("pvesr create-local-job 600-0 beta --schedule 2099-01-01 --rate 10 --disable")
    assert sh("pvesr list").splitlines()[1].split() == ["600-0", "local/beta", "2099-01-01", "10", "no"]
    sh("pvesr update 600-0 --delete rate --comment nightly")
    sh("pvesr enable 600-0")
    sh("pvesr update 600-0 --rate 5")
    sh("pvesr update 600-0 --rate '' --delete disable")
    assert '"comment" : "nightly"' in (job := sh("pvesr read 600-0")) and '"rate"' not in job
    assert sh("pvesr status --guest 600").splitlines()[1].split()[:3] == ["600-0", "Yes", "local/beta"]
    assert sh("pvesr run --id 600-0 --verbose") == sh("pvesr log 600-0") != ""
    assert json.loads(sh("pvesr status --output json"))[0]["last_sync"] and sh("pvesr run") == ""
    sh("ha-manager add 600 --type vm --state ignored")
    sh("ha-manager set vm:600 --max_restart 3")
    assert {"vm:600", "\tmax_restart 3", "\tstate ignored"} <= set(sh("ha-manager config").splitlines())
    sh("ha-manager rules add node-affinity home --resources vm:600 --nodes alpha")
    assert sh("ha-manager rules config --resource 600 --noborder --noheader").split()[:4] == ["1", "in", "use", "home"]
    assert sh("ha-manager rules list --resource 601") == ""
    assert "full cluster state:" in sh("ha-manager status --verbose")
    sh("ha-manager remove 600")
    sh("pvesr delete 600-0")
