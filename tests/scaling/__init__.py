"""Counts the work of every endpoint and page at two cluster sizes."""
