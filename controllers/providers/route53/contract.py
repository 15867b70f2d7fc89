"""The Route 53 Provider manifest, its payload types and validation, and endpoint conversion.

The controllers validate payloads again because admission can be bypassed.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Any, Final

import orjson
from pydantic import Field, ValidationError

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.endpoint import (
    NO_OPTIONS,
    ConversionInput,
    EndpointConversion,
    Fragment,
    Unconvertible,
    convert_to_standard_records,
)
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
from controllers.api.routing import ROUTING
from controllers.api.ttl import ObservedRecords
from controllers.api.zone_unit import UnitZone
from controllers.core.providercontract.field import format_errors
from controllers.providers.route53.codec import CODECS
from controllers.providers.route53.config import PROVIDER_NAME
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from controllers.providers.route53.routing import HOSTED_ZONE_ID_PATTERN, AliasTarget, PolicyKind, Route53Routing
from controllers.providers.shared.api import (
    BY_NAME,
    VERSION,
    CreationPolicy,
    DeletionPolicy,
    Payload,
    ProviderBinding,
    RecordAdoption,
    RecordDeletionPolicy,
)
from controllers.providers.shared.health.contract import NO_ROUTING, with_routing
from controllers.providers.shared.ownership import (
    OWNERSHIP_RULE,
    ImportRegistries,
    OwnershipParameter,
    OwnershipTracking,
)
from controllers.providers.shared.record_style import (
    AliasRequest,
    RecordStyle,
    UnsupportedAliasError,
    ZoneIdRequiredError,
)
from controllers.providers.shared.rules import RECORD_DELETION_RULE
from lib.base.field import FieldError, FieldErrorType, describe_value
from lib.base.model import Model
from lib.zonemodel.name import APEX, is_at_or_below
from lib.zonemodel.records import CORE_TYPES

PARAMETERS_PATH: Final = "spec.parameters"
MAX_TAGS: Final = 45
MAX_TAG_KEY_CHARS: Final = 128
MAX_TAG_VALUE_CHARS: Final = 256
AWS_PREFIX: Final = "aws:"

MANAGED_BY: Final = "appthrust.io/managed-by"
MANAGER: Final = "dns-api"
ZONE_NAMESPACE: Final = "appthrust.io/zone-namespace"
ZONE_NAME: Final = "appthrust.io/zone-name"
CLASS_NAMESPACE: Final = "appthrust.io/zone-class-namespace"
CLASS_NAME: Final = "appthrust.io/zone-class-name"
RESERVED_TAGS: Final = frozenset({MANAGED_BY, ZONE_NAMESPACE, ZONE_NAME, CLASS_NAMESPACE, CLASS_NAME})

_ADOPTION_ONLY: Final = (
    "spec.parameters: private hosted zones can only be adopted. Remove zoneCreationPolicy and zoneDeletionPolicy."
)
PRIVATE_ZONE_RULE: Final = ValidationRule(
    rule="!has(self.spec.parameters) || self.spec.parameters.?zoneType.orValue('') != 'Private'"
    " || (self.spec.parameters.?zoneCreationPolicy.orValue('') != 'Create'"
    " && self.spec.parameters.?zoneDeletionPolicy.orValue('') != 'Delete')",
    message=_ADOPTION_ONLY,
)


class SameNamePolicy(StrEnum):
    """The policy for creating a hosted zone when one with the same name exists."""

    ALLOW = "Allow"
    DENY = "Deny"


class ZoneType(StrEnum):
    """Whether a hosted zone answers on the internet, or only in its VPCs."""

    PUBLIC = "Public"
    PRIVATE = "Private"


class Parameters(Payload):
    """Parameters of a Route 53 ZoneClass."""

    zone_type: Annotated[
        ZoneType,
        Field(
            description="Public (the default) or Private. Private hosted zones are only adopted: dns-api neither "
            "creates nor deletes them, and does not change their VPCs.",
        ),
    ] = ZoneType.PUBLIC
    zone_creation_policy: Annotated[
        CreationPolicy,
        Field(
            description="Create (the default) creates a public hosted zone unless the Zone adopts one. Deny requires adoption.",
        ),
    ] = CreationPolicy.CREATE
    zone_deletion_policy: Annotated[
        DeletionPolicy,
        Field(
            description="Whether to Retain (the default) or Delete the hosted zone when its Zone is deleted.",
        ),
    ] = DeletionPolicy.RETAIN
    record_deletion_policy: RecordDeletionPolicy = DeletionPolicy.DELETE
    same_name_zone_policy: Annotated[
        SameNamePolicy,
        Field(
            description=(
                "Whether to Deny (the default) or Allow creating a hosted zone "
                "when the account already has a public one with the same name."
            ),
        ),
    ] = SameNamePolicy.DENY
    tags: Annotated[
        dict[str, str],
        Field(
            default_factory=dict,
            max_length=MAX_TAGS,
            description="Additional tags for the hosted zones that dns-api creates or adopts.",
            json_schema_extra={
                "additionalProperties": {
                    "type": "string",
                    "maxLength": MAX_TAG_VALUE_CHARS,
                    "description": "Value of the tag with this key.",
                }
            },
        ),
    ]
    ownership: OwnershipTracking = OwnershipParameter()
    import_registries: ImportRegistries = ()


def evaluate_parameters(payload: Mapping[str, Any] | None) -> Parameters | ConditionResult:
    """Parse the ZoneClass parameters, or return the condition that rejects them."""
    parsed = parse_parameters(payload)
    if not isinstance(parsed, Parameters):
        return condition_false(Reason.INVALID_PARAMETERS, format_errors(parsed))
    reserved = sorted(RESERVED_TAGS & parsed.tags.keys())
    if reserved:
        message = f"{PARAMETERS_PATH}.tags: must not use keys reserved by dns-api, got {', '.join(reserved)}."
        return condition_false(Reason.DENIED_BY_POLICY, message)
    if parsed.zone_type is ZoneType.PRIVATE:
        return _restrict_to_adoption(parsed)
    return parsed


def _restrict_to_adoption(parameters: Parameters) -> Parameters | ConditionResult:
    """Deny creation and deletion, which would both change the VPCs' view of the domain."""
    is_explicit = "zone_creation_policy" in parameters.model_fields_set
    asks_to_create = is_explicit and parameters.zone_creation_policy is CreationPolicy.CREATE
    if asks_to_create or parameters.zone_deletion_policy is DeletionPolicy.DELETE:
        return condition_false(Reason.INVALID_PARAMETERS, _ADOPTION_ONLY)
    return parameters.model_copy(update={"zone_creation_policy": CreationPolicy.DENY})


