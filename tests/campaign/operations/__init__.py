from tests.campaign.operations import configuration, guests, maintenance, membership
from tests.campaign.operations.table import OPERATIONS

__all__ = ["OPERATIONS", "configuration", "guests", "maintenance", "membership"]
