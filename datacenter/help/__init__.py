"""Serves the manual, and leads each page and dialog to its section."""