def parse_parameters(payload: Mapping[str, Any] | None) -> Parameters | tuple[FieldError, ...]:
    """Parse the parameters or return all validation errors. Null values are treated as unset."""
    fields = {key: value for key, value in (payload or {}).items() if value is not None}
    try:
        parameters = Parameters.model_validate_json(orjson.dumps(fields), strict=True)
    except ValidationError as error:
        return tuple(
            _schema_error(".".join(map(str, each["loc"])), each["input"]) for each in error.errors(include_url=False)
        )
    return tuple(_validate_tags(parameters.tags)) or parameters


def desired_tags(parameters: Parameters, zone: UnitZone) -> dict[str, str]:
    """Return the ZoneClass's tags plus the tags that identify the Zone and ZoneClass."""
    zone_class = zone.zone_class_ref
    class_tags = {CLASS_NAMESPACE: zone_class.namespace, CLASS_NAME: zone_class.name}
    return {**parameters.tags, **owner_tags(zone), **class_tags}


def owner_tags(zone: UnitZone) -> dict[str, str]:
    """Return the tags that identify the owning Zone."""
    return {MANAGED_BY: MANAGER, ZONE_NAMESPACE: zone.ref.namespace, ZONE_NAME: zone.ref.name}


def _schema_error(field: str, found: object) -> FieldError:
    allowed = {
        "zoneType": "Public or Private",
        "zoneCreationPolicy": "Create or Deny",
        "zoneDeletionPolicy": "Delete or Retain",
        "recordDeletionPolicy": "Delete or Retain",
        "sameNameZonePolicy": "Allow or Deny",
        "tags": f"a map of at most {MAX_TAGS} tags with string values",
        "importRegistries": "a list of registries, each with an ownerID",
        "ownership": "mode Disabled, or mode Snapshot with an ownerID of up to 63 printable characters other than ',' and '='",
    }
    name = field.partition(".")[0]
    known = name in allowed
    expected = allowed.get(name, "no value (unknown field)")
    return FieldError(
        f"{PARAMETERS_PATH}.{field}",
        describe_value(found),
        expected,
        FieldErrorType.INVALID if known else FieldErrorType.FORBIDDEN,
    )


