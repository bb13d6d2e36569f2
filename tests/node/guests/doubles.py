"""Stand-ins for the dependencies of the guest services, for tests that are about something else."""

from cluster.node.guest_networks.vlans import VlanBridges
from cluster.node.guests.runtime.capacity import Room
from cluster.storage.bandwidth import BandwidthLimits

ANY_ROOM = Room(lambda: None, lambda storage: None)
NO_LIMITS = BandwidthLimits(lambda path: None, lambda user, path, privilege: False)
SIMULATED_VLANS = VlanBridges(is_real=False, vnets=None, unmanaged=None)


class LocalImages:
    """Every image is on the node already."""

    def storage(self, wish):
        return wish.storage

    async def bring(self, task, wish):
        return wish


async def unguarded(guest_id):
    pass


async def no_secrets(image):
    pass
