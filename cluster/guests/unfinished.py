"""The record of a pending operation, kept in the guest's config for as long as the operation runs. Pure.

Recovery reads from it the task, the volumes that are not yet or no longer in use, and the snapshot concerned.
"""

from __future__ import annotations

from collections.abc import Iterable

from cluster.guests.config import GuestConfig, Values

SECTION = "unfinished"
IMAGES, TASK, SNAPSHOT = "unfinished-images", "unfinished-task", "unfinished-snapshot"
SOURCE, PAUSE = "unfinished-source", "unfinished-pause"  # clone: the source VM, and whether it was paused
# Migration: the target node, the volumes' names there, and the guest's run state at the start.
# On the target, SOURCE is the source node. For a container, PAUSE is the deadline of its shutdown.
TARGET, COPIES, RUN = "unfinished-target", "unfinished-copies", "unfinished-run"
# Backup or restore: the kind of operation, the archive's storage or directory, and the node's temporary directory.
# RUN and PAUSE give the run state to return to.
BACKUP, ARCHIVE, BUFFER = "unfinished-backup", "unfinished-archive", "unfinished-buffer"
LIVE = "live"  # the value of BACKUP while a restored VM's disks still read from the backup
LIMIT = "unfinished-limit"  # a live restore's bandwidth limit in KiB/s, or 0
ROLLBACK = "unfinished-rollback"  # a container's config has returned to SNAPSHOT, and its pool volumes must follow
KEPT = "unfinished-kept"  # the keys that a rollback leaves as they are
DISK = "unfinished-disk"  # the only disk that a template conversion makes a base image
USES = "unfinished-uses"  # existing volumes that the operation copies or attaches
FOR_GUEST = "unfinished-for"  # this guest is only locked on behalf of an operation on that one
SKIPPED = "unfinished-skipped"  # the lock that `skiplock` has set aside, and that returns at the end
IDLE_LOCK = "any idle lock"  # among the locks to ignore, stands for each one that `has_idle_lock` accepts
_STATE_LOCKS = ("suspended", "mounted")  # they protect saved RAM and mounted volumes


def has_idle_lock(config: GuestConfig) -> bool:
    """Whether the lock was set by hand or imported. That of a running or interrupted operation has a record."""
    return config.main.get("lock") not in (None, *_STATE_LOCKS) and read(config) is None


def begin(config: GuestConfig, lock: str, images: Iterable[str] = (), task: str = "", snapshot: str = "") -> None:
    """`images` are volumes that are about to be created, or to be deleted at the end."""
    config.main["lock"] = lock
    before = config.special.get(SECTION, {})
    note = {IMAGES: ",".join(images), TASK: task or before.get(TASK, ""), SNAPSHOT: snapshot}
    config.special[SECTION] = {key: value for key, value in note.items() if value or key == IMAGES}


def read(config: GuestConfig) -> Values | None:
    return config.special.get(SECTION)


def get(config: GuestConfig, key: str) -> str:
    return (read(config) or {}).get(key, "")


def copies(config: GuestConfig) -> dict[str, str]:
    """The target's name for each volume that a migration transfers."""
    here, there = (filter(None, get(config, key).split(",")) for key in (IMAGES, COPIES))
    return dict(zip(here, there, strict=False))


def images(config: GuestConfig) -> list[str]:
    """The recorded volumes that neither the guest nor one of its snapshots uses."""
    volumes = (read(config) or {}).get(IMAGES, "")
    used = [value for values in (config.main, config.pending, *config.snapshots.values()) for value in values.values()]
    return [volume for volume in volumes.split(",") if volume and not any(volume in value.split(",") for value in used)]


def volumes(config: GuestConfig) -> list[str]:
    """Every volume that the operation creates, reads or deletes."""
    return [volume for key in (IMAGES, COPIES, USES) for volume in get(config, key).split(",") if volume]


def note_pause(config: GuestConfig) -> None:
    config.special[SECTION][PAUSE] = "1"


def decide(config: GuestConfig) -> None:
    """Changes the config, so that an earlier change with an unknown outcome can no longer take effect."""
    config.main["lock"] = "cleanup"


def rolled_back(config: GuestConfig) -> None:
    config.special[SECTION].pop(ROLLBACK, "")


def forget_target(config: GuestConfig) -> None:
    (read(config) or {}).pop(TARGET, "")


def close(config: GuestConfig) -> list[str]:
    """Returns `images`. If there are any, the config is changed, so that an earlier change with an unknown outcome can
    no longer attach them."""
    if left := images(config):
        config.main["lock"] = "cleanup"
    return left


def end(config: GuestConfig) -> None:
    config.main.pop("lock", None)
    if skipped := config.special.pop(SECTION, {}).get(SKIPPED):
        config.main["lock"] = skipped


def is_live_restore(config: GuestConfig) -> bool:
    return get(config, BACKUP) == LIVE


def abandon(config: GuestConfig) -> None:
    """For an outdated record. Resuming it could start the guest, or delete images that have since become its disks.

    A live restore keeps its lock, because the disks may still depend on the backup."""
    lock = "backup" if is_live_restore(config) else "suspended" if get(config, RUN) == "suspended" else ""
    end(config)
    config.main |= {"lock": lock} if lock else {}