def _validate_tags(tags: Mapping[str, str]) -> Iterator[FieldError]:
    for key, value in tags.items():
        if not 1 <= len(key) <= MAX_TAG_KEY_CHARS or key.lower().startswith(AWS_PREFIX):
            allowed = f"keys of 1 to {MAX_TAG_KEY_CHARS} characters that do not begin with {AWS_PREFIX}"
            yield FieldError(f"{PARAMETERS_PATH}.tags", describe_value(key), allowed)
        if len(value) > MAX_TAG_VALUE_CHARS:
            yield FieldError(
                f"{PARAMETERS_PATH}.tags.{key[:40]}", describe_value(value), f"at most {MAX_TAG_VALUE_CHARS} characters"
            )


class ZoneAdoption(Payload):
    """An existing hosted zone to adopt. Set exactly one field."""

    hosted_zone_id: Annotated[
        str | None,
        Field(
            pattern=HOSTED_ZONE_ID_PATTERN,
            description="ID of the hosted zone to adopt, such as Z10219583PPQMV0U1KGN2, without a path or ARN prefix.",
        ),
    ] = None
    by_name: Annotated[
        bool | None,
        Field(
            description="Adopts the hosted zone with the Zone's domain and the ZoneClass's zoneType, if the account has "
            "exactly one. The Zone then keeps that hosted zone. Must be true.",
            json_schema_extra={"enum": [True]},
        ),
    ] = None


ADOPTION_RULE: Final = ValidationRule(
    rule="!has(self.spec.adoption) || has(self.spec.adoption.hostedZoneId) != has(self.spec.adoption.byName)",
    message="spec.adoption: set either hostedZoneId or byName.",
)


class Route53ZoneProviderData(Model):
    """Observed state of the hosted zone."""

    hosted_zone_id: Annotated[
        str | None,
        Field(
            alias="hostedZoneID",
            pattern="^[A-Z0-9]{1,32}$",  # The IDs of emulators such as moto do not start with Z.
            description="ID of the Route 53 hosted zone that is managed for this Zone.",
        ),
    ] = None
    zone_type: Annotated[ZoneType | None, Field(description="Private if the ZoneClass is for private zones.")] = None


class Options(Payload):
    """Settings of a record set."""

    alias: Annotated[
        AliasTarget | None,
        Field(
            description="Makes an A or AAAA RecordSet a Route 53 alias. The RecordSet must not set a TTL or addresses."
        ),
    ] = None


def parse_adopted_zone_id(payload: Mapping[str, Any] | None) -> str | None:
    """Return the ID of the hosted zone to adopt, BY_NAME or None. Raises ValueError with the path of an invalid field."""
    if not payload:
        return None
    try:
        adoption = ZoneAdoption.model_validate(payload, strict=True)
    except ValidationError as error:
        raise ValueError(_format_first_error(error, "adoption")) from error
    if adoption.by_name is False or bool(adoption.by_name) == bool(adoption.hosted_zone_id):
        raise ValueError("adoption: must have either hostedZoneId, or byName with the value true")
    return adoption.hosted_zone_id or BY_NAME


def parse_alias_target(payload: Mapping[str, Any] | None) -> AliasTarget | None:
    """Return `options.alias`, if set. Raises ValueError with the path of an invalid field."""
    if not payload:
        return None
    try:
        return Options.model_validate(
            {name: each for name, each in payload.items() if name != ROUTING}, strict=True
        ).alias
    except ValidationError as error:
        raise ValueError(_format_first_error(error, "options")) from error


def _format_first_error(error: ValidationError, payload: str) -> str:
    detail = error.errors(include_url=False, include_input=False)[0]
    field = ".".join((payload, *map(str, detail["loc"])))
    return f"{field}: {detail['msg'][:1].lower()}{detail['msg'][1:]}"


