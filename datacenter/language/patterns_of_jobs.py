"""What the daemon says about backup jobs, schedules and retention."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

OF_JOBS: tuple[str, ...] = (
    _("Backup job failed"),
    _("Guests without a verified backup"),
    _("Replication failed"),
    _("HA guest not running"),
    _("HA failover not possible"),
    _("The backup job {job} failed on {name}: {rest}"),
    _("Guests on {name} without a verified backup: {who}."),
    _("The job {job} is already running on {name}."),
    _("{job} never runs because its schedule is invalid."),
    _("A schedule has at most {n} characters."),
    _("A schedule needs a weekday, a date or a time, as in mon..fri 21:00."),
    _("A schedule is weekdays, a date and a time, in this order, as in sat *-1..7 15:00."),
    _("'{word}' is not a weekday. Use mon, tue, wed, thu, fri, sat or sun."),
    _("'{word}' does not fit here: this part of a schedule goes from {n_first} to {n_last}."),
    _("The range {word} ends before it begins."),
    _("{option} must be a whole number of at least 0."),
    _("Is already used by another job."),
    _("Must begin with a letter, and have 2 to 50 letters, digits, - and _."),
    _("Must be a storage that holds backups."),
    _("Must be guest IDs separated by commas."),
    _("Select guests, a pool, a tag or all guests."),
    _("Enter a reason of at most {n} characters."),
    _("The cluster configuration contains secrets, so only root@pam can configure its backup."),
    _("The cluster configuration contains secrets, and {path} cannot restrict a file to root."),
    _("The cluster configuration was not backed up."),
    _("The cluster configuration was backed up to {path}."),
    _("Retention removes {file}."),
    _("The cluster is simulated: nothing is written."),
    _("Older backups are hidden. Open a guest's Backup section to see all of its backups."),
)
