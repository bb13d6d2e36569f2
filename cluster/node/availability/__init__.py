"""The daemon's services for high availability."""
