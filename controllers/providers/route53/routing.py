"""The `options.routing` of a Route 53 RecordSet. Each member becomes one record set with a set identifier.

The rules are those of "ResourceRecordSet" and "GeoLocation" in the Route 53 API Reference.
"""

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Any, Final, Literal, Self, override

from pydantic import Field, model_validator

from controllers.api.routing import PATH, Member, Routing, WeightedMember, member_list
from controllers.providers.shared.api import Payload
from lib.zonemodel.records import MAX_TTL_S

HOSTED_ZONE_ID_PATTERN: Final = "^Z[A-Z0-9]{1,31}$"
DNS_NAME_PATTERN: Final = r"^(([A-Za-z0-9_*-]|\\[0-7]{3})[.]?)+$"
MAX_DNS_NAME_CHARS: Final = 1024


class AliasTarget(Payload):
    """The target of an alias record."""

    dns_name: Annotated[
        str,
        Field(
            pattern=DNS_NAME_PATTERN,
            max_length=MAX_DNS_NAME_CHARS,
            description="DNS name of the alias target, with a trailing dot.",
        ),
    ]
    hosted_zone_id: Annotated[
        str,
        Field(
            alias="hostedZoneID",
            pattern=HOSTED_ZONE_ID_PATTERN,
            description=(
                "Hosted zone ID of the alias target, such as the CanonicalHostedZoneId of a load balancer. "
                "Use this Zone's hosted zone ID only if the target is a record in it."
            ),
        ),
    ]
    evaluate_target_health: Annotated[
        bool, Field(description="Whether Route 53 answers with the alias only while its target is healthy.")
    ]


class SetMember(Member):
    """One record set of a routing policy."""

    alias: Annotated[AliasTarget | None, Field(description="Alias target to answer with, instead of values.")] = None
    health_check_id: Annotated[
        str | None,
        Field(
            alias="healthCheckID",
            pattern="^[A-Za-z0-9-]{1,64}$",
            description="ID of an existing Route 53 health check that decides whether the member is answered.",
        ),
    ] = None

    @abstractmethod
    def policy_fields(self) -> dict[str, Any]:
        """Return the fields of the ResourceRecordSet that define its routing policy."""


class MemberWithTtl(SetMember):
    """A member of a policy whose members can have different TTLs."""

    ttl: Annotated[int | None, Field(ge=1, le=MAX_TTL_S, description="TTL in seconds. Defaults to spec.ttl.")] = None


class Route53WeightedMember(SetMember, WeightedMember):
    """An answer for a share of the queries. With a weight of 0, it is a standby for when all others are unhealthy."""

    @override
    def policy_fields(self) -> dict[str, Any]:
        return {"Weight": self.weight}


class FailoverMember(MemberWithTtl):
    """The primary answer, or the one that replaces it while it is unhealthy."""

    role: Annotated[Literal["Primary", "Secondary"], Field(description="A Primary needs healthCheckID or an alias.")]

    @override
    def policy_fields(self) -> dict[str, Any]:
        return {"Failover": self.role.upper()}


class LatencyMember(MemberWithTtl):
    """The answer for the clients that are closest to an AWS region."""

    region: Annotated[str, Field(pattern="^[a-z0-9-]{1,64}$", description="AWS region, such as eu-central-1.")]

    @override
    def policy_fields(self) -> dict[str, Any]:
        return {"Region": self.region}


class GeolocationMember(MemberWithTtl):
    """The answer for the clients in a continent, a country or a subdivision."""

    continent: Annotated[
        Literal["AF", "AN", "AS", "EU", "NA", "OC", "SA"] | None,
        Field(description="Continent code, instead of country."),
    ] = None
    country: Annotated[
        str | None,
        Field(pattern="^([A-Z]{2}|[*])$", description="ISO 3166-1 alpha-2 code, or * for all other locations."),
    ] = None
    subdivision: Annotated[
        str | None,
        Field(pattern="^[A-Z0-9]{1,3}$", description="Code of a subdivision of the country, such as a US state."),
    ] = None

    @model_validator(mode="after")
    def _check_location(self) -> Self:
        if (self.continent is None) == (self.country is None):
            raise ValueError("must have either continent or country")
        if self.subdivision is not None and self.country in (None, "*"):
            raise ValueError("subdivision requires a country")
        return self

    @override
    def policy_fields(self) -> dict[str, Any]:
        codes = {"ContinentCode": self.continent, "CountryCode": self.country, "SubdivisionCode": self.subdivision}
        return {"GeoLocation": {name: code for name, code in codes.items() if code is not None}}


