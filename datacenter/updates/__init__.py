"""The page Datacenter → Updates."""
