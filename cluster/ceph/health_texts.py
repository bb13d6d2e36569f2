"""The title, cause and fix of Ceph's health checks. Codes that share an entry are shown as one finding."""

from __future__ import annotations

from cluster.message import Message

HOST_NOOUT = "HOST_NOOUT"  # not a code of Ceph's: OSD_FLAGS, if its only cause is noout on whole hosts
# Ceph has no check for these.
POOL_UNPLACED, POOL_UNDERPLACED, OSD_UNPLACED = "POOL_UNPLACED", "POOL_UNDERPLACED", "OSD_UNPLACED"

_TEXTS: dict[tuple[str, ...], tuple[str, str, str]] = {
    ("MON_DOWN",): (
        Message("Monitor down"),
        Message("A monitor is stopped or unreachable. All I/O stops without a majority of the monitors."),
        Message("Start the monitor, or check its node and the Ceph network."),
    ),
    ("MON_CLOCK_SKEW",): (
        Message("Monitor clocks differ"),
        Message("The monitors need closely synchronized clocks to keep their quorum."),
        Message("Run chrony on all nodes, with the same time servers."),
    ),
    ("MON_DISK_LOW", "MON_DISK_CRIT"): (
        Message("Monitor low on disk space"),
        Message("A monitor stops when the file system with its database is almost full."),
        Message("Free space on that node's system disk, for example by deleting ISO images or backups."),
    ),
    ("MON_DISK_BIG",): (
        Message("Large monitor database"),
        Message("The monitors keep old maps until all placement groups are clean."),
        Message("Let the recovery finish, then run 'ceph tell mon.NAME compact'."),
    ),
    ("MON_MSGR2_NOT_ENABLED",): (
        Message("Monitor uses only the old protocol"),
        Message("A monitor does not listen on port 3300."),
        Message("Run 'ceph mon enable-msgr2'."),
    ),
    ("AUTH_INSECURE_GLOBAL_ID_RECLAIM", "AUTH_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED"): (
        Message("Insecure reconnects allowed"),
        Message("Outdated clients can reconnect without proving their previous identity."),
        Message("Update all clients, then run 'ceph config set mon auth_allow_insecure_global_id_reclaim false'."),
    ),
    ("MGR_DOWN",): (
        Message("No manager responding"),
        Message("Guests do not need a manager, but usage and the state of the data are unknown without one."),
        Message("Start a manager, or create one on another node."),
    ),
    ("MGR_MODULE_ERROR", "MGR_MODULE_DEPENDENCY"): (
        Message("Manager module failed"),
        Message("Functions such as the balancer and the autoscaler may not be running."),
        Message("Restart the active manager. If the module fails again, read the manager's log."),
    ),
    ("OSD_DOWN",): (
        Message("OSD down"),
        Message("An OSD is stopped or unreachable, or its disk has failed."),
        Message("Start the OSD. If it stops again, check the disk's SMART data and replace the disk."),
    ),
    ("OSD_HOST_DOWN", "OSD_CHASSIS_DOWN", "OSD_RACK_DOWN", "OSD_ROOM_DOWN", "OSD_DATACENTER_DOWN", "OSD_ROOT_DOWN"): (
        Message("All OSDs of a node down"),
        Message("The node is offline or cannot reach the Ceph network, or its OSDs are stopped."),
        Message("Start the node and its OSDs, or repair its network connection."),
    ),
    ("OSD_NEARFULL", "POOL_NEARFULL"): (
        Message("OSD nearly full"),
        Message("Writes stop as soon as one OSD is full, and a disk failure can fill the others."),
        Message("Add disks, or delete unused volumes and snapshots."),
    ),
    ("OSD_BACKFILLFULL", "POOL_BACKFILLFULL", "PG_BACKFILL_FULL", "PG_RECOVERY_FULL"): (
        Message("No space for recovery"),
        Message("An OSD is too full to accept the data that Ceph needs to move to it."),
        Message("Add disks, or delete unused volumes and snapshots."),
    ),
    ("OSD_FULL",): (
        Message("OSD full"),
        Message("Writes are blocked in every pool that uses this OSD."),
        Message(
            "Add disks, or delete unused volumes and snapshots. To resume writes meanwhile, run "
            "'ceph osd set-full-ratio 0.96', and restore 0.95 afterwards."
        ),
    ),
    ("POOL_FULL", "POOL_NEAR_FULL"): (
        Message("Pool at its limit"),
        Message("Writes are blocked when a pool reaches its quota or one of its OSDs is full."),
        Message("Raise the quota, add disks or delete data."),
    ),
    ("OSDMAP_FLAGS",): (
        Message("Cluster flags set"),
        Message("Flags such as noout, norecover and pause suspend automatic recovery or I/O."),
        Message("Clear the flags when the maintenance is complete."),
    ),
    ("OSD_FLAGS",): (
        Message("OSD flags set"),
        Message("Ceph does not react automatically when these OSDs fail or return."),
        Message("When the maintenance is complete, run 'ceph osd unset-group FLAG NAME'."),
    ),
    (HOST_NOOUT,): (
        Message("Node under maintenance"),
        Message("The node has the noout flag, so Ceph does not move its data while its OSDs are down."),
        Message("Quire clears its own flag afterwards. Clear a manual one with 'ceph osd unset-group noout NODE'."),
    ),
    ("TOO_FEW_OSDS",): (
        Message("Too few OSDs"),
        Message("There are fewer OSDs than the default number of copies."),
        Message("Add disks on at least three nodes."),
    ),
    ("OSD_ORPHAN",): (
        Message("Deleted OSD in the CRUSH map"),
        Message("The removal of an OSD was not completed."),
        Message("Run 'ceph osd crush rm osd.ID'."),
    ),
    (OSD_UNPLACED,): (
        Message("OSD not in the CRUSH map"),
        Message("The OSD gets no data, usually because osd_crush_update_on_start is off."),
        Message("Run 'ceph osd crush add osd.ID WEIGHT host=NODE', with its size in TiB as the weight."),
    ),
    ("OSD_UNREACHABLE",): (
        Message("OSD outside the public network"),
        Message("Clients may be unable to reach the OSD at its address."),
        Message("Compare the node's addresses with public_network in ceph.conf, then restart the OSD."),
    ),
    ("OSD_SLOW_PING_TIME_BACK", "OSD_SLOW_PING_TIME_FRONT", "MON_NETSPLIT"): (
        Message("Ceph network slow or interrupted"),
        Message("Heartbeats between Ceph's daemons are late or lost."),
        Message("Run the network test, and check for packet loss, MTU mismatches and saturated links."),
    ),
    ("SLOW_OPS", "BLUESTORE_SLOW_OP_ALERT", "MDS_SLOW_METADATA_IO", "MDS_SLOW_REQUEST", "MDS_TRIM"): (
        Message("Slow requests"),
        Message("A disk or the network is overloaded or failing, so guests may stall."),
        Message("Check the disks and the network of the affected daemons."),
    ),
    (
        "DEVICE_HEALTH",
        "DEVICE_HEALTH_IN_USE",
        "DEVICE_HEALTH_TOOMANY",
        "OSD_TOO_MANY_REPAIRS",
        "BLUESTORE_SPURIOUS_READ_ERRORS",
        "BLOCK_DEVICE_STALLED_READ_ALERT",
        "DB_DEVICE_STALLED_READ_ALERT",
        "WAL_DEVICE_STALLED_READ_ALERT",
    ): (
        Message("Disk may be failing"),
        Message("A disk has read errors or stalls, or is predicted to fail soon."),
        Message("Check the disk's SMART data and cables, and replace it if necessary."),
    ),
    ("BLUEFS_SPILLOVER",): (
        Message("DB device too small"),
        Message("Some of an OSD's metadata is on its slower data disk."),
        Message("Run 'ceph tell osd.ID compact', or recreate the OSD with a larger DB device."),
    ),
    ("PG_AVAILABILITY",): (
        Message("Some data is unavailable"),
        Message("Too few of its copies are reachable. Guests that access this data hang."),
        Message("Start the OSDs and nodes that are down. Do not wipe their disks or lower min_size."),
    ),
    (POOL_UNPLACED,): (
        Message("Pool has no OSDs"),
        Message("The CRUSH rule of a pool selects no running OSD for some data. Guests that use it hang."),
        Message("Start the OSDs that are down, select the pool's previous CRUSH rule, or add OSDs that it can use."),
    ),
    (POOL_UNDERPLACED,): (
        Message("Pool cannot place all replicas"),
        Message("The CRUSH rule of a pool selects too few OSDs, so Ceph cannot restore a lost replica."),
        Message("Add OSDs that the rule can use or mark them in, or edit the pool and select another rule."),
    ),
    ("PG_DEGRADED",): (
        Message("Reduced redundancy"),
        Message("Some data has fewer copies than configured, usually because an OSD is or was down."),
        Message("Start or replace the OSDs that are down, and let the recovery finish before stopping others."),
    ),
    ("PG_DAMAGED", "OSD_SCRUB_ERRORS"): (
        Message("Damaged copies found"),
        Message("Some copies differ or cannot be read, often because of a failing disk."),
        Message("Check the disks of the affected placement groups, then run 'ceph pg repair PG'."),
    ),
    ("OBJECT_UNFOUND",): (
        Message("Latest data not found"),
        Message("No running OSD has the newest version of some objects."),
        Message("Start the OSDs that are down. If their disks are lost, restore the affected guests from a backup."),
    ),
    ("OBJECT_MISPLACED",): (
        Message("Data is being rebalanced"),
        Message("Ceph moves data after OSDs are added or removed."),
        Message("Wait until it has finished."),
    ),
    ("PG_NOT_SCRUBBED", "PG_NOT_DEEP_SCRUBBED"): (
        Message("Scrubs overdue"),
        Message("Some data was not verified on schedule, because of high load, a recovery or a flag."),
        Message("Clear the flags noscrub and nodeep-scrub, or start a deep scrub."),
    ),
    (
        "TOO_FEW_PGS",
        "TOO_MANY_PGS",
        "POOL_TOO_FEW_PGS",
        "POOL_TOO_MANY_PGS",
        "MANY_OBJECTS_PER_PG",
        "POOL_PG_NUM_NOT_POWER_OF_TWO",
        "SMALLER_PGP_NUM",
    ): (
        Message("Unsuitable number of placement groups"),
        Message("Too few spread the data unevenly, and too many waste memory."),
        Message("Edit the pool and turn on its autoscaler."),
    ),
    ("POOL_TARGET_SIZE_BYTES_OVERCOMMITTED", "POOL_HAS_TARGET_SIZE_BYTES_AND_RATIO"): (
        Message("Invalid pool target size"),
        Message("The target size exceeds the capacity, or conflicts with a target ratio."),
        Message("Lower or clear the pool's target size."),
    ),
    ("POOL_NO_REDUNDANCY",): (
        Message("Pool without redundancy"),
        Message("The pool keeps one copy, so any disk failure loses data."),
        Message("Edit the pool and set its size to 3."),
    ),
    ("POOL_APP_NOT_ENABLED",): (
        Message("Pool without an application"),
        Message("The pool is not marked for use by RBD or CephFS."),
        Message("For guest disks, run 'ceph osd pool application enable POOL rbd'."),
    ),
    ("LARGE_OMAP_OBJECTS",): (
        Message("Large index objects"),
        Message("A very large directory or bucket index slows down its OSDs."),
        Message("Search Ceph's log for 'Large omap object', and split that directory or bucket."),
    ),
    ("RECENT_CRASH", "RECENT_MGR_MODULE_CRASH"): (
        Message("Daemon crashed recently"),
        Message("Ceph reports a crash for two weeks, even if the daemon is running again."),
        Message("Review the crashes with 'ceph crash ls-new', then run 'ceph crash archive-all'."),
    ),
    ("DAEMON_OLD_VERSION",): (
        Message("Mixed Ceph versions"),
        Message("Some daemons have not been updated, or not been restarted since their update."),
        Message("Update all nodes, then restart the monitors, managers, OSDs and metadata servers, in that order."),
    ),
    ("OSD_UPGRADE_FINISHED",): (
        Message("Upgrade not finalized"),
        Message("All OSDs run the new release, but Ceph still accepts older ones."),
        Message("Run 'ceph osd require-osd-release RELEASE' with the name of the new release."),
    ),
    ("MDS_ALL_DOWN", "FS_WITH_FAILED_MDS"): (
        Message("CephFS unavailable"),
        Message("A file system lacks a metadata server, and no standby can take over."),
        Message("Start a metadata server, or create one on another node."),
    ),
    ("FS_DEGRADED",): (
        Message("CephFS degraded"),
        Message("File access pauses until another metadata server has taken over."),
        Message("If this lasts more than a few minutes, read the logs of the metadata servers."),
    ),
    ("MDS_INSUFFICIENT_STANDBY", "MDS_UP_LESS_THAN_MAX"): (
        Message("Too few metadata servers"),
        Message("CephFS needs an active metadata server, and a standby to survive its failure."),
        Message("Start a metadata server, or create one on another node."),
    ),
    ("MDS_DAMAGE", "MDS_READ_ONLY"): (
        Message("CephFS metadata error"),
        Message("A metadata server could not read or write its data."),
        Message("Resolve any OSD problems first, then follow Ceph's guide to CephFS disaster recovery."),
    ),
    ("MDS_CLIENT_RECALL", "MDS_CLIENT_LATE_RELEASE", "MDS_CLIENT_OLDEST_TID", "MDS_CACHE_OVERSIZED"): (
        Message("CephFS cache not released"),
        Message("A client is overloaded or keeps too many files open."),
        Message("Check the client and remount its file system, or raise mds_cache_memory_limit."),
    ),
}
TEXTS = {code: texts for codes, texts in _TEXTS.items() for code in codes}
GROUPS = {code: codes[0] for codes in _TEXTS for code in codes}
