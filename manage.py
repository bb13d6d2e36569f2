#!/usr/bin/env python3
"""Django's command line for Quire: `runnode` starts a node, `check` looks at the site's settings."""

import gc
import os
import sys

if __name__ == "__main__":
    gc.disable()  # until everything is loaded: `datacenter/web/garbage.py`
    if sys.argv[1:2] == ["runnode"]:
        from cluster import compiled

        compiled.use()
    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "datacenter.settings")
    from django.core.management import execute_from_command_line

    execute_from_command_line(sys.argv)
