"""Runtime configuration of the external provider."""

from dataclasses import dataclass
from typing import Final

from controllers.probe.address import DNS_PORT
from controllers.probe.client import QUERIES_PER_S
from controllers.providers.shared.api import ProviderBinding

PROVIDER_NAME: Final = "external.dns.appthrust.io"
BINDING: Final = ProviderBinding.for_provider(PROVIDER_NAME)


@dataclass(frozen=True, slots=True)
class ExternalConfig:
    """The provider binding, default name server port and per-server query rate limit."""

    binding: ProviderBinding = BINDING
    port: int = DNS_PORT
    queries_per_s: float = QUERIES_PER_S
