"""Checks that the files of a backup are complete. Other hosts can write to a backup storage, so they are untrusted."""
