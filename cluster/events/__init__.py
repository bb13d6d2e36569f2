"""Which events to record, their causes, and network partitions. Pure; the service is `cluster/node/events/`."""
