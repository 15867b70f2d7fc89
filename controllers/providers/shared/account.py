"""Read-only access to the zones that an external-dns instance manages, using the user's own credentials.

Commands use this to prepare a migration from external-dns. A provider supports that by defining `open_account(flags,
namespace)` in a module named `account`. The function returns an asynchronous context manager that yields an `Account`.
`namespace` is the namespace in which dns-api will be installed.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from controllers.providers.shared.lifecycle.abilities import unadjusted
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteZone
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Backend
from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import Backend as OwnershipBackend


class SettingError(Exception):
    """A setting of external-dns is missing or unusable. The message names the setting and says how to fix it."""


class ExternalDnsFlags:
    """The flags of an external-dns instance, by name without the leading dashes.

    A value of None means that the flag is set, but that its value cannot be read. The methods raise SettingError for
    such a flag.
    """

    def __init__(self, values: Mapping[str, Sequence[str | None]]) -> None:
        self.values = values

    def get_all(self, name: str) -> list[str]:
        values = self.values.get(name, ())
        if None in values:
            variable = f"EXTERNAL_DNS_{name.upper().replace('-', '_')}"
            raise SettingError(f"the value of --{name} cannot be read; set {variable} in your environment")
        return [each for each in values if each]

    def get(self, name: str, default: str = "") -> str:
        return (self.get_all(name) or [default])[-1]

    def require(self, name: str) -> list[str]:
        if values := self.get_all(name):
            return values
        raise SettingError(f"external-dns has no --{name}; append `-- --{name}=VALUE` to this command")

    def is_on(self, name: str) -> bool:
        return self.get(name).lower() in ("true", "t", "1")


@dataclass(frozen=True, slots=True)
class ListedZone:
    """The records that were read from one zone, and the provider's helpers for planning changes to the records.

    `ownership` gives access to the zone's ownership records. `adjust` returns items as the DNS service would store
    them.
    """

    remote: RemoteZone
    listing: Listing
    ownership: OwnershipBackend
    adjust: Callable[[Sequence[Item]], Awaitable[Sequence[Item]]] = unadjusted


@dataclass(frozen=True, slots=True)
class AccountZone:
    """One zone in an account at a DNS service.

    Attributes:
        id: The service's ID of the zone. Empty if the provider finds zones by their domain.
        read: Lists the zone's records. Raises ProviderError or BackendError.
        unsupported: Why dns-api cannot manage the zone, and what to do instead. Empty if dns-api can.
        is_private: Whether the zone needs a ZoneClass with the parameter `zoneType: Private`.
    """

    domain: Fqdn
    id: str
    read: Callable[[], Awaitable[ListedZone]]
    unsupported: str = ""
    is_private: bool = False


@dataclass(frozen=True, slots=True)
class Account:
    """The zones in an account at a DNS service, and the settings that dns-api needs in order to manage them.

    Attributes:
        identity: The spec of the identity to create, such as a Route53Identity. Empty if the provider has no
            identities.
        endpoint: The connection settings for the webhook provider.
        preparation: Says what the user must provide before switching from external-dns, such as a Secret.
    """

    provider: ApiProvider
    zones: Sequence[AccountZone]
    preparation: str
    identity: Mapping[str, Any] = field(default_factory=dict)
    endpoint: Mapping[str, Any] = field(default_factory=dict)


def named_zone(domain: str, connect: Callable[[Fqdn], Backend]) -> AccountZone:
    """Build an AccountZone from a domain name, for a provider such as RFC 2136 that cannot list its zones."""
    name = Fqdn(domain.lower().strip("."))

    async def read() -> ListedZone:
        backend = connect(name)
        remote = await backend.get_zone(name)
        if remote is None:
            raise ProviderError(f"The provider has no zone {name}.")
        listing = await backend.list_records(remote, ())
        return ListedZone(remote, listing, backend.abilities.ownership(remote), backend.abilities.adjust)

    return AccountZone(name, "", read)
