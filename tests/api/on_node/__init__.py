"""API calls that a real daemon answers."""
