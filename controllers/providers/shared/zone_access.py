"""Access to a provider's zones from the command line, without a cluster.

A provider supports this by defining `ZONE_ACCESS` in a module named `zone_access`. That module is separate from the
provider's registration with the manager, because `dns-api ownership` must work without the libraries that controllers
need.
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
    """How the commands `zone import`, `migrate` and `ownership` reach a zone at one provider.

    The commands get a flag `--<provider> ZONE_ID`, whose help text is `help`. `open` takes that ID and connects with
    the user's own credentials. `open` raises MissingCredentialsError if the user has none.
    """

    help: str
    open: Callable[[str], AbstractAsyncContextManager[ZoneBackend]]
