"""The lifetime of the site's ticket and privilege caches. With the real two seconds, a result depends on timing."""

import math

from datacenter.access import rights, tickets

EXPIRED_S = -1.0
FOREVER_S = math.inf


def set_lifetime(patch, seconds):
    for module in (rights, tickets):
        patch.setattr(module, "KEPT_SECONDS_MAX", seconds)
