"""What claims, classes and results say about Cloudflare: the payloads whose schemas stand in the Provider.

Owns the types and their words. What makes a payload wrong beyond its schema is said in `payload_rule`.

What is wrong with a payload, as the controllers judge it once more: admission may have been passed by.

Pure. Every fault is named, with the field, what was found and what is allowed.

What endpoints become at Cloudflare: addresses A and AAAA records, one name a CNAME, which is flattened at the apex. Pure.

The Provider object of the Cloudflare provider: what its claims may say, for admission, tools and people.

Made from the same types that the controllers parse with. Reconciled by nobody.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from enum import StrEnum
from functools import partial
from typing import Annotated, Any, Final, TypeVar

from pydantic import ConfigDict, Field, ValidationError

from controllers.api.endpoint import EndpointConversion, convert_to_standard_records
from controllers.api.provider import (
    Display,
    IdentityResource,
    ProviderIdentity,
    ProviderSpec,
    ProviderVersion,
    RecordSetContract,
    RecordSetSchemas,
    ValidationRule,
    ValidationToggle,
    ZoneClassContract,
    ZoneClassSchemas,
    ZoneContract,
    ZoneSchemas,
    ZoneUnitContract,
    build_provider_manifest,
    payload_schema,
)
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.cloudflare.codec import CODECS, is_valid_id, normalize_tag
from controllers.providers.cloudflare.config import BINDING, GROUP
from controllers.providers.shared.api import CreationPolicy, DeletionPolicy
from controllers.providers.shared.ownership import OWNERSHIP_RULE, OwnershipParameter
from zonemodel.model import Model
from zonemodel.records import RecordType

ID_PATTERN: Final = "^[0-9a-f]{32}$"
MAX_COMMENT_CHARS: Final = 100
MAX_TAGS: Final = 20
MAX_TAG_VALUE_CHARS: Final = 100
TAG_PATTERN: Final = "^[A-Za-z0-9_-]{1,32}:[^\\r\\n]{0,100}$"
LINE_PATTERN: Final = "^[^\\r\\n]*$"
MAX_RECORD_IDS: Final = 1000


class Payload(Model):
    """A part of a payload: a field that it does not know is an error, since it would be without effect."""

    model_config = ConfigDict(extra="forbid")


class Parameters(Payload):
    """Settings of a Cloudflare ZoneClass."""

    zone_creation_policy: Annotated[
        CreationPolicy,
        Field(
            description="Create: a zone is created at Cloudflare when a Zone adopts none. Deny: Zones have to adopt one.",
            json_schema_extra={"default": "Create"},
        ),
    ] = CreationPolicy.CREATE
    zone_deletion_policy: Annotated[
        DeletionPolicy,
        Field(
            description="Retain: the zone stays at Cloudflare when its Zone is deleted. Delete: it is deleted with it.",
            json_schema_extra={"default": "Retain"},
        ),
    ] = DeletionPolicy.RETAIN
    ownership: Annotated[
        OwnershipParameter, Field(description="Ownership in zones that several programs write to; none when left out.")
    ] = OwnershipParameter()


class ZoneAdoption(Payload):
    """An existing zone to take over."""

    zone_id: Annotated[
        str,
        Field(
            alias="zoneID",
            description="Identifier of the zone: 32 lowercase hexadecimal digits, shown in its overview at Cloudflare.",
            json_schema_extra={"pattern": ID_PATTERN},
        ),
    ]


class AutoTtl(StrEnum):
    """A time to live that Cloudflare chooses."""

    AUTO = "Auto"


class Options(Payload):
    """Settings of a RecordSet at Cloudflare."""

    ttl: Annotated[
        AutoTtl | None,
        Field(description="Auto: Cloudflare chooses the time to live, which spec.ttl then must not."),
    ] = None
    proxied: Annotated[
        bool | None,
        Field(description="Whether traffic goes through Cloudflare; for A, AAAA and CNAME, and with ttl: Auto only."),
    ] = None
    comment: Annotated[
        str | None,
        Field(
            description="Comment on each record, one line of at most 100 characters. Left alone when left out.",
            json_schema_extra={"maxLength": MAX_COMMENT_CHARS, "pattern": LINE_PATTERN},
        ),
    ] = None
    tags: Annotated[
        tuple[str, ...] | None,
        Field(
            description="Tags of each record, at most 20, each as name:value. Left alone when left out.",
            json_schema_extra={
                "maxItems": MAX_TAGS,
                "items": {
                    "type": "string",
                    "description": "A tag as name:value; the name has 1 to 32 letters, digits, - or _, the value at most 100.",
                    "pattern": TAG_PATTERN,
                    "maxLength": 133,
                },
                "x-kubernetes-list-type": "atomic",
            },
        ),
    ] = None


def _id_list_schema(description: str) -> dict[str, Any]:
    return {
        "minItems": 1,
        "maxItems": MAX_RECORD_IDS,
        "uniqueItems": True,
        "items": {"type": "string", "description": description, "pattern": ID_PATTERN},
        "x-kubernetes-list-type": "set",
    }


class RecordAdoption(Payload):
    """Existing records to take over."""

    record_ids: Annotated[
        tuple[str, ...],
        Field(
            alias="recordIDs",
            description="Identifiers of all records of the name and type; they must say what the RecordSet says.",
            json_schema_extra=_id_list_schema("Identifier of a record: 32 lowercase hexadecimal digits."),
        ),
    ]


class ZoneInfo(Model):
    """The zone at Cloudflare."""

    id: Annotated[str, Field(description="Identifier of the zone, to be used in spec.adoption.")]
    status: Annotated[
        str, Field(description="State that Cloudflare tells: pending until the domain is delegated to it.")
    ]
    type: Annotated[str, Field(description="Type of the zone; full means that Cloudflare is authoritative for it.")]


class ZoneData(Model):
    """Public facts about a zone at Cloudflare."""

    zone: Annotated[ZoneInfo, Field(description="The zone at Cloudflare.")]


class RecordSetData(Model):
    """Public facts about the records of a RecordSet at Cloudflare."""

    record_ids: Annotated[
        tuple[str, ...],
        Field(
            alias="recordIDs",
            description="Identifiers of the records, to be used in spec.adoption.",
            json_schema_extra={
                "items": {"type": "string", "description": "Identifier of a record.", "pattern": ID_PATTERN},
                "x-kubernetes-list-type": "set",
            },
        ),
    ]


MIN_TTL_S: Final = 60
MAX_TTL_S: Final = 86400
PROXIABLE_TYPES: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME})
_TAG: Final = re.compile(TAG_PATTERN)
_TAG_DESCRIPTION: Final = (
    "name:value with a name of 1 to 32 letters, digits, - or _, not beginning with cf-, and a value of one line"
)

P = TypeVar("P", bound=Payload)


def parse_payload(model: type[P], payload: Mapping[str, Any] | None, field: str) -> P | str:
    """Return a payload as its type, or all that is wrong with its shape; `field` is its place in the claim."""
    try:
        return model.model_validate(payload or {})
    except ValidationError as error:
        paths = (".".join([field, *(str(part) for part in each["loc"])]) for each in error.errors())
        messages = (str(each["msg"]) for each in error.errors())
        return "; ".join(f"{path}: {message}" for path, message in zip(paths, messages, strict=True))


def validate_options(source: UnitRecordSet, options: Options) -> Iterator[str]:
    """Yield what is wrong with an item's settings."""
    if options.ttl is not None and source.ttl is not None:
        yield f"ttl: found {source.ttl}, allowed is nothing beside options.ttl: Auto"
    if options.ttl is None and (source.ttl is None or not MIN_TTL_S <= source.ttl <= MAX_TTL_S):
        found = "nothing" if source.ttl is None else source.ttl
        yield f"ttl: found {found}, allowed are {MIN_TTL_S} to {MAX_TTL_S}, or options.ttl: Auto"
    if options.proxied and source.type not in PROXIABLE_TYPES:
        yield f"options.proxied: found true for {source.type}, allowed for A, AAAA and CNAME"
    if options.proxied and options.ttl is None:
        yield "options.proxied: found true with a fixed ttl, allowed with options.ttl: Auto"
    if options.comment is not None and (len(options.comment) > MAX_COMMENT_CHARS or "\n" in options.comment):
        yield f"options.comment: found {len(options.comment)} characters, allowed is one line of {MAX_COMMENT_CHARS}"
    yield from _validate_tags(options.tags or ())