ELB_HOSTED_ZONES: Final = {
    # From "Elastic Load Balancing endpoints and quotas" in the AWS General Reference.
    # region: (Application and Classic Load Balancers, Network Load Balancers)
    "us-east-1": ("Z35SXDOTRQ7X7K", "Z26RNL4JYFTOTI"),
    "us-east-2": ("Z3AADJGX6KTTL2", "ZLMOA37VPKANP"),
    "us-west-1": ("Z368ELLRRE2KJ0", "Z24FKFUX50B4VW"),
    "us-west-2": ("Z1H1FL5HABSF5", "Z18D5FSROUN65G"),
    "ca-central-1": ("ZQSVJUPU6J1EY", "Z2EPGBW3API2WT"),
    "ca-west-1": ("Z06473681N0SF6OS049SD", "Z02754302KBB00W2LKWZ9"),
    "mx-central-1": ("Z023552324OKD1BB28BH5", "Z02031231H3ID6HYJ9A7U"),
    "ap-east-1": ("Z3DQVH9N71FHZ0", "Z12Y7K3UBGUAD1"),
    "ap-east-2": ("Z02789141MW7T1WBU19PO", "Z09176273OC2HWIAUNYW"),
    "ap-south-1": ("ZP97RAFLXTNZK", "ZVDDRBQ08TROA"),
    "ap-south-2": ("Z0173938T07WNTVAEPZN", "Z0711778386UTO08407HT"),
    "ap-northeast-1": ("Z14GRHDCWA56QT", "Z31USIVHYNEOWT"),
    "ap-northeast-2": ("ZWKZPGTI48KDX", "ZIBE1TIR4HY56"),
    "ap-northeast-3": ("Z5LXEXXYW11ES", "Z1GWIQ4HH19I5X"),
    "ap-southeast-1": ("Z1LMS91P8CMLE5", "ZKVM4W9LS7TM"),
    "ap-southeast-2": ("Z1GM3OXH4ZPM65", "ZCT6FZBF4DROD"),
    "ap-southeast-3": ("Z08888821HLRG5A9ZRTER", "Z01971771FYVNCOVWJU1G"),
    "ap-southeast-4": ("Z09517862IB2WZLPXG76F", "Z01156963G8MIIL7X90IV"),
    "ap-southeast-5": ("Z06010284QMVVW7WO5J", "Z026317210H9ACVTRO6FB"),
    "ap-southeast-6": ("Z023301818UFJ50CIO0MV", "Z01392953RKV2Q3RBP0KU"),
    "ap-southeast-7": ("Z0390008CMBRTHFGWBCB", "Z054363131YWATEMWRG5L"),
    "eu-central-1": ("Z215JYRZR1TBD5", "Z3F0SRJ5LGBH90"),
    "eu-central-2": ("Z06391101F2ZOEP8P5EB3", "Z02239872DOALSIDCX66S"),
    "eu-west-1": ("Z32O12XQLNTSW2", "Z2IFOLAFXWLO4F"),
    "eu-west-2": ("ZHURV8PSTC4K8", "ZD4D7Y8KGAS4G"),
    "eu-west-3": ("Z3Q77PNBQS71R4", "Z1CMS0P5QUZ6D5"),
    "eu-north-1": ("Z23TAZ6LKFMNIO", "Z1UDT6IFJ4EJM"),
    "eu-south-1": ("Z3ULH7SSC9OV64", "Z23146JA1KNAFP"),
    "eu-south-2": ("Z0956581394HF5D5LXGAP", "Z1011216NVTVYADP1SSV"),
    "eusc-de-east-1": ("Z0848868QWAJZ5VHWSVJ", "Z083927214YZ13IELVBCU"),
    "sa-east-1": ("Z2P70J7HTTTPLU", "ZTK26PT1VY4CU"),
    "il-central-1": ("Z09170902867EHPV2DABU", "Z0313266YDI6ZRHTGQY4"),
    "me-central-1": ("Z08230872XQRWHG2XF6I", "Z00282643NTTLPANJJG2P"),
    "me-south-1": ("ZS929ML54UICD", "Z3QSRYVP46NYYV"),
    "af-south-1": ("Z268VQBMOI5EKX", "Z203XCE67M25HM"),
    "us-gov-west-1": ("Z33AYJ8TM3BH4J", "ZMG1MZ2THAWF1"),
    "us-gov-east-1": ("Z166TLBEWOO7G0", "Z1ZSMQQ6Q24QQ8"),
    "cn-north-1": ("Z1GDH35T77C1KE", "Z3QFB96KMJ7ED6"),
    "cn-northwest-1": ("ZM7IZAIOVVDZF", "ZQEIKTCZ8352D"),
}
REGIONAL_HOSTED_ZONES: Final[Mapping[str, tuple[str | None, str | None]]] = {
    # region: (VPC endpoints, API Gateway)
    "af-south-1": ("Z09302161J80N9A7UTP7U", "Z2DHW2332DAMTN"),
    "ap-east-1": ("Z2LIHJ7PKBEMWN", "Z3FD1VL90ND7K5"),
    "ap-east-2": ("Z09379811HWP0POAUWVN3", "Z02909591O7FG9Q56HWB1"),
    "ap-northeast-1": ("Z2E726K9Y6RL4W", "Z1YSHQZHG15GKL"),
    "ap-northeast-2": ("Z27UANNT0PRK1T", "Z20JF4UZKIW1U8"),
    "ap-northeast-3": ("Z376B5OMM2JZL2", None),
    "ap-south-1": ("Z2KVTB3ZLFM7JR", "Z3VO1THU9YC4UR"),
    "ap-south-2": ("Z0952991RWSF5AHIQDIY", None),
    "ap-southeast-1": ("Z18LLCSTV4NVNL", "ZL327KTPIQFUL"),
    "ap-southeast-2": ("ZDK2GCRPAFKGO", "Z2RPCDW04V8134"),
    "ap-southeast-3": ("Z03881013RZ9BYYZO8N5W", None),
    "ap-southeast-4": ("Z07508191CO1RNBX3X3AU", None),
    "ca-central-1": ("ZRCXCF510Y6P9", "Z19DQILCV0OWEC"),
    "eu-central-1": ("Z273ZU8SZ5RJPC", "Z1U9ULNL0V5AJ3"),
    "eu-central-2": ("Z045369019J4FUQ4S272E", None),
    "eu-north-1": ("Z3OWWK6JFDEDGC", "Z3UWIKFBOOGXPP"),
    "eu-south-1": ("Z2A5FDNRLY7KZG", "Z3BT4WSQ9TDYZV"),
    "eu-south-2": ("Z014396544HENR57XQCJ", "Z02499852UI5HEQ5JVWX3"),
    "eu-west-1": ("Z38GZ743OKFT7T", "ZLY8HYME6SFDD"),
    "eu-west-2": ("Z7K1066E3PUKB", "ZJ5UAJN8Y3Z2Q"),
    "eu-west-3": ("Z1DWHTMFP0WECP", "Z3KY65QIEKYHQQ"),
    "me-central-1": ("Z07122992YCEUCB9A9570", "Z08780021BKYYY8U0YHTV"),
    "me-south-1": ("Z3B95P3VBGEQGY", "Z20ZBPC0SS8806"),
    "sa-east-1": ("Z2LXUWEVLCVZIB", "ZCMLWB8V5SYIT"),
    "us-east-1": ("Z7HUB22UULQXV", "Z1UJRXOUMOOFQ8"),
    "us-east-2": ("ZC8PG0KIFKBRI", "ZOJJZC49E0EPZ"),
    "us-gov-east-1": ("Z2MU5TEIGO9WXB", "Z3SE9ATJYCRCZJ"),
    "us-gov-west-1": ("Z12529ZODG2B6H", "Z1K6XKP9SAGWDV"),
    "us-west-1": ("Z12I86A8N7VCZO", "Z2MUQ32089INYE"),
    "us-west-2": ("Z1YSA3EXCYUU9Z", "Z2OJLYMUO9EFXC"),
}
CLOUDFRONT_HOSTED_ZONE: Final = "Z2FDTNDATAQYW2"
GLOBAL_ACCELERATOR_HOSTED_ZONE: Final = "Z2BJ6XQ5FK7U4H"


