"""Graphical and text consoles of guests."""
