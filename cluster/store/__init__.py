"""A replica's stable storage in SQLite (start at `disk.py`), its history, recovery and export, and the FUSE mount."""
