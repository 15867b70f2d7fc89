"""Recognize the targets that work only behind Cloudflare's proxy, such as the hostname of a Cloudflare Tunnel."""

from __future__ import annotations

from typing import Final

from controllers.api.traits import traits_of
from zonemodel.records import RecordType

PROXIABLE_TYPES: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME})
_TUNNEL_SUFFIX: Final = ".cfargotunnel.com"
_DISCARD_ADDRESS: Final = "100::"  # RFC 6666
_PLACEHOLDERS: Final = frozenset({"192.0.2.0", "192.0.2.1"})
"""Documentation addresses that Cloudflare suggests, like `100::`, for a Worker or redirect that has no origin server.
"""


def has_no_proxy(provider: str) -> bool:
    """Return whether a provider is known to have no proxy.

    The result is false for a third-party provider, because its DNS service may be Cloudflare.
    """
    return traits_of(provider).has_proxy is False


def is_tunnel(hostname: str) -> bool:
    """Return whether a hostname is that of a Cloudflare Tunnel, which has no public address."""
    return hostname.lower().removesuffix(".").endswith(_TUNNEL_SUFFIX)


def is_unproxied_tunnel(target: str, provider: str, *, is_proxied: bool) -> bool:
    """Return whether the target of a CNAME at `provider` is a Cloudflare Tunnel that Cloudflare does not proxy.

    A tunnel has no public address, so clients cannot reach it through such a record.
    """
    if not is_tunnel(target):
        return False
    if traits_of(provider).has_proxy:
        return not is_proxied
    return has_no_proxy(provider)


def needs_proxy(target: str, *, is_proxied: bool) -> bool:
    """Return whether a target, a hostname or a canonical IP address, works only behind Cloudflare's proxy.

    That is always true for a Cloudflare Tunnel and for `100::`. The placeholders 192.0.2.0 and 192.0.2.1 count only if
    the record is proxied, because a test network can use those addresses for real hosts.
    """
    return is_tunnel(target) or target == _DISCARD_ADDRESS or (is_proxied and target in _PLACEHOLDERS)