@dataclass(frozen=True, slots=True)
class LoadBalancer:
    """The region and canonical hosted zone of a load balancer. `zone_id` is None for an unknown region."""

    region: str
    zone_id: str | None


def parse_load_balancer(hostname: str) -> LoadBalancer | None:
    """Parse an Elastic Load Balancing host name, or return None for any other name.

    Application and Classic Load Balancers use `<name>.<region>.elb.amazonaws.com`; Network Load Balancers use
    `<name>.elb.<region>.amazonaws.com`. Some regions have another top-level domain.
    """
    labels, _, suffix = hostname.rpartition(".amazonaws.")
    match labels.split("."):
        case [_, *_, region, "elb"] if suffix == _suffix_of(region):
            return _lookup_load_balancer(region, 0)
        case [_, *_, "elb", region] if suffix == _suffix_of(region):
            return _lookup_load_balancer(region, 1)
        case _:
            return None


def _lookup_load_balancer(region: str, family: int) -> LoadBalancer:
    zone_ids = ELB_HOSTED_ZONES.get(region)
    return LoadBalancer(region, zone_ids[family] if zone_ids is not None else None)


def _suffix_of(region: str) -> str:
    """Return what follows `amazonaws.` in China, in the European Sovereign Cloud, or elsewhere."""
    return {"cn": "com.cn", "eusc": "eu"}.get(region.partition("-")[0], "com")


