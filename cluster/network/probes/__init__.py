"""The network test: which networks are probed, and what the results mean. Pure."""
