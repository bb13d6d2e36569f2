"""Generates the reference tables of the manual from the code. MkDocs calls `hooks.py`."""