def _validate_tags(tags: tuple[str, ...]) -> Iterator[str]:
    if len(tags) > MAX_TAGS:
        yield f"options.tags: found {len(tags)}, allowed are {MAX_TAGS}"
    for tag in tags:
        if not _TAG.fullmatch(tag) or tag.lower().startswith("cf-"):
            yield f"options.tags: found {tag[:40]!r}, allowed is {_TAG_DESCRIPTION}"
    if len({normalize_tag(tag) for tag in tags}) != len(tags):
        yield "options.tags: found a tag twice, allowed is each once; names have no case"


def parse_adopted_ids(source: UnitRecordSet) -> tuple[str, ...] | str:
    """Return the identifiers that an item adopts, none when it adopts nothing, or what is wrong with them."""
    if source.adoption is None:
        return ()
    adoption = parse_payload(RecordAdoption, source.adoption, "adoption")
    if isinstance(adoption, str):
        return adoption
    ids = adoption.record_ids
    if not ids or not all(map(is_valid_id, ids)) or len(set(ids)) != len(ids):
        return "adoption.recordIDs: allowed are different identifiers of 32 lowercase hexadecimal digits, at least one"
    return ids


convert_endpoint: Final = partial(convert_to_standard_records, apex_alias=True)

ENDPOINT: Final = EndpointConversion(BINDING.provider, convert_endpoint)


