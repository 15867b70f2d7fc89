"""Runtime configuration of the Cloudflare provider."""

import math
from dataclasses import dataclass, field
from typing import Final

from controllers.api.group import CLOUDFLARE
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.lifecycle import protocol
from lib.base.ratelimit import RateLimitPolicy

GROUP: Final = CLOUDFLARE
BINDING: Final = ProviderBinding.for_provider(GROUP)
REQUESTS_PER_S: Final = 2.0
"""With the burst, this takes at most 720 of the 1,200 requests per five minutes that all tools of a user share."""
BURST_S: Final = 60.0
MAX_WAITING_REQUESTS: Final = 10
URL_ENV: Final = "CLOUDFLARE_BASE_URL"
RECORDS_PER_PAGE: Final = 5000
"""The maximum page size. Pages are not a consistent snapshot, so fewer pages mean fewer missed records."""


def rate_limit(requests_per_s: float) -> RateLimitPolicy:
    """Return the policy for an average rate."""
    # At a low rate, a fixed limit on the wait would end every reconcile at its second request.
    max_wait_s = max(5.0, MAX_WAITING_REQUESTS / requests_per_s)
    return RateLimitPolicy(requests_per_s, math.ceil(requests_per_s * BURST_S), max_wait_s, pause_s=10.0)


DEFAULT_RATE_LIMIT: Final = rate_limit(REQUESTS_PER_S)


@dataclass(frozen=True, slots=True)
class ApiEndpoint:
    """The API base URL (None for the default) and page size."""

    url: str | None = None
    records_per_page: int = RECORDS_PER_PAGE


@dataclass(frozen=True, slots=True)
class Intervals(protocol.Intervals):
    """The lifecycle's intervals, and the times between checks of a working token, of a rejected one and of a Secret."""

    resync_s: float = 300.0
    change_poll_s: float = 1.0
    rejection_retry_s: float = 60.0
    max_retry_s: float = 120.0
    credential_check_s: float = 3600.0
    credential_retry_s: float = 600.0
    secret_poll_s: float = 10.0


@dataclass(frozen=True, slots=True)
class CloudflareConfig:
    binding: ProviderBinding = BINDING
    address: ApiEndpoint = field(default_factory=ApiEndpoint)
    intervals: Intervals = field(default_factory=Intervals)
    rate_limit: RateLimitPolicy = DEFAULT_RATE_LIMIT
