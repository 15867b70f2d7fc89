"""The `--<provider> ZONE` flags, with which a command opens a zone at a DNS service."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, make_dataclass
from typing import TYPE_CHECKING, Annotated

import typer

from controllers.providers.shared.source_zone import SourceZone
from controllers.providers.shared.zone_access import MissingCredentialsError, ZoneBackend
from dns_api.cli.flags import as_usage_error
from dns_api.operations.read.zone_access import ZONE_ACCESS, resolve_zone_id


@dataclass(frozen=True, slots=True)
class RemoteZone:
    """A zone as the user named it. For a cloud provider, `zone_id` can also be a domain."""

    provider: str
    zone_id: str

    @asynccontextmanager
    async def open(self) -> AsyncIterator[ZoneBackend]:
        """Connect with the user's own credentials. Raises typer.BadParameter or BackendError."""
        with as_usage_error(f"--{self.provider}", MissingCredentialsError):
            opening = ZONE_ACCESS[self.provider].open(await resolve_zone_id(self.provider, self.zone_id))
        async with opening as backend:
            yield backend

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
        (name, Annotated[str | None, typer.Option(metavar="ZONE", help=access.help)], field(default=None))
        for name, access in ZONE_ACCESS.items()
    ]
    RemoteFlags = make_dataclass("RemoteFlags", _fields, bases=(_RemoteFlags,), frozen=True)