def _service_zone_id(hostname: str) -> str | None:
    """Return the canonical hosted zone of an AWS service other than Elastic Load Balancing."""
    match hostname.split("."):
        case [_, *_, "cloudfront", "net"]:
            return CLOUDFRONT_HOSTED_ZONE
        case [_, *_, "awsglobalaccelerator", "com"]:
            return GLOBAL_ACCELERATOR_HOSTED_ZONE
        case [_, *_, region, "vpce", "amazonaws", "com"] if region in REGIONAL_HOSTED_ZONES:
            return REGIONAL_HOSTED_ZONES[region][0]
        case [_, *_, "execute-api", region, "amazonaws", "com"] if region in REGIONAL_HOSTED_ZONES:
            return REGIONAL_HOSTED_ZONES[region][1]
        case _:
            return None


def convert_endpoint(request: ConversionInput) -> tuple[Fragment, ...] | Unconvertible:
    """Convert an AWS host name to A and AAAA aliases, and other targets to standard records.

    On request, a name in the same zone becomes an alias too. A load balancer in a region that ELB_HOSTED_ZONES lacks
    gets a CNAME, so that a new AWS region works without a new release.
    """
    options, target = request.options or NO_OPTIONS, request.targets[0].value
    if len(set(request.targets)) > 1 or options.alias is False:
        return convert_to_standard_records(request, apex_alias=False)
    balancer = parse_load_balancer(target)
    if balancer is not None and balancer.zone_id is None and request.name == APEX:
        return Unconvertible(
            "UnknownRegion",
            f"Cannot create an alias to {target} because the Elastic Load Balancer hosted zone ID "
            f"for region {balancer.region} is unknown, and a zone apex cannot have a CNAME. "
            "Write a RecordSet with options.alias.hostedZoneID.",
        )
    zone_id = balancer.zone_id if balancer is not None else _service_zone_id(target)
    if options.alias and f".{target}".endswith(f".{request.zone.domain_name}"):
        if request.zone.id is None:
            return Unconvertible("UnknownAliasTarget", f"An alias to {target} requires the Zone to be Programmed.")
        zone_id = request.zone.id
    if zone_id is None:
        return convert_to_standard_records(request, apex_alias=False)
    # Route 53 does not allow health evaluation for CloudFront distributions.
    evaluate = options.evaluate_target_health is not False and zone_id != CLOUDFRONT_HOSTED_ZONE
    alias = {"alias": {"dnsName": f"{target}.", "hostedZoneID": zone_id, "evaluateTargetHealth": evaluate}}
    return tuple(Fragment(type=each, name=request.name, options=alias) for each in options.alias_types)


def _warn_of_unknown_region(request: ConversionInput) -> str:
    if (request.options or NO_OPTIONS).alias is False:
        return ""
    for target in request.targets:
        if (balancer := parse_load_balancer(target.value)) and balancer.zone_id is None:
            cause = f"the hosted zone ID of load balancers in {balancer.region} is unknown"
            return f"{request.hostname} gets a CNAME instead of an alias, because {cause}."
    return ""


ENDPOINT: Final = EndpointConversion(
    ProviderBinding.for_provider(PROVIDER_NAME).provider,
    convert_endpoint,
    tuple(PolicyKind),
    has_native_routing=True,
    warn=_warn_of_unknown_region,
)


def build_alias(request: AliasRequest) -> dict[str, Any]:
    """Return the spec fields of an alias, which has no TTL of its own. Raises UnsupportedAliasError."""
    alias = {
        "dnsName": f"{request.target}.",
        "hostedZoneID": _alias_zone_id(request),
        "evaluateTargetHealth": request.settings.get("evaluateTargetHealth", False),
    }
    return {"type": request.type.value, "ttl": None, "options": {"alias": alias}}


