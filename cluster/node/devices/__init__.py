"""Passthrough on this node: assigning devices and huge pages to VMs, and the handlers for resource mappings."""
