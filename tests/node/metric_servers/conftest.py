"""The standalone node of the API tests."""

from tests.api.on_node.conftest import site

__all__ = ["site"]
