"""Runtime configuration of the hosted provider."""

from dataclasses import dataclass, field
from typing import Final

from controllers.providers.shared.api import ProviderBinding
from lib.zonemodel.hosted_zone import GROUP

BINDING: Final = ProviderBinding.for_provider(GROUP)
PROVIDER_NAME: Final = BINDING.provider_name
PROVIDER_VERSION: Final = BINDING.provider_version
CONTROLLER_NAME: Final = BINDING.controller_name
SERVER_SERVICE: Final = "dns-api-server"


@dataclass(frozen=True, slots=True)
class Intervals:
    """Status delays and requeue intervals.

    Attributes:
        pending_s: Delay before reporting a change as pending. Most are served within milliseconds.
        outage_s: Delay before reporting an outage, so that a server restart does not rewrite every status.
        page_retention_s: Maximum lifetime of an unreferenced snapshot page.
        rejection_retry_s: Delay before retrying a write that the API server rejected.
        resync_s: Resync period of an unchanged zone.
        min_alias_refresh_s: Lower bound on an alias target's TTL, and the retry delay after a failed lookup.
        max_alias_refresh_s: Upper bound on an alias target's TTL.
        served_check_s: Shortest period of the queries that check each zone on the name servers. None disables them.
    """

    pending_s: float = 0.3
    outage_s: float = 5.0
    page_retention_s: float = 600.0
    rejection_retry_s: float = 30.0
    resync_s: float = 600.0
    min_alias_refresh_s: float = 10.0
    max_alias_refresh_s: float = 3600.0
    served_check_s: float | None = 60.0


@dataclass(frozen=True, slots=True)
class HostedConfig:
    """Provider settings. The ready endpoints of `server_service` in `namespace` are the live name servers."""

    namespace: str
    server_service: str = SERVER_SERVICE
    binding: ProviderBinding = BINDING
    intervals: Intervals = field(default_factory=Intervals)
    dnssec_namespace: str = ""
    """The namespace of the Secrets that hold DNSSEC keys. If empty, zones cannot be signed."""
