"""The differences between providers, for code outside `controllers/providers/`.

Call `traits_of(name)` instead of comparing a provider's name. A new provider then needs one entry in `TRAITS`, and no
caller changes. CLI commands import this module, so it must import neither a provider nor a provider's SDK.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, StrEnum, auto
from types import MappingProxyType
from typing import Final

from controllers.api.group import CLOUDFLARE, EXTERNAL, GROUP
from lib.zonemodel.hosted_zone import GROUP as HOSTED


class SettingScope(StrEnum):
    """The providers that act on an annotation of a source: one named provider, or all that have a certain feature."""

    ROUTE53 = "Route53"
    CLOUDFLARE = "Cloudflare"
    WEBHOOK = "Webhook"
    ALIASES = "Aliases"
    WEIGHTS = "Weights"
    ROUTING_POLICIES = "RoutingPolicies"


class Aliases(Enum):
    """Whether a provider supports `options.alias` in RecordSets, and how such an alias identifies its target."""

    UNKNOWN = auto()
    NONE = auto()
    BY_NAME = auto()
    """The alias needs only `dnsName`, so the alias of another provider can be translated into it."""
    BY_RESOURCE = auto()
    """Besides `dnsName`, the alias needs an identifier from the provider, such as a Route 53 hosted zone ID."""


_ALL_FEATURES: Final = frozenset({SettingScope.ALIASES, SettingScope.WEIGHTS, SettingScope.ROUTING_POLICIES})


@dataclass(frozen=True, slots=True, kw_only=True)
class ProviderTraits:
    """The behavior of one provider. The defaults are the assumptions about an unknown, third-party provider.

    Attributes:
        creates_zones: Whether the provider can create a zone, or None if that is unknown.
        keeps_zone_after_deletion: Whether the name servers can go on serving a zone after its ZoneUnits are deleted.
        has_server_groups: Whether a ZoneClass selects a server group, which serves all zones of that group.
        is_cloud: Whether the provider is a public cloud service. To find out who can query a zone, do not read this
            trait, but ask `zone_tree.Servers`.
        may_shadow_delegation: Whether the server of a parent zone can also have a child zone that the provider cannot
            remove. The server then answers from that child zone, even if the parent delegates the child elsewhere.
        reports_glue: Whether the provider reads the addresses of the zone's own name servers from the zone, and reports
            them in `status.provider.data`.
        serves_transfers: Whether secondary name servers may transfer the zones. Record sets must then stay within the
            limits in `controllers.api.transfer_limit`.
        manages_dnssec_keys: Whether dns-api has the keys of a signed zone. If so, a zone that reports no keys is
            unsigned.
        has_only_declared_records: Whether a primary zone has no records except those that dns-api objects declare.
        is_written_by_hand: Whether the provider only observes a zone, and an operator makes each change.
        reports_owned_records: Whether an item's status shows if the provider has records for that item.
        releases_records: Whether the provider honors `declared.kept`, and so can give up records without deleting them.
        confirms_serving: Whether the Programmed condition says when the name servers serve a change.
        has_automatic_ttl: Whether `options.ttl: Auto` lets the provider choose the TTL.
        has_proxy: Whether `options.proxied` puts a proxy in front of a name, or None if that is unknown.
        max_comment_chars: The length of the longest `options.comment`, or 0 if the provider stores no comments.
        flattens_cnames: Whether a CNAME can share its name with every type except A, AAAA and a delegation.
        rfc4592_name_servers: The domains of the name servers at which a name that only has names below it switches a
            wildcard off, or None if that holds for all.
        aliases: Whether the provider has aliases, and how they identify their target.
        accepts_translated_weights: Whether weighted routing that was written for another provider means the same here.
        setting_scopes: The groups of source annotations that the provider acts on.
    """

    creates_zones: bool | None = None
    keeps_zone_after_deletion: bool = True
    has_server_groups: bool = False
    is_cloud: bool = False
    may_shadow_delegation: bool = False
    reports_glue: bool = False
    serves_transfers: bool = False
    manages_dnssec_keys: bool = False
    has_only_declared_records: bool = False
    is_written_by_hand: bool = False
    reports_owned_records: bool = True
    releases_records: bool = False
    confirms_serving: bool = False
    has_automatic_ttl: bool = False
    has_proxy: bool | None = None
    max_comment_chars: int = 0
    flattens_cnames: bool = False
    rfc4592_name_servers: tuple[str, ...] | None = None
    aliases: Aliases = Aliases.UNKNOWN
    accepts_translated_weights: bool = False
    setting_scopes: frozenset[SettingScope] = _ALL_FEATURES


TRAITS: Final[Mapping[str, ProviderTraits]] = MappingProxyType(
    {
        HOSTED: ProviderTraits(
            creates_zones=True,
            keeps_zone_after_deletion=False,
            has_server_groups=True,
            serves_transfers=True,
            manages_dnssec_keys=True,
            has_only_declared_records=True,
            reports_owned_records=False,
            confirms_serving=True,
            has_proxy=False,
            aliases=Aliases.BY_NAME,
            accepts_translated_weights=True,
            setting_scopes=frozenset({SettingScope.ALIASES, SettingScope.WEIGHTS}),
        ),
        f"route53.{GROUP}": ProviderTraits(
            releases_records=True,
            creates_zones=True,
            is_cloud=True,
            has_proxy=False,
            aliases=Aliases.BY_RESOURCE,
            setting_scopes=_ALL_FEATURES | {SettingScope.ROUTE53},
        ),
        CLOUDFLARE: ProviderTraits(
            releases_records=True,
            creates_zones=True,
            is_cloud=True,
            has_automatic_ttl=True,
            has_proxy=True,
            max_comment_chars=100,
            flattens_cnames=True,
            # Only the advanced name servers do ("Set up advanced nameservers" in Cloudflare's documentation).
            rfc4592_name_servers=("foundationdns.com", "foundationdns.net", "foundationdns.org"),
            aliases=Aliases.NONE,
            setting_scopes=frozenset({SettingScope.CLOUDFLARE}),
        ),
        f"rfc2136.{GROUP}": ProviderTraits(
            releases_records=True,
            creates_zones=False,
            may_shadow_delegation=True,
            reports_glue=True,
            serves_transfers=True,
            has_proxy=False,
            aliases=Aliases.NONE,
            setting_scopes=frozenset(),
        ),
        f"webhook.{GROUP}": ProviderTraits(
            releases_records=True,
            creates_zones=False,
            has_proxy=False,
            aliases=Aliases.NONE,
            setting_scopes=frozenset({SettingScope.WEBHOOK}),
        ),
        EXTERNAL: ProviderTraits(
            creates_zones=False,
            is_written_by_hand=True,
            reports_owned_records=False,
            has_proxy=False,
            aliases=Aliases.NONE,
            setting_scopes=frozenset(),
        ),
    }
)
"""The traits of each built-in provider, by the name of its Provider object."""

_THIRD_PARTY: Final = ProviderTraits()
_UNLISTED_BUILT_IN: Final = ProviderTraits(has_proxy=False, aliases=Aliases.NONE)
"""The traits of a Provider whose name ends in this project's API group, but that is missing from `TRAITS`."""


def traits_of(provider: str) -> ProviderTraits:
    """Return the traits of the Provider with this full name, such as `hosted.dns.appthrust.io`.

    A provider that is not built in gets default traits.
    """
    if provider in TRAITS:
        return TRAITS[provider]
    is_in_our_group = provider.partition(".")[2] == GROUP
    return _UNLISTED_BUILT_IN if is_in_our_group else _THIRD_PARTY
