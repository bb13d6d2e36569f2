"""Snapshots across guests: the list with its sizes, bulk deletion, and schedules."""
