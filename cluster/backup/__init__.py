"""Backup logic: schedules, retention, jobs and contents. Only `archives/` and `restore_vm/` do I/O."""
