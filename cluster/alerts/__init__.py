"""Alert conditions, and which node sends which notification. Pure; the service is `cluster/node/alerts/`."""
