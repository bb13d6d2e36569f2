"""ACME accounts and plugins, and ordering and renewing this node's certificate."""
