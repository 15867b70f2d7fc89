"""The Cloudflare Provider manifest, its payload types and their validation.

The controllers validate payloads again because admission can be bypassed.
"""

import re
from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.endpoint import (
    NO_OPTIONS,
    ConversionInput,
    EndpointConversion,
    Fragment,
    Unconvertible,
    convert_to_standard_records,
)
from controllers.api.observed import Observed
from controllers.api.provider import (
    IdentityResource,
    ProviderIdentity,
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
from controllers.api.proxy import PROXIABLE_TYPES, ProxyDecision
from controllers.api.release import AdoptionData
from controllers.api.ttl import DEFAULT_TTL_S
from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.cloudflare.codec import AUTO_TTL, CODECS, comparable_tags, is_valid_id
from controllers.providers.cloudflare.config import BINDING, GROUP
from controllers.providers.shared.api import (
    CreationPolicy,
    DeletionPolicy,
    Payload,
    RecordDeletionPolicy,
    parse_payload,
)
from controllers.providers.shared.api import RecordAdoption as AdoptionByName
from controllers.providers.shared.health.contract import with_routing
from controllers.providers.shared.ownership import (
    OWNERSHIP_RULE,
    ImportRegistries,
    OwnershipParameter,
    OwnershipTracking,
)
from controllers.providers.shared.record_style import AliasRequest, RecordStyle
from controllers.providers.shared.rules import RECORD_DELETION_RULE
from lib.base.model import Model
from lib.zonemodel.records import CORE_TYPES, RecordType

ID_PATTERN: Final = "^[0-9a-f]{32}$"
MAX_COMMENT_CHARS: Final = 100
MAX_TAGS: Final = 20
TAG_PATTERN: Final = "^[A-Za-z0-9_-]{1,32}(:[^\\r\\n]{0,100})?$"
LINE_PATTERN: Final = "^[^\\r\\n]*$"
MAX_RECORD_IDS: Final = 1000


class Parameters(Payload):
    """Settings of a Cloudflare ZoneClass."""

    zone_creation_policy: Annotated[
        CreationPolicy,
        Field(description="Create creates a Cloudflare zone unless the Zone adopts one. Deny requires adoption."),
    ] = CreationPolicy.CREATE
    zone_deletion_policy: Annotated[
        DeletionPolicy, Field(description="Whether to retain or delete the Cloudflare zone when its Zone is deleted.")
    ] = DeletionPolicy.RETAIN
    record_deletion_policy: RecordDeletionPolicy = DeletionPolicy.DELETE
    ownership: OwnershipTracking = OwnershipParameter()
    import_registries: ImportRegistries = ()


class ZoneAdoption(Payload):
    """An existing zone to adopt."""

    zone_id: Annotated[
        str,
        Field(
            alias="zoneID",
            description="Zone ID (32 lowercase hexadecimal digits), shown on the zone's Cloudflare overview page.",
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
        Field(description="Set to Auto to let Cloudflare choose the TTL. Mutually exclusive with spec.ttl."),
    ] = None
    proxied: Annotated[
        bool | None,
        Field(
            description="Whether Cloudflare proxies the traffic. True requires type A, AAAA or CNAME and ttl: Auto. "
            "If unset, a name keeps its setting, and a new name with the target of a proxied wildcard is proxied."
        ),
    ] = None
    comment: Annotated[
        str | None,
        Field(
            description="Single-line comment for each record, up to 100 characters. If unset, comments are not managed.",
            json_schema_extra={"maxLength": MAX_COMMENT_CHARS, "pattern": LINE_PATTERN},
        ),
    ] = None
    tags: Annotated[
        tuple[str, ...] | None,
        Field(
            description="Up to 20 tags for each record. If unset, tags are not managed.",
            json_schema_extra={
                "maxItems": MAX_TAGS,
                "items": {
                    "type": "string",
                    "description": "A tag, as name or name:value. The name is 1 to 32 letters, digits, - or _. "
                    "The value is up to 100 characters.",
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


class RecordAdoption(AdoptionByName):
    """Existing records to adopt, either by their IDs or by name and type."""

    record_ids: Annotated[
        tuple[str, ...] | None,
        Field(
            alias="recordIDs",
            description="IDs of all existing records with this name and type. The records must match the RecordSet.",
            json_schema_extra=_id_list_schema("Identifier of a record: 32 lowercase hexadecimal digits."),
        ),
    ] = None


class ZoneInfo(Model):
    """The zone at Cloudflare."""

    id: Annotated[str, Field(pattern=ID_PATTERN, description="Identifier of the zone, to be used in spec.adoption.")]
    status: Annotated[
        str, Field(description="Zone status reported by Cloudflare. It is pending until the domain is delegated.")
    ]
    type: Annotated[str, Field(description="Type of the zone; full means that Cloudflare is authoritative for it.")]


class CloudflareZoneProviderData(Model):
    """Observed state of the Cloudflare zone."""

    zone: Annotated[ZoneInfo, Field(description="The zone at Cloudflare.")]


class RecordInfo(Model):
    """A record at Cloudflare."""

    id: Annotated[str, Field(pattern=ID_PATTERN, description="Identifier of the record, to be used in spec.adoption.")]


class RecordSetData(AdoptionData):
    """Observed state of the Cloudflare records."""

    records: Annotated[
        tuple[RecordInfo, ...], Field(description="The managed records.", json_schema_extra={"uniqueItems": True})
    ] = ()
    proxy: Annotated[
        ProxyDecision | None, Field(description="Set if options.proxied is unset, and the proxy concerns the name.")
    ] = None
    observed: Annotated[
        Observed | None, Field(description="Properties of the records that spec does not state, and that are kept.")
    ] = None


MIN_TTL_S: Final = 60
"""The lowest TTL on every plan. A TTL that dns-api converts is raised to this."""
MIN_ENTERPRISE_TTL_S: Final = 30
"""Admission does not know a zone's plan, so it allows this TTL, and Cloudflare refuses it on the other plans."""
MAX_TTL_S: Final = 86400
_TAG: Final = re.compile(TAG_PATTERN)
_TAG_DESCRIPTION: Final = (
    "name or name:value on one line, where name is 1 to 32 letters, digits, - or _ and does not start with cf-"
)


def evaluate_parameters(payload: Mapping[str, Any] | None) -> Parameters | ConditionResult:
    """Parse the ZoneClass parameters, or return the condition that rejects them."""
    parameters = parse_payload(Parameters, payload, "spec.parameters")
    return condition_false(Reason.INVALID_PARAMETERS, f"{parameters}.") if isinstance(parameters, str) else parameters


def parse_adopted_zone_id(payload: Mapping[str, Any] | None) -> str | None:
    """Return the ID of the zone to adopt, if any. Raises ValueError with the path of an invalid field."""
    if payload is None:
        return None
    adoption = parse_payload(ZoneAdoption, payload, "adoption")
    if isinstance(adoption, str):
        raise ValueError(adoption)
    if not is_valid_id(adoption.zone_id):
        raise ValueError("adoption.zoneID: must be 32 lowercase hexadecimal digits")
    return adoption.zone_id


def validate_options(source: UnitRecordSet, options: Options) -> Iterator[str]:
    """Yield an error message for each invalid TTL or option."""
    if options.ttl is not None and source.ttl is not None:
        yield f"ttl: must not be set when options.ttl is Auto, got {source.ttl}"
    if options.ttl is None and (source.ttl is None or not MIN_ENTERPRISE_TTL_S <= source.ttl <= MAX_TTL_S):
        found = "nothing" if source.ttl is None else source.ttl
        yield f"ttl: must be between {MIN_ENTERPRISE_TTL_S} and {MAX_TTL_S} unless options.ttl is Auto, got {found}"
    if options.proxied and source.type not in PROXIABLE_TYPES:
        yield f"options.proxied: requires type A, AAAA or CNAME, got {source.type}"
    if options.proxied and options.ttl is None:
        yield "options.proxied: requires options.ttl: Auto"
    if options.comment is not None and (len(options.comment) > MAX_COMMENT_CHARS or "\n" in options.comment):
        yield f"options.comment: must be one line of at most {MAX_COMMENT_CHARS} characters, got {len(options.comment)}"
    yield from _validate_tags(options.tags or ())


def _validate_tags(tags: tuple[str, ...]) -> Iterator[str]:
    if len(tags) > MAX_TAGS:
        yield f"options.tags: must have at most {MAX_TAGS} items, got {len(tags)}"
    for tag in tags:
        if not _TAG.fullmatch(tag) or tag.lower().startswith("cf-"):
            yield f"options.tags: must be {_TAG_DESCRIPTION}, got {tag[:40]!r}"
    if len(set(comparable_tags(tags))) != len(tags):
        yield "options.tags: must be unique (tag names are case-insensitive)"


def parse_adopted_ids(source: UnitRecordSet) -> tuple[str, ...] | str:
    """Return `adoption.recordIDs` (empty if unset), or an error message."""
    if source.adoption is None:
        return ()
    adoption = parse_payload(RecordAdoption, source.adoption, "adoption")
    if isinstance(adoption, str):
        return adoption
    ids = adoption.record_ids
    if ids is None and adoption.enabled:
        return ()
    if not ids or not all(map(is_valid_id, ids)) or len(set(ids)) != len(ids):
        return "adoption.recordIDs: must list one or more unique IDs of 32 lowercase hexadecimal digits"
    return ids


def convert_endpoint(request: ConversionInput) -> tuple[Fragment, ...] | Unconvertible:
    """Convert to standard records with the nearest TTL that Cloudflare allows. A TTL of 1 means automatic."""
    fragments = convert_to_standard_records(request, apex_alias=True)
    if isinstance(fragments, Unconvertible):
        return fragments
    options = request.options or NO_OPTIONS
    update: dict[str, Any] = {"ttl": min(max(options.ttl or DEFAULT_TTL_S, MIN_TTL_S), MAX_TTL_S)}
    if options.proxied or options.ttl == 1:
        update = {"ttl": None, "options": Options(ttl=AutoTtl.AUTO, proxied=options.proxied).dump()}
    elif options.proxied is False:
        update["options"] = Options(proxied=False).dump()
    return tuple(each.model_copy(update=update) for each in fragments)


ENDPOINT: Final = EndpointConversion(BINDING.provider, convert_endpoint)


def build_alias(request: AliasRequest) -> dict[str, Any]:
    """Return a CNAME, which Cloudflare flattens at the apex."""
    ttl = {"ttl": request.ttl_s} if request.ttl_s else {"ttl": None, "options": {"ttl": AutoTtl.AUTO.value}}
    return {"type": RecordType.CNAME.value, **ttl, "cname": {"target": request.target}}


RECORD_STYLE: Final = RecordStyle(
    build_alias,
    min_ttl_s=MIN_TTL_S,
    max_ttl_s=MAX_TTL_S,
    automatic_ttl_options={"ttl": AutoTtl.AUTO.value},
    automatic_ttl_s=AUTO_TTL,
)


_DESCRIPTION: Final = "Manages zones and DNS records in a Cloudflare account using an API token."
_HAS_AUTO_TTL: Final = "(has(self.spec.options) && has(self.spec.options.ttl))"
_IS_PROXIED: Final = "(has(self.spec.options) && has(self.spec.options.proxied) && self.spec.options.proxied)"
_TAGS: Final = "!has(self.spec.options) || !has(self.spec.options.tags) || self.spec.options.tags"
_TAG_NAME: Final = "({0}.contains(':') ? {0}.substring(0, {0}.indexOf(':')) : {0}).lowerAscii()"
_TAG_VALUE: Final = "({0}.contains(':') ? {0}.substring({0}.indexOf(':')) : ':')"
_SAME_TAG: Final = " && ".join(f"{part.format('one')} == {part.format('other')}" for part in (_TAG_NAME, _TAG_VALUE))

RECORD_SET_RULES: Final = (
    ValidationRule(
        rule="!has(self.spec.adoption) || (has(self.spec.adoption.recordIDs) "
        "? !has(self.spec.adoption.enabled) && !has(self.spec.adoption.match) "
        ": has(self.spec.adoption.enabled) && self.spec.adoption.enabled)",
        message="spec.adoption.recordIDs: must be set alone, unless adoption.enabled is true instead",
    ),
    ValidationRule(
        rule=f"!{_HAS_AUTO_TTL} || !has(self.spec.ttl)", message="spec.ttl: must not be set when options.ttl is Auto"
    ),
    ValidationRule(
        rule=f"!has(self.spec.ttl) || (self.spec.ttl >= {MIN_ENTERPRISE_TTL_S} && self.spec.ttl <= {MAX_TTL_S})",
        message=f"spec.ttl: must be between {MIN_TTL_S} and {MAX_TTL_S} seconds, "
        f"or at least {MIN_ENTERPRISE_TTL_S} on the Enterprise plan",
    ),
    ValidationRule(
        rule=f"!{_IS_PROXIED} || self.spec.type in ['A', 'AAAA', 'CNAME']",
        message="spec.options.proxied: requires type A, AAAA or CNAME",
    ),
    ValidationRule(
        rule=f"!{_IS_PROXIED} || {_HAS_AUTO_TTL}", message="spec.options.proxied: requires options.ttl: Auto"
    ),
    ValidationRule(
        rule=f"{_TAGS}.all(each, !each.lowerAscii().startsWith('cf-'))",
        message="spec.options.tags: the prefix cf- is reserved by Cloudflare",
    ),
    ValidationRule(
        rule=f"{_TAGS}.all(one, {_TAGS.rsplit(' || ', 1)[1]}.filter(other, {_SAME_TAG}).size() == 1)",
        message="spec.options.tags: must be unique (tag names are case-insensitive)",
    ),
)


def provider_manifest() -> dict[str, Any]:
    version = ProviderVersion(
        name=BINDING.provider_version,
        served=True,
        storage=True,
        identity=ProviderIdentity(resource=IdentityResource(group=GROUP, kind="CloudflareIdentity")),
        zone_class=ZoneClassContract(
            schemas=ZoneClassSchemas(parameters=payload_schema(Parameters, "Settings of a Cloudflare ZoneClass.")),
            validation_rules=(OWNERSHIP_RULE, RECORD_DELETION_RULE),
        ),
        zone=ZoneContract(
            schemas=ZoneSchemas(
                adoption=payload_schema(ZoneAdoption, "An existing Cloudflare zone to adopt."),
                status_provider_data=payload_schema(
                    CloudflareZoneProviderData, "Observed state of the Cloudflare zone."
                ),
            )
        ),
        record_set=with_routing(
            RecordSetContract(
                supported_types=CORE_TYPES,
                extended_types=("TXT", *(each for each in CODECS if each not in CORE_TYPES)),
                schemas=RecordSetSchemas(
                    options=payload_schema(Options, "Settings of a RecordSet at Cloudflare."),
                    adoption=payload_schema(RecordAdoption, "Existing Cloudflare records to adopt."),
                    status_provider_data=payload_schema(RecordSetData, "Observed state of the Cloudflare records."),
                ),
                validation_rules=RECORD_SET_RULES,
                disable_validations=(
                    ValidationToggle(name="require-ttl", when=_HAS_AUTO_TTL),
                    ValidationToggle(name="forbid-cname-apex", when="self.spec.type == 'CNAME'"),
                ),
            )
        ),
        zone_unit=ZoneUnitContract(
            parts=True,
            places=True,
            keep_records=True,
            atomic_replacement=True,
            disable_validations=(
                ValidationToggle(
                    name="forbid-cname-coexistence",
                    when="self.type == 'CNAME' && !(other.type in ['A', 'AAAA', 'NS', 'DS'])",
                ),
            ),
            validation_rules=(
                ValidationRule(
                    rule="(self.type != 'NS' && other.type != 'NS') || self.type == 'DS' || other.type == 'DS'",
                    message="an NS record set cannot share its name with other records at Cloudflare, except DS",
                ),
            ),
        ),
    )
    return build_provider_manifest(BINDING.provider_name, "Cloudflare", _DESCRIPTION, version)
