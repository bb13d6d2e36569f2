"""Reports that the host tests cannot easily produce."""

from cluster.control.disk_requests import ShowZfsPool
from cluster.control.responses import decode
from cluster.host_disks import pools

RESILVERING = """\
  pool: tank
 state: DEGRADED
status: One or more devices is currently being resilvered.  The pool will
\tcontinue to function, possibly in a degraded state.
action: Wait for the resilver to complete.
  scan: resilver in progress since Tue Dec 29 03:20:00 2026
\t12G resilvered, 10.00% done, 00:10:00 to go
config:

\tNAME             STATE     READ WRITE CKSUM
\ttank             DEGRADED     0     0     0
\t  mirror-0       DEGRADED     0     0     0
\t    replacing-0  DEGRADED     0     0     0
\t      123456789  UNAVAIL      0  1200     0  was /dev/sda1
\t      /dev/sdc1  ONLINE       0     0     0  (resilvering)
\t    /dev/sdb1    ONLINE       0     0     3
\tlogs\t
\t  /dev/sdd1      ONLINE       0     0     0
\tspares
\t  /dev/sde1      AVAIL

errors: No known data errors
"""


def test_a_degraded_pool_names_its_failed_disk_its_log_and_its_spares():
    status = decode(ShowZfsPool("root@pam", "tank"), pools.zfs_status(RESILVERING))
    assert status["state"] == "DEGRADED" and status["scan"].endswith("2026 12G resilvered, 10.00% done, 00:10:00 to go")
    tank, logs, spares = status["children"]
    replacing, healthy = tank["children"][0]["children"]
    failed = replacing["children"][0]
    assert (failed["state"], failed["write"], failed["msg"], healthy["cksum"]) == ("UNAVAIL", 1200, "was /dev/sda1", 3)
    assert (logs["name"], logs["leaf"], "state" in logs) == ("logs", 0, False)
    assert spares["children"] == [{"name": "/dev/sde1", "state": "AVAIL", "msg": "", "leaf": 1}]


def test_a_mount_unit_is_read_as_systemd_reads_it():
    unit = "[Mount]\r\n#What=/dev/old\r\n What = /dev/sdb1 \r\n\r\nOptions=\r\nWhere=/mnt/pve/data\r\nType=xfs"
    assert pools.directories({"data.mount": unit, "masked.mount": ""}) == [
        {"unitfile": "data.mount", "path": "/mnt/pve/data", "device": "/dev/sdb1", "type": "xfs", "options": ""}
    ]


def report(fields, *rows):
    return [dict(zip(fields.split(","), row.split(","), strict=True)) for row in rows]


def test_the_figures_of_pools_and_volume_groups():
    assert pools.thin_pools(report(pools.THIN_FIELDS, "data,pve,twi,1000,25.50,200,10.00", "root,pve,-wi,9,,,")) == [
        {"lv": "data", "vg": "pve", "lv_size": 1000, "used": 255, "metadata_size": 200, "metadata_used": 20}
    ]
    volumes = report(pools.GROUP_FIELDS, "a,60,1,pve,100,3,7", "b,40,2,pve,100,3,7", "c,5,5,,0,0,0")
    children = [{"name": "a", "size": 60, "free": 1, "leaf": 1}, {"name": "b", "size": 40, "free": 2, "leaf": 1}]
    assert pools.volume_groups(volumes)["children"] == [
        {"name": "pve", "size": 100, "free": 3, "lvcount": 7, "leaf": 0, "children": children}
    ]
    tank, lost = pools.zfs_pools("tank\tONLINE\t100\t30\t70\t4\t1.50\nlost\tFAULTED\t-\t-\t-\t-\t-\n")
    assert tank == {"name": "tank", "health": "ONLINE", "size": 100, "alloc": 30, "free": 70, "frag": 4, "dedup": 1.5}
    assert lost["size"] == 0 and pools.directories({"srv.mount": "Where=/mnt/pve2/a"}) == []
