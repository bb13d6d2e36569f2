"""Prepares the interpreter for `runnode` and `runweb`, whose start consists almost entirely of imports.

docs/decisions/daemon.md explains the approach, and `tests/test_start.py` checks what a running node has loaded.
"""

from __future__ import annotations

import gc
import importlib
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType
from typing import Any

import django

from quire import lazy_dataclasses


def prepare() -> None:
    """Call this before importing the site or the daemon."""
    gc.disable()  # until `datacenter.web.garbage.freeze_heap`
    lazy_dataclasses.install()
    if "django.http" not in sys.modules:
        _import_django_without_orm()


def _import_django_without_orm() -> None:
    """The site has no database, but two of Django's own modules would load the ORM."""
    with _stub("django.core.serializers.json", DjangoJSONEncoder=_json_encoder):
        importlib.import_module("django.http")
    # Only `View` is needed, but the package's `__init__` imports the model views.
    with _stub("django.views.generic", __path__=[f"{django.__path__[0]}/views/generic"]) as generic:
        vars(generic)["View"] = importlib.import_module("django.views").View
        importlib.import_module("django.views.i18n")


def _json_encoder(**options: Any) -> Any:
    """The default of `JsonResponse`. It loads the ORM, so views pass `encoder=JSONEncoder`."""
    return importlib.import_module("django.core.serializers.json").DjangoJSONEncoder(**options)


@contextmanager
def _stub(name: str, **attributes: Any) -> Iterator[ModuleType]:
    """Replace a module within the block. A later import loads the real one."""
    module = sys.modules[name] = ModuleType(name)
    vars(module).update(attributes)
    try:
        yield module
    finally:
        del sys.modules[name]
