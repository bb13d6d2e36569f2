"""Endpoints for the status of the cluster and its nodes: metrics, tasks, logs and alerts."""
