"""Access to a provider's zones from the command line, without a cluster.

A provider supports this by defining `ZONE_ACCESS` in a module named `zone_access`. That module is separate from the
provider's registration with the manager, because `dns-api ownership` must work without the libraries that controllers
need.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Any, Protocol, override

from controllers.providers.shared.source_zone import SourceZone
from lib.kube.objects import Manifest, ResourceRef
from ownership.backends.protocol import Backend


class MissingCredentialsError(Exception):
    """The user's environment lacks a credential. The message names it."""


class ZoneBackend(Backend, Protocol):
    """A command's connection to one zone at a DNS service."""

    async def read_zone(self) -> SourceZone:
        """Return all records of the zone. Raises BackendError."""


@dataclass(frozen=True, slots=True)
class CloudZone:
    """A zone in the user's account. `detail` tells zones with the same domain apart, such as `private`."""

    id: str
    domain: str
    detail: str


@dataclass(frozen=True, slots=True)
class AccountName:
    """An account at a `vendor`, such as AWS. Its `name` can change, and so is not compared."""

    vendor: str
    id: str
    name: str = field(default="", compare=False)

    @override
    def __str__(self) -> str:
        return f'{self.vendor} account "{self.name}" ({self.id})' if self.name else f"{self.vendor} account {self.id}"


@dataclass(frozen=True, slots=True)
class CloudAccount:
    """The user's account, and the contents of an identity and a ZoneClass that lead to that account.

    Attributes:
        identity_spec: The identity's spec, without the reference to a Secret.
        parameters: The ZoneClass parameters that the adopted zone requires.
        token: The API token to store in a Secret. None if the manager uses its own credentials.
    """

    name: AccountName
    identity_kind: ResourceRef
    identity_spec: Mapping[str, Any] = field(default_factory=dict)
    parameters: Mapping[str, Any] = field(default_factory=dict)
    token: str | None = field(default=None, repr=False)


@dataclass(frozen=True, slots=True)
class CloudAccess:
    """How commands find a zone by its domain, and connect a zone that has no ZoneClass.

    `read_account` takes the ID of the zone to adopt, if any. Both functions use the user's own credentials, and raise
    MissingCredentialsError or BackendError. `account_of` returns the account that a stored identity names, if any.
    """

    title: str
    list_zones: Callable[[], Awaitable[Sequence[CloudZone]]]
    read_account: Callable[[str | None], Awaitable[CloudAccount]]
    account_of: Callable[[Manifest], AccountName | None]


@dataclass(frozen=True, slots=True)
class ZoneAccess:
    """How the commands `zone import`, `migrate` and `ownership` reach a zone at one provider.

    The commands get a flag `--<provider> ZONE`, whose help text is `help`. `open` takes a zone ID and connects with
    the user's own credentials. `open` raises MissingCredentialsError if the user has none.
    """

    help: str
    open: Callable[[str], AbstractAsyncContextManager[ZoneBackend]]
    cloud: CloudAccess | None = None
