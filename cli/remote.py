"""The `--<provider> ZONE_ID` flags, with which a command opens a zone at a DNS service."""

from __future__ import annotations

from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field, make_dataclass
from typing import TYPE_CHECKING, Annotated

import typer

from controllers.providers.shared.source_zone import SourceZone
from controllers.providers.shared.zone_access import MissingCredentialsError, ZoneBackend
from operations.imports.zone_access import ZONE_ACCESS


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
