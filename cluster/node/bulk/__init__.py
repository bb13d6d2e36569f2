"""Bulk actions on the guests of the whole cluster."""
