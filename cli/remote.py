"""The `--<provider> ZONE_ID` flags, with which a command opens a zone at a DNS service."""

from __future__ import annotations

import pkgutil
from collections.abc import Iterator
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field, make_dataclass
from importlib import import_module
from importlib.util import find_spec
from typing import TYPE_CHECKING, Annotated, Final

import typer

from controllers import providers
from controllers.providers.shared import zone_access
from controllers.providers.shared.source_zone import SourceZone
from controllers.providers.shared.zone_access import MissingCredentialsError, ZoneAccess, ZoneBackend


def _find_zone_access() -> Iterator[tuple[str, ZoneAccess]]:
    for package in pkgutil.iter_modules(providers.__path__):
        module = f"{providers.__name__}.{package.name}.zone_access"
        if package.ispkg and module != zone_access.__name__ and find_spec(module):
            yield package.name, import_module(module).ZONE_ACCESS


ZONE_ACCESS: Final = dict(_find_zone_access())
"""By the `name` of the provider's registration, which is also that of its package."""
REMOTE_FLAGS: Final = tuple(f"--{name}" for name in ZONE_ACCESS)


@dataclass(frozen=True, slots=True)
class RemoteZone:
    provider: str
    zone_id: str

    def open(self) -> AbstractAsyncContextManager[ZoneBackend]:
        """Connect with the user's own credentials. Raises typer.BadParameter, and BackendError on entry."""
        try:
            return ZONE_ACCESS[self.provider].open(self.zone_id)
        except MissingCredentialsError as error:
            raise typer.BadParameter(str(error), param_hint=f"--{self.provider}") from error

    async def read(self) -> SourceZone:
        async with self.open() as backend:
            return await backend.read_zone()


class _RemoteFlags:
    @property
    def zones(self) -> list[RemoteZone]:
        """The zones that the user named."""
        return [RemoteZone(name, zone_id) for name, zone_id in vars(self).items() if zone_id]


if TYPE_CHECKING:
    RemoteFlags = _RemoteFlags
else:  # An option group for `with_option_groups`.
    _fields = [
        (name, Annotated[str | None, typer.Option(metavar="ZONE_ID", help=access.help)], field(default=None))
        for name, access in ZONE_ACCESS.items()
    ]
    RemoteFlags = make_dataclass("RemoteFlags", _fields, bases=(_RemoteFlags,), frozen=True)
