"""The composition root: constructs the services and their handlers."""
