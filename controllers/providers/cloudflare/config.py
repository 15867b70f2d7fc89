"""Runtime configuration of the Cloudflare provider."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.lifecycle import protocol
from kube.ratelimit import RateLimitPolicy

GROUP: Final = "cloudflare.dns.appthrust.io"
BINDING: Final = ProviderBinding.for_provider(GROUP)
DEFAULT_RATE_LIMIT: Final = RateLimitPolicy(rate_per_s=3.5, burst=150, max_wait_s=5.0, pause_s=10.0)
"""Stays within Cloudflare's limit of 1,200 requests per five minutes."""
RECORDS_PER_PAGE: Final = 5000
"""The maximum page size. Pages are not a consistent snapshot, so fewer pages mean fewer missed records."""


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
