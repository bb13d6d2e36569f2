"""The page Datacenter → ACME."""
