"""Backup logic: schedules, retention, jobs, and what a backup contains. Only `archives/` does I/O."""
