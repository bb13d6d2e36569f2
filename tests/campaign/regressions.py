"""The cells that have found defects, each with the advice that it must carry out. CI runs those that have one."""

REGRESSIONS = {
    "join+off": "",  # the returning node had an outdated corosync.conf, and a healthy one withdrew for it
    "write+not-listed": "not-listed",
    "edit-corosync-conf+boots-with-wrong-clock": "",
    "join+corosync-broken": "no-corosync",  # the new node withdrew for the broken one
    "write+renumbered-by-hand": "",  # the edited file was replaced by the earlier version
    "write+all-addresses-changed": "address-changed",
    "edit-corosync-conf+repaired-by-mistake": "",  # the typo stopped the majority, and the edit was reverted
    "write+invalid-edit": "",  # the invalid file spread to every node
    "migrate-disks+clock-minutes-ahead": "",  # streams between the nodes were refused
    "rotate-keys+restored-afterwards": "",  # revoked keys and tokens became valid again
    "rotate-keys+earlier-disk": "keys-refused",
    "write+boots-without-web-port": "synchronizing",
    "write+partition": "no-quorum",
    "write+disk-full-at-boot": "disk-full",  # the daemon exited
    "write+failing-disk": "store-error",
    "edit-corosync-conf+disk-full": "",  # an internal error hid the cause
    "join+unloaded-edit": "",  # one member did not know the new node, and the ring never settled
    "join+daemon-stopped": "",  # the same with a member whose corosync ran without its daemon
    "write+port-changed-by-hand": "",  # the rebooted node used another port than the others
    "delete-guest+clock-weeks-behind": "",  # the guest was purged from the trash
    "migrate-ha+restored-afterwards": "",  # the guest ran twice
    "write+partial-partition": "withdrawn",
    "remove+off": "removed",
}
