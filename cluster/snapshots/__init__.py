"""Snapshot schedules: their file, when they are due, and what their retention deletes. Pure."""
