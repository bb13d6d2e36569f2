"""The lifetime of the site's access caches. With the real two seconds, a result depends on timing."""

import math

from datacenter.access import cookie, rights, tickets

EXPIRED_S = -1.0
FOREVER_S = math.inf


def set_lifetime(patch, seconds):
    for module in (cookie, rights, tickets):
        patch.setattr(module, "KEPT_SECONDS_MAX", seconds)