class MultivalueMember(SetMember):
    """One value of an answer that has up to eight healthy ones."""

    @override
    def policy_fields(self) -> dict[str, Any]:
        return {"MultiValueAnswer": True}


class PolicyKind(StrEnum):
    """A routing policy, named by its field in `options.routing`."""

    WEIGHTED = "weighted"
    FAILOVER = "failover"
    LATENCY = "latency"
    GEOLOCATION = "geolocation"
    MULTIVALUE = "multivalue"


POLICY_FIELDS: Final = {
    "Weight": PolicyKind.WEIGHTED,
    "Failover": PolicyKind.FAILOVER,
    "Region": PolicyKind.LATENCY,
    "GeoLocation": PolicyKind.GEOLOCATION,
    "MultiValueAnswer": PolicyKind.MULTIVALUE,
}
"""The field of a ResourceRecordSet that selects each policy."""


class Route53Routing(Routing):
    """Health checks by the manager, or one Route 53 routing policy."""

    weighted: Annotated[tuple[Route53WeightedMember, ...] | None, member_list("Members of a weighted policy.")] = None
    failover: Annotated[tuple[FailoverMember, ...] | None, member_list("Members of a failover policy.")] = None
    latency: Annotated[tuple[LatencyMember, ...] | None, member_list("Members of a latency policy.")] = None
    geolocation: Annotated[tuple[GeolocationMember, ...] | None, member_list("Members of a geolocation policy.")] = None
    multivalue: Annotated[
        tuple[MultivalueMember, ...] | None, member_list("Members of a multivalue answer policy.")
    ] = None

    @property
    def kind(self) -> PolicyKind | None:
        return next((each for each in PolicyKind if getattr(self, each)), None)

    @property
    def members(self) -> Sequence[SetMember]:
        return getattr(self, self.kind) if self.kind is not None else ()

    @property
    def path(self) -> str:
        """The path of `members`, relative to spec."""
        return f"{PATH}.{self.kind}"

    @model_validator(mode="after")
    def _check_combination(self) -> Self:
        kinds = [each.value for each in PolicyKind if getattr(self, each)]
        if len(kinds) > 1:
            raise ValueError(f"a name and type can have one routing policy on Route 53, got {' and '.join(kinds)}")
        is_checkable = self.kind in (None, PolicyKind.WEIGHTED) and not any(each.alias for each in self.members)
        if self.health_check is not None and not is_checkable:
            raise ValueError("on Route 53, healthCheck combines only with weighted values; use healthCheckID instead")
        return self


@dataclass(frozen=True, slots=True)
class SetPolicy:
    """The routing fields of one record set. `settings` are its policy's fields as a member has them."""

    identifier: str
    kind: PolicyKind
    settings: tuple[tuple[str, str | int], ...]
    health_check_id: str | None

    @classmethod
    def parse(cls, raw: Mapping[str, Any]) -> SetPolicy | None:
        """Return the policy of a ResourceRecordSet, or None unless it has exactly one that a member can express."""
        names = [name for name in POLICY_FIELDS if name in raw and raw[name] is not False]
        if len(names) != 1 or not raw.get("SetIdentifier"):
            return None
        kind = POLICY_FIELDS[names[0]]
        settings = tuple(_settings(kind, raw[names[0]]).items())
        return cls(str(raw["SetIdentifier"]), kind, settings, raw.get("HealthCheckId"))

    @property
    def slot(self) -> str | None:
        """The role, region or location that only one record set of a name and type can have, if the policy has any."""
        if self.kind in (PolicyKind.WEIGHTED, PolicyKind.MULTIVALUE):
            return None
        return " and ".join(f"{name} {value}" for name, value in self.settings)

    def dump_member(self) -> dict[str, Any]:
        """Return the member without its values."""
        check = {"healthCheckID": self.health_check_id} if self.health_check_id else {}
        return {"id": self.identifier, **dict(self.settings), **check}


def _settings(kind: PolicyKind, value: Any) -> dict[str, str | int]:
    match kind:
        case PolicyKind.WEIGHTED:
            return {"weight": int(value)}
        case PolicyKind.FAILOVER:
            return {"role": str(value).capitalize()}
        case PolicyKind.LATENCY:
            return {"region": str(value)}
        case PolicyKind.GEOLOCATION:
            codes = {name: value.get(f"{name.capitalize()}Code") for name in ("continent", "country", "subdivision")}
            return {name: str(code) for name, code in codes.items() if code}
        case PolicyKind.MULTIVALUE:
            return {}
