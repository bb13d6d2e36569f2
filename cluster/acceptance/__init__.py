"""The acceptance test: its guest, its decisions and its report. Pure."""
