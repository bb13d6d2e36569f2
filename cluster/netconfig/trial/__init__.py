"""Applies a network change on trial: the journal, the checks, and rollback by processes other than the daemon."""
