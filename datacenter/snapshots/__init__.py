"""The Snapshots page: all snapshots of the cluster, and the snapshot schedules."""
