"""Guest backups on a node: backup runs, restores, restore tests, file restore and pruning."""
