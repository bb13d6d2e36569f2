"""The table of operations, with one module for each subject. `table.py` says how to write one."""

from tests.campaign.operations import configuration, guests, maintenance, membership
from tests.campaign.operations.table import OPERATIONS

__all__ = ["OPERATIONS", "configuration", "guests", "maintenance", "membership"]
