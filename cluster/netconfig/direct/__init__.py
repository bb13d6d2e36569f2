"""Configures interfaces directly with iproute2: for ifupdown, which cannot reload, and for hosts without a manager."""
