"""Tests of the engines. `contract.py` applies to every implementation."""

import pytest

pytest.register_assert_rewrite("tests.engine.contract")
