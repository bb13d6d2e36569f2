"""Backup archives on a storage: writing, reading and browsing them."""
