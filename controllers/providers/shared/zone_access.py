"""Access to a provider's zones from the command line, without a cluster.

A provider offers it by defining `ZONE_ACCESS` in a module named `zone_access`. It is not part of the registration,
because `dns-api ownership` must work without the libraries that controllers need.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Protocol

from controllers.providers.shared.source_zone import SourceZone
from ownership.backends.protocol import Backend


class MissingCredentialsError(Exception):
    """The user's environment lacks a credential. The message names it."""


class ZoneBackend(Backend, Protocol):
    """A command's connection to one zone at a DNS service."""

    async def read_zone(self) -> SourceZone:
        """Return all records of the zone. Raises BackendError."""


@dataclass(frozen=True, slots=True)
class ZoneAccess:
    """The flag `--<provider> ZONE_ID` of `zone import`, `migrate` and `ownership`.

    `open` receives the ID and uses the user's own credentials. It raises MissingCredentialsError.
    """

    help: str
    open: Callable[[str], AbstractAsyncContextManager[ZoneBackend]]
