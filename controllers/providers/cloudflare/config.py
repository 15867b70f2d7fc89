"""Which classes and ledgers are ours, where the API is, and how patient we are with it.

Owns the runtime settings as one value; flags and environment variables are read elsewhere.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from controllers.providers.shared.api import ProviderBinding
from kube.ratelimit import RateLimitPolicy

GROUP: Final = "cloudflare.dns.appthrust.io"
BINDING: Final = ProviderBinding.for_provider(GROUP)
DEFAULT_RATE_LIMIT: Final = RateLimitPolicy(rate_per_s=3.5, burst=150, max_wait_s=5.0, pause_s=10.0)
"""Stays within Cloudflare's limit of 1,200 requests per five minutes."""
RECORDS_PER_PAGE: Final = 5000
"""As many as a page may hold: pages are not of one moment, and a record can slip from one to the other between two requests."""


@dataclass(frozen=True, slots=True)
class ApiEndpoint:
    """Where the API is, None for Cloudflare's own address, and how many records a page of it has."""

    url: str | None = None
    records_per_page: int = RECORDS_PER_PAGE


@dataclass(frozen=True, slots=True)
class Intervals:
    """Waiting times in seconds.

    A zone is looked at again `confirm_s` after a change of it, `resync_s` after a look that found nothing to do. A change that the
    API refused is repeated after `refusal_s`. A record that was programmed is called unknown after `outage_s` without an answer.
    A request whose outcome is not known may still take effect for `grace_s`. A working identity is checked each `check_s`, one that
    was refused each `recheck_s`.
    """

    confirm_s: float = 1.0
    resync_s: float = 300.0
    rejection_retry_s: float = 60.0
    outage_s: float = 30.0
    grace_s: float = 60.0
    retry_s: float = 2.0
    max_retry_s: float = 120.0
    credential_check_s: float = 3600.0
    credential_retry_s: float = 600.0


@dataclass(frozen=True, slots=True)
class CloudflareConfig:
    """Everything that the provider is told at its start."""

    binding: ProviderBinding = BINDING
    address: ApiEndpoint = field(default_factory=ApiEndpoint)
    intervals: Intervals = field(default_factory=Intervals)
    rate_limit: RateLimitPolicy = DEFAULT_RATE_LIMIT