_DESCRIPTION: Final = "Zones and DNS records in an account at Cloudflare, reached with an API token."
_HAS_AUTO_TTL: Final = "(has(self.spec.options) && has(self.spec.options.ttl))"
_IS_PROXIED: Final = "(has(self.spec.options) && has(self.spec.options.proxied) && self.spec.options.proxied)"
_TAGS: Final = "!has(self.spec.options) || !has(self.spec.options.tags) || self.spec.options.tags"
_SAME_TAG: Final = (
    "one.substring(0, one.indexOf(':')).lowerAscii() == other.substring(0, other.indexOf(':')).lowerAscii()"
    " && one.substring(one.indexOf(':')) == other.substring(other.indexOf(':'))"
)

RECORD_SET_RULES: Final = (
    ValidationRule(
        rule=f"!{_HAS_AUTO_TTL} || !has(self.spec.ttl)", message="spec.ttl: nothing beside options.ttl: Auto"
    ),
    ValidationRule(
        rule=f"!has(self.spec.ttl) || (self.spec.ttl >= {MIN_TTL_S} && self.spec.ttl <= {MAX_TTL_S})",
        message=f"spec.ttl: {MIN_TTL_S} to {MAX_TTL_S} seconds, or options.ttl: Auto",
    ),
    ValidationRule(
        rule=f"!{_IS_PROXIED} || self.spec.type in ['A', 'AAAA', 'CNAME']",
        message="spec.options.proxied: true for A, AAAA and CNAME only",
    ),
    ValidationRule(
        rule=f"!{_IS_PROXIED} || {_HAS_AUTO_TTL}", message="spec.options.proxied: true with options.ttl: Auto only"
    ),
    ValidationRule(
        rule="!has(self.spec.mx) || self.spec.mx.records.all(each, each.exchange != '.')",
        message='spec.mx.records: names of hosts; Cloudflare has no null MX (".")',
    ),
    ValidationRule(
        rule=f"{_TAGS}.all(each, !each.lowerAscii().startsWith('cf-'))",
        message="spec.options.tags: names that do not begin with cf-, which Cloudflare keeps for itself",
    ),
    ValidationRule(
        rule=f"{_TAGS}.all(one, {_TAGS.rsplit(' || ', 1)[1]}.filter(other, {_SAME_TAG}).size() == 1)",
        message="spec.options.tags: each tag once; names have no case",
    ),
)


def provider_manifest() -> dict[str, Any]:
    """Return the Provider, ready to be applied."""
    version = ProviderVersion(
        name=BINDING.provider_version,
        served=True,
        storage=True,
        identity=ProviderIdentity(resource=IdentityResource(group=GROUP, kind="CloudflareIdentity")),
        zone_class=ZoneClassContract(
            schemas=ZoneClassSchemas(parameters=payload_schema(Parameters, "Settings of a Cloudflare ZoneClass.")),
            validation_rules=(OWNERSHIP_RULE,),
        ),
        zone=ZoneContract(
            schemas=ZoneSchemas(
                adoption=payload_schema(ZoneAdoption, "An existing zone at Cloudflare to take over."),
                status_provider_data=payload_schema(ZoneData, "Public facts about a zone at Cloudflare."),
            )
        ),
        record_set=RecordSetContract(
            supported_types=tuple(map(RecordType, CODECS)),
            schemas=RecordSetSchemas(
                options=payload_schema(Options, "Settings of a RecordSet at Cloudflare."),
                adoption=payload_schema(RecordAdoption, "Existing records at Cloudflare to take over."),
                status_provider_data=payload_schema(RecordSetData, "Public facts about the records at Cloudflare."),
            ),
            validation_rules=RECORD_SET_RULES,
            disable_validations=(
                ValidationToggle(name="require-ttl", when=_HAS_AUTO_TTL),
                ValidationToggle(name="forbid-cname-apex", when="self.spec.type == 'CNAME'"),
            ),
        ),
        zone_unit=ZoneUnitContract(
            disable_validations=(
                ValidationToggle(
                    name="forbid-cname-coexistence",
                    when="self.type == 'CNAME' && other.type in ['TXT', 'MX', 'CAA']",
                ),
            ),
            validation_rules=(
                ValidationRule(
                    rule="self.type != 'NS' && other.type != 'NS'",
                    message="an NS record set cannot share its name with other records at Cloudflare",
                ),
            ),
        ),
    )
    spec = ProviderSpec(display=Display(name="Cloudflare", description=_DESCRIPTION), versions=(version,))
    return build_provider_manifest(BINDING.provider_name, spec)
