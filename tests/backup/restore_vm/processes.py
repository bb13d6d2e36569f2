"""Finds the file restore VMs of a daemon."""

import contextlib

import psutil


def vms_of(pid):
    found = []
    for child in psutil.Process(pid).children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):  # workers come and go
            if child.name().startswith("qemu-system") and "quire-file-restore" in child.cmdline():
                found.append(child)
    return found
