"""Scheduled backup jobs."""
