"""Records that lead somewhere only behind Cloudflare's proxy."""

from __future__ import annotations

from typing import Final

from controllers.api.traits import traits_of

_TUNNEL_SUFFIX: Final = ".cfargotunnel.com"
_DISCARD_ADDRESS: Final = "100::"  # RFC 6666
_PLACEHOLDERS: Final = frozenset({"192.0.2.0", "192.0.2.1"})
"""With the discard address, these are what Cloudflare suggests for a Worker or a redirect, which has no origin."""


def has_no_proxy(provider: str) -> bool:
    """Return whether a provider is known to have no proxy. A third party's may be Cloudflare."""
    return traits_of(provider).has_proxy is False


def is_tunnel(hostname: str) -> bool:
    """Return whether a hostname is that of a Cloudflare Tunnel, which has no public address."""
    return hostname.lower().removesuffix(".").endswith(_TUNNEL_SUFFIX)


def needs_proxy(target: str, *, is_proxied: bool) -> bool:
    """Return whether clients cannot reach a hostname or canonical address themselves.

    A documentation address counts only if its author has asked for the proxy, because labs use those networks too.
    """
    return is_tunnel(target) or target == _DISCARD_ADDRESS or (is_proxied and target in _PLACEHOLDERS)
