"""Descriptions of VMs from other hypervisors, and the settings that they become. Pure."""
