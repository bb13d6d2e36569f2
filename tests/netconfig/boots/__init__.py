"""Checks that an edited interfaces file boots into the state that the change produced in the running system."""
