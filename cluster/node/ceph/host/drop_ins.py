"""Additions to Debian's units. They are written when Quire creates a daemon, and keep working without Quire."""

from __future__ import annotations

from pathlib import Path

from cluster.ceph.maps import Kind

UNITS, MANAGER_PATH = Path("/etc/systemd/system"), Path("/etc/ceph/mgr-python")

# The choice is made at each import, because after a release upgrade the manager starts before Quire.
BCRYPT = """\
# Written by Quire. Every module of Ceph's manager imports bcrypt, which in Debian 13 refuses subinterpreters.
# This loads the real bcrypt, and stays in its place only if that fails. Only dashboard passwords need it.
import os
import sys
from importlib import machinery, util

_placeholder = sys.modules[__name__]
_spec = machinery.PathFinder.find_spec(__name__, [each for each in sys.path if each != os.path.dirname(__file__)])
try:
    if _spec:
        sys.modules[__name__] = util.module_from_spec(_spec)
        _spec.loader.exec_module(sys.modules[__name__])
except ImportError:
    sys.modules[__name__] = _placeholder
    # The same release files a crash report for each module without NOTIFY_TYPES, which causes a health warning.
    if _ceph := sys.modules.get("ceph_module"):
        _ceph.BaseMgrModule = type("BaseMgrModule", (_ceph.BaseMgrModule,), {"NOTIFY_TYPES": []})
"""
_MANAGER = f"""\
# Written by Quire. See {MANAGER_PATH}/bcrypt.py.
[Service]
Environment=PYTHONPATH={MANAGER_PATH}
# The manager also imports modules that are off. On Debian 13, this one fails and leaves a crash report.
Environment=CEPH_ARGS=--mgr_disabled_modules=restful
"""
_MONITOR = """\
# Written by Quire. Keep retrying if the monitor's address appears late in the boot.
[Unit]
StartLimitIntervalSec=0
"""
_VOLUME = """\
# Written by Quire.
[Service]
# ceph-volume relies on LVM's autoactivation, which lvm.conf may restrict.
ExecStartPre=-/bin/sh -c 'lvchange --activate y "@ceph.osd_fsid=$${0#lvm-*-}"' %i
# An encrypted OSD gets its key from the monitors. With this many tries, waiting for them ends in the unit's timeout and
# a restart, instead of a success without an OSD. A missing disk still ends the unit within minutes.
Environment=CEPH_VOLUME_SYSTEMD_TRIES=40
Restart=on-failure
RestartSec=10
"""
_AFTER_MONITOR = """\
# Written by Quire. Stop before this host's monitor, so that signing off does not wait for an election.
[Unit]
After=ceph-mon.target
"""
FILES: dict[Kind, dict[Path, str]] = {
    "mon": {UNITS / "ceph-mon@.service.d/quire.conf": _MONITOR},
    "mgr": {MANAGER_PATH / "bcrypt.py": BCRYPT, UNITS / "ceph-mgr@.service.d/quire.conf": _MANAGER},
    "osd": {
        UNITS / "ceph-volume@.service.d/quire.conf": _VOLUME,
        UNITS / "ceph-osd@.service.d/quire.conf": _AFTER_MONITOR,
    },
    "mds": {UNITS / "ceph-mds@.service.d/quire.conf": _AFTER_MONITOR},
}
