"""Collects and publishes the state and usage of guests."""
