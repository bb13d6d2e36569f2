"""The manual: its commands work as described, and it builds as a site."""
