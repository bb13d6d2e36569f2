"""Scheduled backup jobs and restore tests on a node."""
