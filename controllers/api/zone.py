"""The Zone kind, which declares a DNS zone."""

from __future__ import annotations

import re
from typing import Annotated, Any

from pydantic import Field

from controllers.api.condition import Conditions
from controllers.api.meta import ApiObject, LabelSelector, NamespacedRef, ProviderRef, make_parser
from zonemodel.model import Model

ATOMIC = {"x-kubernetes-list-type": "atomic"}


class ProviderData(Model):
    """The provider-specific status of an object."""

    data: Annotated[
        dict[str, Any] | None, Field(description="Data reported by the provider. The Provider defines the schema.")
    ] = None


class GrantNamespaces(Model):
    """The namespaces that a grant applies to."""

    selector: Annotated[LabelSelector, Field(description="Namespace label selector. Must not be empty.")]


class NamePattern(Model):
    """Record names that a grant covers."""

    pattern: Annotated[
        str, Field(description="RE2 pattern that must match the entire relative name, such as www, @ or *.apps.")
    ]


class RecordGrant(Model):
    """Names and types of record sets that a grant covers."""

    name: Annotated[NamePattern, Field(description="Names that the grant covers.")]
    types: Annotated[
        tuple[str, ...], Field(description="Record types that the grant covers.", json_schema_extra=ATOMIC)
    ]


class AllowedRecordSets(Model):
    """A grant that lets other namespaces create RecordSets in the zone."""

    namespaces: Annotated[GrantNamespaces, Field(description="Namespaces that may create RecordSets in the zone.")]
    records: Annotated[
        tuple[RecordGrant, ...],
        Field(description="Allowed names and types. A RecordSet must match one entry.", json_schema_extra=ATOMIC),
    ]


class ZoneSpec(Model):
    """The desired state of a Zone."""

    domain_name: Annotated[
        str,
        Field(description="Domain name in lowercase ASCII, without a trailing dot. Use Punycode for IDNs. Immutable."),
    ]
    zone_class_ref: Annotated[NamespacedRef, Field(description="ZoneClass that the zone uses. Immutable.")]
    provider: Annotated[
        ProviderRef,
        Field(
            description="Provider and version that this spec uses. The provider must match the ZoneClass's. Immutable."
        ),
    ]
    adoption: Annotated[
        dict[str, Any] | None,
        Field(description="Existing zone to adopt from the provider. The Provider defines the schema."),
    ] = None
    allowed_record_sets: Annotated[
        tuple[AllowedRecordSets, ...],
        Field(
            description="Grants for RecordSets in other namespaces. The Zone's own namespace is always allowed.",
            json_schema_extra=ATOMIC,
        ),
    ] = ()


class ZoneStatus(Model):
    """The observed state of a Zone."""

    observed_generation: Annotated[int | None, Field(ge=0, description="Generation that this status is based on.")] = (
        None
    )
    conditions: Conditions = ()
    name_servers: Annotated[
        tuple[str, ...],
        Field(
            description="Authoritative name servers to delegate the zone to.",
            json_schema_extra={"x-kubernetes-list-type": "set"},
        ),
    ] = ()
    provider: Annotated[ProviderData | None, Field(description="Provider-specific status of the zone.")] = None


Zone = ApiObject[ZoneSpec, ZoneStatus]
parse_zone = make_parser(ZoneSpec, ZoneStatus)


def format_provider_hint(zone: Zone) -> str:
    """Describe the provider that a Zone's RecordSets need. Clients parse this text, so it must stay compatible."""
    provider = zone.spec.provider
    return f"the zone {zone.spec.domain_name} uses {{name: {provider.name}, version: {provider.version}}}"


def parse_provider_hint(message: str) -> dict[str, Any] | None:
    """Return the fields of a Zone's spec from a message that contains a provider hint."""
    found = re.search(r"the zone (\S+) uses \{name: (\S+), version: (\S+)\}", message)
    return {"domainName": found[1], "provider": {"name": found[2], "version": found[3]}} if found else None
