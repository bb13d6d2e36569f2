"""This node's store: the driver that performs its replica's effects, its request handlers, health checks and mount."""
