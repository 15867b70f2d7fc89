"""The ZoneClass kind, which configures a provider and controls which namespaces may use it."""

from enum import StrEnum
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.condition import Conditions, ObservedGeneration
from controllers.api.meta import ApiObject, LabelSelector, ProviderRef, make_parser
from lib.base.model import Model
from lib.zonemodel.name import is_at_or_below
from lib.zonemodel.records.model import ATOMIC_LIST


class NamespacesFrom(StrEnum):
    """The ways to select allowed namespaces."""

    SAME = "Same"
    SELECTOR = "Selector"
    ALL = "All"


class AllowedNamespaces(Model):
    """Namespaces whose Zones may use the class."""

    from_: Annotated[
        NamespacesFrom,
        Field(
            alias="from",
            description="Namespaces to allow: Same (that of the ZoneClass), Selector (those matching selector) or All.",
        ),
    ] = NamespacesFrom.SAME
    selector: Annotated[
        LabelSelector | None,
        Field(description="Namespace label selector. Required if from is Selector, forbidden otherwise."),
    ] = None


class AllowedDomains(Model):
    """Domains for which a set of namespaces may create Zones."""

    selector: Annotated[LabelSelector, Field(description="Namespace label selector. Must not be empty.")]
    names: Annotated[
        tuple[str, ...],
        Field(description="Domain names; each includes its subdomains, unless exact is set."),
        ATOMIC_LIST,
    ]
    exact: Annotated[bool | None, Field(description="Allows only the names themselves, without subdomains.")] = None

    def allows(self, domain: str) -> bool:
        return domain in self.names if self.exact else any(is_at_or_below(domain, name) for name in self.names)


class AllowedZones(Model):
    """The restrictions on Zones that use the class."""

    namespaces: Annotated[AllowedNamespaces, Field(description="Namespaces whose Zones may use the class.")] = (
        AllowedNamespaces()
    )
    domains: Annotated[
        tuple[AllowedDomains, ...] | None,
        Field(
            description="Domains per namespace. If set, a Zone must match an entry; if omitted, any domain is allowed."
        ),
        ATOMIC_LIST,
    ] = None
    adoption: Annotated[
        AllowedNamespaces | None,
        Field(description="Namespaces whose Zones may take over existing zones. Defaults to all allowed namespaces."),
    ] = None


class IdentityRef(Model):
    """A reference to a provider identity in the ZoneClass's namespace."""

    name: Annotated[str, Field(description="Name of the provider's identity object.")]


class ChangeGuard(Model):
    """A limit on how much of a zone can be deleted or modified at once without confirmation."""

    max_percent: Annotated[
        int,
        Field(
            ge=1,
            le=100,
            description="Maximum percentage (1 to 100) of programmed record sets that may be deleted or modified at once.",
        ),
    ] = 30
    min_records: Annotated[
        int, Field(ge=0, description="Zones with fewer programmed record sets than this are not guarded.")
    ] = 10


MAX_CLASS_TTL_S: Final = 86_400
"""The limit on a ZoneClass's default and minimum TTL. It is the longest TTL that every provider accepts."""


class ClassTtl(Model):
    """The default and minimum TTL of the records in the Zones that use a ZoneClass."""

    default: Annotated[
        int | None,
        Field(
            ge=1,
            le=MAX_CLASS_TTL_S,
            description="TTL in seconds of the records of sources and commands that name none. Defaults to 300, "
            "or to minimum if that is higher.",
        ),
    ] = None
    minimum: Annotated[
        int | None,
        Field(ge=1, le=MAX_CLASS_TTL_S, description="A RecordSet with a lower TTL is published with this one."),
    ] = None


class ZoneClassSpec(Model):
    """The desired state of a ZoneClass."""

    provider: Annotated[ProviderRef, Field(description="Provider and version that the parameters use. Immutable.")]
    controller_name: Annotated[
        str,
        Field(description="Controller that manages the class, such as hosted.dns.appthrust.io/controller. Immutable."),
    ]
    identity_ref: Annotated[
        IdentityRef | None,
        Field(
            description="Identity with the provider's credentials. Required if the Provider version declares "
            "an identity kind, forbidden otherwise."
        ),
    ] = None
    parameters: Annotated[
        dict[str, Any] | None, Field(description="Provider-specific parameters. The Provider defines the schema.")
    ] = None
    allowed_zones: Annotated[
        AllowedZones, Field(description="Zones that may use this class. Defaults to those in the same namespace.")
    ] = AllowedZones()
    ttl: Annotated[ClassTtl | None, Field(description="Default and minimum TTL of the zones' RecordSets.")] = None
    change_guard: Annotated[
        ChangeGuard | None,
        Field(
            description=(
                "Blocks changes that delete or modify too many of a zone's record sets. To confirm such a change, "
                "set the Zone's dns.appthrust.io/confirm-change annotation to the hash in its Programmed condition. "
                "Disabled if omitted."
            )
        ),
    ] = None
    deletion_protection: Annotated[
        bool | None,
        Field(
            description=(
                "Keeps records published until their deletion is confirmed as for changeGuard. That applies if more "
                "than 30% of a zone's hand-written RecordSets are deleted at once, and to RecordSets that are deleted "
                "along with their Zone, their namespace or the RecordSet CRD. The records of sources, such as "
                "Ingresses, go with their own namespace. Disabled if omitted."
            )
        ),
    ] = None


class ZoneClassStatus(Model):
    """The observed state of a ZoneClass, written by the provider's controller."""

    observed_generation: ObservedGeneration = None
    conditions: Conditions = ()


ZoneClass = ApiObject[ZoneClassSpec, ZoneClassStatus]
parse_zone_class = make_parser(ZoneClassSpec, ZoneClassStatus)
