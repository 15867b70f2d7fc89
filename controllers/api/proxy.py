"""What code outside the provider knows about Cloudflare's proxy: which records have it, and which targets need it.

If a RecordSet does not set `options.proxied`, `controllers/providers/cloudflare/proxy.py` decides, and reports a
`ProxyDecision` in the status. So call `is_proxied` instead of reading that option.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Annotated, Any, Final, assert_never

from pydantic import Field, ValidationError

from controllers.api.meta import as_list, as_mapping
from controllers.api.traits import traits_of
from lib.base.model import Model
from lib.zonemodel.records import RecordType

PROXIABLE_TYPES: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME})
_TUNNEL_SUFFIX: Final = ".cfargotunnel.com"
_DISCARD_ADDRESS: Final = "100::"  # RFC 6666
_PLACEHOLDERS: Final = frozenset({"192.0.2.0", "192.0.2.1"})
"""Documentation addresses that Cloudflare suggests, like `100::`, for a Worker or redirect that has no origin server.
"""
PROXIED_OPTIONS: Final = {"proxied": True, "ttl": "Auto"}
"""The `spec.options` that turn the proxy on. Such a RecordSet has no `spec.ttl`."""
PROXY: Final = "proxy"
"""The key of the `ProxyDecision` in a RecordSet's `status.provider.data`."""


class ProxyReason(StrEnum):
    """Why records without `options.proxied` are proxied or not."""

    KEPT = "Kept"
    WILDCARD = "Wildcard"
    LEAVES_WILDCARD = "LeavesWildcard"
    PRIVATE_ADDRESS = "PrivateAddress"


class ProxyDecision(Model):
    """The proxy setting that the provider has chosen, because the RecordSet has none."""

    proxied: Annotated[bool, Field(description="Whether the records are proxied. Their TTL is then automatic.")]
    reason: Annotated[
        ProxyReason,
        Field(
            description="Kept: the name had this setting. Wildcard: the name inherited the proxy. LeavesWildcard: it did "
            "not. PrivateAddress: the proxy returns with a public address."
        ),
    ]
    wildcard: Annotated[
        str | None, Field(description="Proxied wildcard that covered the name when it was first published.")
    ] = None

    def describe(self) -> str:
        """Return a clause that follows a name, as in `www.example.com stays proxied`."""
        match self.reason:
            case ProxyReason.KEPT:
                return "stays proxied" if self.proxied else "stays unproxied"
            case ProxyReason.WILDCARD:
                return f"is proxied, like {self.wildcard}"
            case ProxyReason.LEAVES_WILDCARD:
                return f"leaves the proxy of {self.wildcard}, so its target is public"
            case ProxyReason.PRIVATE_ADDRESS:
                return "leaves the proxy while its addresses are private, which Cloudflare cannot proxy"
            case _:
                assert_never(self.reason)


def read_proxy_decision(data: Mapping[str, Any] | None) -> ProxyDecision | None:
    """Return the decision in a RecordSet's `status.provider.data`, or None if it is missing or malformed."""
    if not data or PROXY not in data:
        return None
    try:
        return ProxyDecision.model_validate(data[PROXY])
    except ValidationError:
        return None


def is_proxied(options: Mapping[str, Any] | None, decision: ProxyDecision | None) -> bool:
    """Return whether the records of a RecordSet are proxied, by its `spec.options` or else by the provider's decision."""
    declared = (options or {}).get("proxied")
    if declared is not None:
        return declared is True
    return decision is not None and decision.proxied


def turns_proxy_on(name: str, value: str) -> bool:
    """Return whether a property of the webhook protocol asks for the proxy, as it does if Cloudflare is behind a webhook."""
    return name.endswith("proxied") and value.lower() in ("1", "t", "true")  # What Go parses as true.


def has_proxied_property(options: Mapping[str, Any]) -> bool:
    """Return whether the `spec.options` of a webhook RecordSet ask for the proxy."""
    properties = map(as_mapping, as_list(options.get("providerSpecific")))
    return any(turns_proxy_on(str(each.get("name")), str(each.get("value"))) for each in properties)


def declare_proxy(spec: Mapping[str, Any], *, proxied: bool = True) -> dict[str, Any]:
    """Return a RecordSet's spec with the proxy turned on or off, for a copy that will lack the provider's decision."""
    if not proxied:
        return {**spec, "options": {**(spec.get("options") or {}), "proxied": False}}
    fields = {name: value for name, value in spec.items() if name != "ttl"}
    return fields | {"options": {**(spec.get("options") or {}), **PROXIED_OPTIONS}}


def leaves_proxy_open(provider: str, kind: RecordType, options: Mapping[str, Any] | None) -> bool:
    """Return whether the provider chooses the proxy setting of a RecordSet with this type and these `spec.options`."""
    return bool(traits_of(provider).has_proxy) and kind in PROXIABLE_TYPES and (options or {}).get("proxied") is None


def has_service_label(name: str) -> bool:
    """Return whether a name has a label that starts with an underscore, so that no default turns its proxy on.

    A name such as `s1._domainkey` is a CNAME to a record of another type, here a DKIM key. Cloudflare's proxy would
    answer with its own addresses instead.
    """
    return any(label.startswith("_") for label in name.split("."))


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


SHARED_PROXY_FIX: Final = "give both the same setting"


def describe_shared_proxy(unproxied: object, proxied: object) -> str:
    """Return the warning about a name whose A and AAAA records differ, although the proxy applies to the whole name."""
    return f"Cloudflare also proxies {unproxied} while {proxied} is proxied"
