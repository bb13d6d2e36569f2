"""Sends this node's metrics to InfluxDB and Graphite. Only `loader.py` is imported until a server is configured."""
