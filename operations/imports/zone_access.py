"""The DNS services whose zones can be read with the credentials of the user."""

from __future__ import annotations

import pkgutil
from collections.abc import Iterator
from importlib import import_module
from importlib.util import find_spec
from typing import Final

from controllers import providers
from controllers.providers.shared import zone_access
from controllers.providers.shared.zone_access import ZoneAccess


def _find_zone_access() -> Iterator[tuple[str, ZoneAccess]]:
    for package in pkgutil.iter_modules(providers.__path__):
        module = f"{providers.__name__}.{package.name}.zone_access"
        if package.ispkg and module != zone_access.__name__ and find_spec(module):
            yield package.name, import_module(module).ZONE_ACCESS


ZONE_ACCESS: Final = dict(_find_zone_access())
"""By the `name` of the provider's registration, which is also that of its package."""
REMOTE_FLAGS: Final = tuple(f"--{name}" for name in ZONE_ACCESS)
