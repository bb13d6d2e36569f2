"""/nodes/{node}/network: a host's interfaces and their pending changes."""

from __future__ import annotations

from datacenter.api.endpoint import Endpoint

ENDPOINTS: tuple[Endpoint, ...] = ()
