"""/nodes/{node}/sdn: the state of the virtual networks on a node."""

from __future__ import annotations

from datacenter.api.endpoint import Endpoint

ENDPOINTS: tuple[Endpoint, ...] = ()
