"""The columns, units and exit codes of the commands that report figures. Spaces are collapsed."""

import re

from cluster.cli import ceph_output, guest_output, rescue
from tests.cli.scripted import run

KIB, MIB, GIB = 1 << 10, 1 << 20, 1 << 30


def test_storages_are_listed_in_kib_with_their_used_share():
    rows = [
        {"storage": "c", "type": "nfs", "enabled": 0},
        {"storage": "b", "type": "lvm", "enabled": 1, "active": 0},
        {"storage": "a", "type": "dir", "active": 1, "total": 8 * MIB, "used": 2 * MIB, "avail": 5 * MIB},
    ]
    expected = ["a dir active 8192 2048 5120 25.00%", "b lvm inactive 0 0 0 0.00%", "c nfs disabled 0 0 0 N/A"]
    assert run("pvesm status", {"GET ~/storage": rows}).lines[1:] == expected
    assert run("pvesm status --storage x", {"GET ~/storage": []}).code == 255


def test_volumes_are_listed_in_bytes_and_templates_in_mib():
    iso = {"volid": "a:i", "format": "iso", "content": "iso", "size": 3 * MIB // 2}
    disk = {"volid": "a:d", "format": "raw", "content": "images", "size": 7, "vmid": 100}
    responses = {"GET ~/storage/a/content": [iso, disk]}
    assert run("pvesm list a", responses).lines[1:] == ["a:d raw images 7 100", "a:i iso iso 1572864"]
    assert run("pveam list a", responses).lines[1] == "a:i 1.50MB"


def test_guests_are_listed_by_type_and_only_for_this_node():
    vm = {"vmid": 100, "type": "qemu", "node": "alpha", "name": "web", "status": "running", "qmpstatus": "paused"}
    vm |= {"maxmem": 2 * GIB, "maxdisk": 65 * GIB // 2, "pid": 77}
    guests = [vm, vm | {"vmid": 101, "node": "beta"}, vm | {"vmid": 102, "type": "lxc", "lock": "backup"}]
    responses = {"status": {"cluster": {"local_node": "alpha"}}, "guests": guests}
    assert run("qm list", responses).lines[1:] == ["100 web running 2048 32.50 77"]
    assert run("qm list --full", responses).lines[1:] == ["100 web paused 2048 32.50 77"]
    assert run("pct list", responses).lines[1:] == ["102 running backup web"]


def test_pending_values_are_marked():
    rows = [{"key": "b", "value": 1, "delete": 1}, {"key": "a", "value": 2, "pending": 4}]
    assert list(guest_output.pending_lines(rows)) == ["cur a: 2", "new a: 4", "del b: 1"]


def test_container_usage_lists_the_root_disk_first():
    data = {"key": "mp0", "volume": "a:1", "size": KIB, "used": 1023, "available": 0, "path": "/srv"}
    root = {"key": "rootfs", "volume": "a:0", "size": 8 * GIB, "used": 512 * MIB, "available": 7 * GIB, "path": "/"}
    expected = ["rootfs a:0 8.0G 512.0M 7.0G 6.2 /", "mp0 a:1 1.0K 1023.0B 0.0B 99.9 /srv"]
    assert run("pct df 100", {"container.df": [data, root]}).lines[1:] == expected


def test_replication_jobs_show_their_state_and_run_fails_with_a_job():
    job = {"id": "100-0", "guest": 100, "target": "beta", "last_sync": 0, "duration": 1.5, "fail_count": 0}
    failed = job | {"id": "101-0", "guest": 101, "disable": 1, "fail_count": 3, "error": "full", "rate": 2.5}
    jobs = [failed, job | {"next_sync": 1, "pid": 9, "schedule": "daily"}]
    responses = {"GET ~/replication": jobs, "GET /cluster/replication": jobs, "GET ~/replication/100-0/status": failed}
    status = ["100-0 Yes local/beta - pending 1.5 0 SYNCING", "101-0 No local/beta - - 1.5 3 full"]
    assert run("pvesr status", responses).lines[1:] == status
    assert run("pvesr list", responses).lines[1:] == ["100-0 local/beta daily - yes", "101-0 local/beta */15 2.5 no"]
    assert run("pvesr run", responses).code == 1
    assert run("pvesr run", responses | {"GET ~/replication/100-0/status": job}).code == 0


def test_cephs_status_has_each_figure_in_its_place():
    checks = {"A": {"summary": {"message": "shown"}}, "B": {"summary": {"message": "hidden"}, "muted": True}}
    pgs = {"num_pools": 2, "num_pgs": 33, "num_objects": 9, "data_bytes": 1023, "read_bytes_sec": KIB}
    status = {
        "fsid": "f",
        "health": {"status": "HEALTH_WARN", "checks": checks},
        "mgrmap": {"available": False},
        "monmap": {"mons": [1, 2, 3]},
        "quorum_names": ["a", "b"],
        "osdmap": {"num_osds": 6, "num_up_osds": 4, "num_in_osds": 5},
        "pgmap": pgs | {"bytes_used": 3 * MIB, "bytes_avail": 3 * GIB // 2, "bytes_total": 2 << 40, "pgs_by_state": []},
    }
    lines = [each for each in run("pveceph status", {"GET ~/ceph/status": status}).lines if each and each[-1] != ":"]
    assert lines == [
        "id: f",
        "health: HEALTH_WARN",
        "shown",
        "mon: 3 daemons, quorum a,b",
        "mgr: no daemons active",
        "osd: 6 osds: 4 up, 5 in",
        "pools: 2 pools, 33 pgs",
        "objects: 9 objects, 1023 B",
        "usage: 3.0 MiB used, 1.5 GiB / 2.0 TiB avail",
        "client: 1.0 KiB/s rd, 0 B/s wr",
    ]
    review = {"raw": 3 * GIB, "usable": GIB, "errors": [], "summary": [], "nodes": []}
    assert re.findall(r"[\d.]+ GiB", next(ceph_output.review_lines(review))) == ["1.0 GiB", "3.0 GiB"]


def test_link_loss_is_in_percent():
    row = {"node": "a", "peer": "b", "link": 1, "address": "x", "peer_address": "y", "connected": True, "loss": 0.125}
    row |= {"latency_us": 0, "latency_ave_us": 1500, "latency_max_us": None, "retries": 3, "flaps": 0, "mtu": 1397}
    assert run("pvecm links", {"cluster.links": [row]}).lines[1] == "1 a b up 0.00 ms 1.50 ms - 12.5 % 3 0 1397 x - y"


def test_only_failed_tasks_are_shown_as_errors():
    tasks = [{"status": "OK"}, {"status": "WARNINGS: 2"}, {"status": "OK, but"}, {}]
    lines = run("pvenode task list --noborder --noheader", {"GET ~/tasks": tasks}).lines
    assert lines == ["OK", "WARNINGS: 2", "ERROR", "UNKNOWN"]


def test_only_propagating_permissions_are_marked():
    responses = {"GET /access/permissions": {"/": {"VM.Audit": 1, "Sys.Audit": 0}}}
    assert run("pveum user permissions --noborder", responses).lines[1:3] == ["/ Sys.Audit", "/ VM.Audit (*)"]


def test_alerts_set_the_exit_code():
    alert = {"key": "a", "since_s": 0, "kind": "disk", "sentence": "Full.", "silenced": False, "told": True}
    lists = ({"alert.list": {"current": each, "unrouted": []}} for each in ([], [alert]))
    assert [run("pvecm alerts", each).code for each in lists] == [0, 1]
    assert "Full. (no target)" in run("pvecm alerts", {"alert.list": {"current": [alert], "unrouted": ["a"]}}).lines[0]
    results = ({"alert.test": {"answer": "", "arrived": each}} for each in (True, False))
    assert [run("pvecm alerts test smtp ops", each).code for each in results] == [0, 1]


def test_a_removal_preview_fails_only_for_an_obstacle_that_its_options_leave():
    votes = {"nodes": 4, "online": 3, "present_votes": 5, "needed_votes": 2, "quorate": True}
    plan = {"node": "b", "before": votes, "after": votes, "references": [], "order": [], "warnings": []}
    plan |= {"obstacle": "", "declarable": False, "online": False}
    for options, differences, code in [
        ("", {}, 0), ("", {"obstacle": "x", "declarable": True}, 1), ("--gone-for-good", {"obstacle": "x"}, 1),
        ("--gone-for-good", {"obstacle": "x", "declarable": True, "ceph": "x"}, 0), ("", {"ceph": "x"}, 1),
        ("--gone-for-good", {"ceph": "x", "online": True}, 1),
    ]:  # fmt: skip
        ran = run(f"pvecm delnode b --dry-run {options}", {"cluster.removal-plan": plan | differences})
        assert (ran.code, ran.lines[1]) == (code, "before 4 3 5 2 yes"), (options, differences)


def test_a_rescue_takes_the_newest_backup_whatever_its_name_or_directory(tmp_path):
    (tmp_path / "dump").mkdir()
    (newest := tmp_path / "dump/quire-store-a-2026_02_01-00_00_00.db.gz.age").touch()
    (tmp_path / "quire-store-z-2026_01_31-23_59_59.db.gz").touch()
    (tmp_path / "quire-store-z-2026_03_01-00_00_00.db.gz.tmp").touch()
    assert rescue._newest(str(tmp_path)) == str(newest)