def _alias_zone_id(request: AliasRequest) -> str:
    spec, status = request.zone["spec"], request.zone.get("status", {})
    # An ID in the settings would be that of the hosted zone that the alias was exported from.
    if is_at_or_below(request.target, spec["domainName"]):
        observed = status.get("provider", {}).get("data", {}).get("hostedZoneID")
        if own_id := observed or spec.get("adoption", {}).get("hostedZoneId"):
            return str(own_id)
        raise ZoneIdRequiredError(f"an alias to {request.target} can be added once the hosted zone exists")
    balancer = parse_load_balancer(request.target)
    derived = balancer.zone_id if balancer else _service_zone_id(request.target)
    if zone_id := request.settings.get("hostedZoneID") or derived:
        return str(zone_id)
    raise UnsupportedAliasError(
        f"{request.target} is neither in the zone nor an AWS service with a known hosted zone ID; "
        "use a CNAME, or set options.alias.hostedZoneID in a manifest"
    )


RECORD_STYLE: Final = RecordStyle(build_alias)


_DESCRIPTION: Final = "Hosted zones and record sets in Amazon Route 53."
_HAS_ALIAS: Final = "has(self.spec.options) && has(self.spec.options.alias)"
_POLICIES: Final = ", ".join(f"has(self.spec.options.routing.{each})" for each in PolicyKind)
_POLICY_COUNT: Final = f"[{_POLICIES}].filter(each, each).size()"
_HAS_ALIAS_MEMBERS: Final = (
    f"!({NO_ROUTING}) && {_POLICY_COUNT} > 0 && self.spec.type != 'CNAME' && !has(self.spec.a) && !has(self.spec.aaaa)"
)
_NO_VALUES: Final = f"({_HAS_ALIAS}) || ({_HAS_ALIAS_MEMBERS})"
_NON_ALIAS_FIELDS: Final = ("ttl", *(each.field for each in CORE_TYPES))

RECORD_SET_RULES: Final = (
    ValidationRule(
        rule=f"{NO_ROUTING} || {_POLICY_COUNT} <= 1",
        message="spec.options.routing: a name and type can have one routing policy on Route 53.",
    ),
    ValidationRule(
        rule=f"!({_HAS_ALIAS}) || self.spec.type == 'A' || self.spec.type == 'AAAA'",
        message="spec.options.alias requires type A or AAAA.",
    ),
    *(
        ValidationRule(
            rule=f"!({_HAS_ALIAS}) || !has(self.spec.{field})",
            message=f"spec.{field} must not be set with spec.options.alias, which uses its target's TTL and values.",
        )
        for field in _NON_ALIAS_FIELDS
    ),
)


def provider_manifest() -> dict[str, Any]:
    version = ProviderVersion(
        name=VERSION,
        served=True,
        storage=True,
        identity=ProviderIdentity(
            resource=IdentityResource(group=ROUTE53_IDENTITIES.group, kind=ROUTE53_IDENTITIES.kind)
        ),
        zone_class=ZoneClassContract(
            schemas=ZoneClassSchemas(parameters=payload_schema(Parameters, "Settings of a Route 53 ZoneClass.")),
            validation_rules=(OWNERSHIP_RULE, RECORD_DELETION_RULE, PRIVATE_ZONE_RULE),
        ),
        zone=ZoneContract(
            schemas=ZoneSchemas(
                adoption=payload_schema(ZoneAdoption, "An existing hosted zone to adopt. Set exactly one field."),
                status_provider_data=payload_schema(Route53ZoneProviderData, "Observed state of the hosted zone."),
            ),
            validation_rules=(ADOPTION_RULE,),
        ),
        record_set=with_routing(
            RecordSetContract(
                supported_types=CORE_TYPES,
                extended_types=("TXT", "MX", "CAA", *(each for each in CODECS if each not in CORE_TYPES)),
                schemas=RecordSetSchemas(
                    options=payload_schema(Options, "Route 53 settings of the record set."),
                    adoption=payload_schema(RecordAdoption, "Adoption of an existing record set."),
                    status_provider_data=payload_schema(ObservedRecords, "Observed state of the records."),
                ),
                validation_rules=RECORD_SET_RULES,
                disable_validations=tuple(
                    ValidationToggle(name=name, when=when)
                    for name, when in (
                        ("require-ttl", _NO_VALUES),
                        ("require-a-addresses", _NO_VALUES),
                        ("require-aaaa-addresses", _NO_VALUES),
                    )
                ),
            ),
            Route53Routing,
        ),
        zone_unit=ZoneUnitContract(parts=True, places=True, keep_records=True, atomic_replacement=True),
    )
    return build_provider_manifest(PROVIDER_NAME, "Amazon Route 53", _DESCRIPTION, version)
