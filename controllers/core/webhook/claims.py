"""Spec validation for ZoneClasses, Zones, RecordSets, RecordWithdrawals and waivers.

Objects can be applied in any order, so references, grants and conflicts are left to the controllers. In each
validator, `old` is the stored object on an update and None on a create.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Final

from controllers.api.meta import ProviderRef, SelectorOperator
from controllers.api.move import MoveStep
from controllers.api.pattern import Pattern, PatternError
from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    DIGEST_PATTERN,
    MAX_REASON_CHARS,
    address_label,
    is_canonical_address,
)
from controllers.api.server_group import PRIVATE_GROUP
from controllers.api.zone import DELEGATING_TYPES, MAX_TAKEOVERS, GrantFrom, Zone
from controllers.api.zone_class import MAX_CLASS_TTL_S, NamespacesFrom
from controllers.api.zone_tree import explain_contradiction
from controllers.api.zone_unit import PART_NAME
from controllers.core.celruntime.expression import Bindings
from controllers.core.providercontract.compiler import ClaimKind, claim_variables
from controllers.core.providercontract.contract import Contract, UnresolvedVersion
from controllers.core.providercontract.field import (
    EXPECTED_NAMESPACE_NAME,
    MAX_NAME_CHARS,
    is_label,
    is_subdomain,
    optional_items,
    require_enum,
    require_items,
    require_object_name,
    require_valid,
    validate_immutable,
    validate_integer,
    validate_reference,
)
from controllers.core.state.name_servers import find_name_server, name_server_names
from controllers.core.webhook.secondary import validate_zone_kind
from controllers.core.webhook.zone_sources import (
    validate_include,
    validate_provider_defaults,
    validate_reverse,
    validate_sources,
)
from lib.base.field import (
    Field,
    FieldError,
    FieldErrorType,
    require_integer,
    require_list,
    require_object,
    require_string,
    validate_enum,
    validate_unique,
)
from lib.base.json_memo import memoize_json
from lib.kube.names import validate_label_value, validate_qualified_name
from lib.kube.objects import ReadOnlyManifest
from lib.zonemodel.hostname import hostnames_of, is_proof
from lib.zonemodel.name import Fqdn, OwnerName, relative_to, validate_name_length, validate_owner_name
from lib.zonemodel.records import (
    EXPECTED_OWNER,
    EXPECTED_TYPE,
    MAX_LISTED_TYPES,
    MAX_TTL_S,
    validate_body,
    validate_owner_field,
    validate_size,
    validate_type,
)
from lib.zonemodel.records.model import (
    EXPECTED_HOST,
    CoreValidation,
    ToggleLookup,
    ToggleState,
    require_host,
    validate_host,
)

type Resolution = Contract | UnresolvedVersion | None
"""The result of resolving `spec.provider` or that Provider's storage version, or None if the reference is malformed."""


def provider_ref(manifest: ReadOnlyManifest) -> ProviderRef | None:
    """Return the well-formed `spec.provider` of a manifest, or None."""
    return _parse_provider_ref(Field("", manifest).at("spec.provider").value)


@memoize_json
def _parse_provider_ref(value: object) -> ProviderRef | None:
    provider = Field("", value)
    name, version = provider.child("name").text, provider.child("version").text
    return ProviderRef(name=name, version=version) if name and version and is_subdomain(name) else None


def require_provider(spec: Field) -> Iterator[FieldError]:
    provider = spec.child("provider")
    errors = list(require_object(provider, "the name and version of an installed Provider"))
    yield from errors
    if not errors:
        yield from require_object_name(provider.child("name"))
        yield from require_string(provider.child("version"), "a served version of the Provider, such as v1alpha1")


def validate_resolution(spec: Field, resolution: Resolution) -> Iterator[FieldError]:
    """Reject a provider reference that does not resolve to a served version."""
    if isinstance(resolution, UnresolvedVersion):
        field = spec.child("provider").child(resolution.field)
        yield FieldError(field.path, resolution.found, resolution.allowed, FieldErrorType.INVALID_PROVIDER)


class ClaimRules:
    """A Provider's CEL rules and toggles, bound to one object.

    `failures` collects evaluation errors. They usually follow from another error, so report them only if there is
    no other.
    """

    def __init__(self, contract: Contract | None, target: ClaimKind, manifest: ReadOnlyManifest) -> None:
        self.failures: list[FieldError] = []
        self._has_contract = contract is not None
        self._rule_set = contract.rule_set(target) if contract else None
        self._values: Bindings | None = None
        self._size_error: FieldError | None = None
        if self._rule_set is None:
            return
        activation = self._rule_set.bind(claim_variables(manifest))
        if isinstance(activation, FieldError):
            self._size_error = activation
        else:
            self._values = activation

    def evaluate_toggles(self) -> ToggleLookup:
        """Return a lookup of which core validations are enabled for the object."""
        if not self._has_contract or self._size_error is not None:
            return lambda _: ToggleState.UNKNOWN
        states: dict[str, ToggleState] = {}
        for name, disabled in self._rule_set.evaluate_toggles(self._values) if self._rule_set and self._values else ():
            if isinstance(disabled, FieldError):
                self.failures.append(disabled)
                states.setdefault(name, ToggleState.UNKNOWN)
            elif disabled:
                states[name] = ToggleState.OFF
        return lambda validation: states.get(validation.value, ToggleState.ON)

    def validate(self) -> Iterator[FieldError]:
        """Yield rule violations, or an error if the object exceeds the CEL input limits."""
        if self._size_error is not None:
            yield self._size_error
        elif self._rule_set is not None and self._values is not None:
            evaluation = self._rule_set.evaluate(self._values)
            self.failures.extend(evaluation.failures)
            yield from evaluation.errors


MAX_REQUIREMENTS: Final = 64
EXPECTED_LABEL_KEY: Final = (
    "a label key (an optional DNS prefix and '/', then at most 63 letters, digits, '-', '_' and '.')"
)
EXPECTED_LABEL_VALUE: Final = "a label value (at most 63 letters, digits, '-', '_' and '.')"


def require_selector(selector: Field, hint_if_empty: str = "") -> Iterator[FieldError]:
    """Require a valid label selector. An empty selector is rejected because it matches everything."""
    allowed = "a selector with matchLabels, matchExpressions or both"
    errors = list(require_object(selector, allowed))
    yield from errors
    if errors:
        return
    labels, expressions = selector.child("matchLabels"), selector.child("matchExpressions")
    if not labels.names() and not expressions.size:
        yield selector.error(f"{allowed} (an empty selector would match every namespace or object{hint_if_empty})")
    yield from _validate_labels(labels)
    if expressions.size:
        yield from _validate_requirements(expressions)


def _validate_labels(labels: Field) -> Iterator[FieldError]:
    if not isinstance(labels.value, Mapping):
        return
    if len(labels.value) > MAX_REQUIREMENTS:
        yield labels.error(f"at most {MAX_REQUIREMENTS} labels", FieldErrorType.TOO_MANY)
        return
    for key in labels.value:
        field = Field(f"{labels.path}[{key}]", labels.value[key])
        if not isinstance(key, str) or validate_qualified_name(key):
            yield Field(labels.path, key).error(EXPECTED_LABEL_KEY)
        if field.text is None or validate_label_value(field.text):
            yield field.error(EXPECTED_LABEL_VALUE)


def _validate_requirements(expressions: Field) -> Iterator[FieldError]:
    items = yield from require_items(expressions, "a list of requirements", MAX_REQUIREMENTS)
    for item in items:
        key, operator, values = item.child("key"), item.child("operator"), item.child("values")
        yield from require_valid(key, EXPECTED_LABEL_KEY, lambda text: not validate_qualified_name(text))
        yield from require_enum(operator, list(SelectorOperator))
        yield from _validate_values(values, operator.text)


def _validate_values(values: Field, operator: str | None) -> Iterator[FieldError]:
    if operator in {SelectorOperator.EXISTS, SelectorOperator.DOES_NOT_EXIST}:
        if values.size:
            yield values.error(f"no value when operator is {operator}", FieldErrorType.FORBIDDEN)
        return
    items = yield from require_items(values, "a non-empty list of label values", MAX_REQUIREMENTS)
    for value in items:
        if value.text is None or validate_label_value(value.text):
            yield value.error(EXPECTED_LABEL_VALUE)


ZONE_CLASS_IMMUTABLE_FIELDS: Final = ("provider", "controllerName", "parameters.serverGroup")
"""Another server group would show a private zone to other clients, and sign it with other keys."""
EXPECTED_CONTROLLER_NAME: Final = (
    "a domain-prefixed path of at most 253 characters, such as hosted.dns.appthrust.io/controller"
)

MAX_DOMAINS: Final = 1024
MAX_RECORD_COUNT: Final = 2**31 - 1

_PATH: Final = re.compile(r"[A-Za-z0-9/._~%!$&'()*+,;=:-]+\Z")


def validate_zone_class(
    new: ReadOnlyManifest, old: ReadOnlyManifest | None, resolution: Resolution
) -> list[FieldError]:
    spec = Field("", new).child("spec")
    contract = resolution if isinstance(resolution, Contract) else None
    rules = ClaimRules(contract, ClaimKind.ZONE_CLASS, new)
    errors = list(require_provider(spec))
    errors += require_valid(spec.child("controllerName"), EXPECTED_CONTROLLER_NAME, _is_controller_name)
    if old is not None:
        errors += validate_immutable(spec, Field("spec", old.get("spec")), ZONE_CLASS_IMMUTABLE_FIELDS)
        errors += _validate_same_zone_type(spec, Field("spec", old.get("spec")))
    errors += validate_resolution(spec, resolution)
    if contract:
        errors += _validate_identity(spec.child("identityRef"), contract)
        errors += contract.validate_payload(ClaimKind.ZONE_CLASS, "parameters", spec, required=True)
    errors += rules.validate()
    errors += _validate_allowed_zones(spec.at("allowedZones.namespaces"))
    errors += _validate_allowed_zones(spec.at("allowedZones.adoption"))
    errors += _validate_domains(spec.at("allowedZones.domains"))
    errors += _validate_class_ttl(spec.child("ttl"))
    errors += _validate_change_guard(spec.child("changeGuard"))
    return errors or rules.failures


def _validate_same_zone_type(new: Field, old: Field) -> Iterator[FieldError]:
    """Reject a change to or from Private. Writing out the default is no change."""
    path = "parameters.zoneType"
    if PRIVATE_GROUP in (new.at(path).value, old.at(path).value):
        yield from validate_immutable(new, old, [path])


def _is_controller_name(text: str) -> bool:
    prefix, slash, path = text.partition("/")
    return bool(slash and is_subdomain(prefix) and _PATH.match(path)) and len(text) <= MAX_NAME_CHARS


def _validate_identity(identity_ref: Field, contract: Contract) -> Iterator[FieldError]:
    identity = contract.version.identity
    if identity is None:
        if identity_ref.present:
            yield identity_ref.error(f"no value ({contract.label} does not use an identity)", FieldErrorType.FORBIDDEN)
        return
    kind = f"{identity.resource.kind}.{identity.resource.group}"
    if not identity_ref.present:
        yield identity_ref.error(f"a reference to a {kind} in the ZoneClass's namespace", FieldErrorType.REQUIRED)
        return
    yield from require_object_name(identity_ref.child("name"))
    for key in identity_ref.names():
        if key != "name":
            allowed = f"no value (the {kind} is looked up by name in the ZoneClass's namespace)"
            yield identity_ref.child(key).error(allowed, FieldErrorType.FORBIDDEN)


def _validate_allowed_zones(namespaces: Field) -> Iterator[FieldError]:
    source, selector = namespaces.child("from"), namespaces.child("selector")
    yield from validate_enum(source, list(NamespacesFrom))
    if source.value == NamespacesFrom.SELECTOR:
        yield from require_selector(selector)
    elif selector.present:
        yield selector.error("no value unless from is Selector", FieldErrorType.FORBIDDEN)


def _validate_domains(domains: Field) -> Iterator[FieldError]:
    if not domains.present:
        return
    yield from require_list(domains, "a non-empty list of objects with selector and names", MAX_DOMAINS)
    for entry in domains.items():
        yield from require_selector(entry.child("selector"))
        yield from require_list(entry.child("names"), "a list with at least one domain name", MAX_DOMAINS)
        for name in entry.child("names").items():
            yield from require_host(name)


def _validate_class_ttl(ttl: Field) -> Iterator[FieldError]:
    if not ttl.present:
        return
    yield from require_object(ttl, "an object with default and minimum")
    default, minimum = ttl.child("default"), ttl.child("minimum")
    yield from validate_integer(minimum, 1, MAX_CLASS_TTL_S)
    yield from validate_integer(default, minimum.integer or 1, MAX_CLASS_TTL_S)


def _validate_change_guard(guard: Field) -> Iterator[FieldError]:
    if not guard.present:
        return
    yield from require_object(guard, "an object with maxPercent and minRecords")
    percent, records = guard.child("maxPercent"), guard.child("minRecords")
    yield from validate_integer(percent, 1, 100)
    yield from validate_integer(records, 0, MAX_RECORD_COUNT)


MAX_GRANTS: Final = 64
MAX_PATTERNS: Final = 128
"""Maximum number of patterns per Zone. Each takes up to a millisecond to compile."""
MAX_PATTERN_INSTRUCTIONS: Final = 16_384
"""Maximum combined RE2 program size per Zone, which bounds the cost of matching a RecordSet name."""


def validate_grants(grants: Field) -> Iterator[FieldError]:
    """Validate the optional `spec.allowedRecordSets` and limit the number and size of its patterns."""
    items = yield from optional_items(grants, "a list of grants", MAX_GRANTS)
    patterns = sum(grant.child("records").size for grant in items)
    if patterns > MAX_PATTERNS:
        yield FieldError(
            grants.path,
            f"{patterns} name patterns",
            f"at most {MAX_PATTERNS} name patterns per Zone",
            FieldErrorType.TOO_MANY,
        )
        return
    sizes: list[int] = []
    for grant in items:
        yield from _validate_grant(grant, sizes)
    if sum(sizes) > MAX_PATTERN_INSTRUCTIONS:
        yield FieldError(
            grants.path,
            f"{sum(sizes)} instructions",
            f"at most {MAX_PATTERN_INSTRUCTIONS} RE2 instructions in total (avoid counted repetitions such as {{0,61}})",
            FieldErrorType.TOO_MANY,
        )


def _validate_grant(grant: Field, sizes: list[int]) -> Iterator[FieldError]:
    """Validate one grant and append the sizes of its patterns to `sizes`."""
    namespaces, records = grant.child("namespaces"), grant.child("records")
    yield from _validate_grant_namespaces(namespaces)
    yield from validate_integer(grant.child("maxRecordSets"), 0, MAX_RECORD_COUNT)
    is_open = grant.child("open")
    if namespaces.child("from").value == GrantFrom.ALL and not records.present:
        if is_open.value is False:
            yield is_open.error("true or no value, because a grant without records lists no name")
        return
    items = yield from require_items(records, "a non-empty list of objects with name and types", MAX_PATTERNS)
    for record in items:
        yield from _validate_pattern(record.at("name.pattern"), sizes)
        yield from _validate_types(record.child("types"))
        if is_open.value:
            yield from _forbid_delegations(record.child("types"))


def _forbid_delegations(types: Field) -> Iterator[FieldError]:
    for item in types.items():
        if item.text in DELEGATING_TYPES:
            yield item.error("a type that delegates no names (move it to a grant that is not open)")


def _validate_grant_namespaces(namespaces: Field) -> Iterator[FieldError]:
    errors = list(require_object(namespaces, "an object with a namespace selector, or with from: All"))
    yield from errors
    if errors:
        return
    source, selector = namespaces.child("from"), namespaces.child("selector")
    yield from validate_enum(source, list(GrantFrom))
    if source.value != GrantFrom.ALL:
        yield from require_selector(selector, "; to allow every namespace, replace it with from: All")
    elif selector.present:
        yield selector.error("no value if from is All", FieldErrorType.FORBIDDEN)


def _validate_pattern(pattern: Field, sizes: list[int]) -> Iterator[FieldError]:
    allowed = "a valid RE2 pattern"
    yield from require_string(pattern, allowed)
    if not pattern.text:
        return
    try:
        sizes.append(Pattern(pattern.text).size)
    except PatternError as error:
        yield pattern.error(f"{allowed} ({error})")


def _validate_types(types: Field) -> Iterator[FieldError]:
    items = yield from require_items(types, "a list with at least one record type", MAX_LISTED_TYPES)
    for item in items:
        yield from validate_type(item)
    yield from validate_unique(items, lambda item: item.text, "type")


MAX_EVICTIONS: Final = 256


def _validate_evictions(evictions: Field, zone_namespace: str | None) -> Iterator[FieldError]:
    entries = yield from optional_items(evictions, "a list of objects with namespace, name and type", MAX_EVICTIONS)
    for entry in entries:
        namespace, name, record_type = entry.child("namespace"), entry.child("name"), entry.child("type")
        if not is_label(namespace.text):
            yield namespace.error(EXPECTED_NAMESPACE_NAME)
        elif namespace.text == zone_namespace:
            yield namespace.error("another namespace than the Zone's (delete your own RecordSets instead)")
        if name.present:
            yield from require_string(name, EXPECTED_OWNER)
            yield from validate_owner_field(name)
        if record_type.present:
            yield from validate_type(record_type)


def validate_takeovers(takeovers: Field, domain: str | None) -> Iterator[FieldError]:
    entries = yield from optional_items(takeovers, "a list of objects with name and namespace", MAX_TAKEOVERS)
    seen = set()
    for entry in entries:
        name, namespace = entry.child("name"), entry.child("namespace")
        yield from require_string(name, EXPECTED_OWNER)
        yield from validate_owner_field(name)
        if name.text and domain and (relative := relative_to(Fqdn(name.text), Fqdn(domain))):
            yield name.error(f'a name relative to the zone (use "{relative}")')
        if name.text and name.text in seen:
            yield name.error("a name that no other entry has (a hostname can go to only one namespace)")
        seen.add(name.text)
        if not is_label(namespace.text):
            yield namespace.error(EXPECTED_NAMESPACE_NAME)


ZONE_IMMUTABLE_FIELDS: Final = ("domainName", "zoneClassRef", "provider", "catalog")


def validate_zone(new: ReadOnlyManifest, old: ReadOnlyManifest | None, resolution: Resolution) -> list[FieldError]:
    spec = Field("", new).child("spec")
    contract = resolution if isinstance(resolution, Contract) else None
    rules = ClaimRules(contract, ClaimKind.ZONE, new)
    errors = [] if old is not None else list(_validate_zone_name(Field("", new).at("metadata.name")))
    errors += require_string(spec.child("domainName"), EXPECTED_HOST)
    errors += validate_reference(spec.child("zoneClassRef"), "a ZoneClass reference")
    errors += require_provider(spec)
    if old is not None:
        errors += validate_immutable(spec, Field("spec", old.get("spec")), ZONE_IMMUTABLE_FIELDS)
    errors += validate_resolution(spec, resolution)
    errors += contract.validate_payload(ClaimKind.ZONE, "adoption", spec) if contract else ()
    errors += rules.validate()
    errors += validate_host(spec.child("domainName"))
    errors += validate_grants(spec.child("allowedRecordSets"))
    errors += validate_sources(spec.child("sources"), require_selector)
    errors += validate_provider_defaults(spec)
    errors += validate_include(spec.child("include"), Field("", new).at("metadata.name").text)
    errors += validate_reverse(spec)
    errors += _validate_reachable_from(spec)
    errors += _validate_evictions(spec.child("evictions"), Field("", new).at("metadata.namespace").text)
    errors += validate_takeovers(spec.child("takeovers"), spec.child("domainName").text)
    errors += validate_zone_kind(spec, None if old is None else Field("spec", old.get("spec")), contract)
    return errors or rules.failures


def _validate_reachable_from(spec: Field) -> Iterator[FieldError]:
    """Reject a Zone that calls itself private, and that is at a cloud or is moving to one."""
    declared, places = spec.child("reachableFrom"), [spec]
    for move in spec.child("moves").items():
        step = move.child("step").text
        if step == MoveStep.FINISH:
            places = [move]
        elif step != MoveStep.CANCEL:
            places.append(move)
    for place in places:
        if reason := explain_contradiction(place.at("provider.name").text or "", declared.text):
            yield declared.error(f"no value, because {reason}")
            return


def _validate_zone_name(name: Field) -> Iterator[FieldError]:
    """Reject a name that could collide with a ZoneUnit part of another Zone."""
    if name.text and PART_NAME.fullmatch(name.text):
        yield name.error("a name that does not end in .part-<digits> or .place-<digits> (reserved for ZoneUnits)")


RECORD_SET_IMMUTABLE_FIELDS: Final = ("zoneRef", "provider", "type", "name")


def validate_record_set(
    new: ReadOnlyManifest, old: ReadOnlyManifest | None, resolution: Resolution, domain: str | None
) -> list[FieldError]:
    """Return all errors in a RecordSet. `domain` is its Zone's domain name, or None if the Zone does not exist."""
    spec = Field("", new).child("spec")
    contract = resolution if isinstance(resolution, Contract) else None
    rules = ClaimRules(contract, ClaimKind.RECORD_SET, new)
    errors = list(_require_record_identity(spec))
    if old is not None:
        errors += validate_immutable(spec, Field("spec", old.get("spec")), RECORD_SET_IMMUTABLE_FIELDS)
    errors += validate_resolution(spec, resolution)
    if contract:
        errors += contract.validate_type(spec.child("type"))
        errors += contract.validate_rdata(spec.child("type").text or "", spec.child("rdata"))
        errors += contract.validate_name(spec.child("name"))
        errors += contract.validate_payload(ClaimKind.RECORD_SET, "options", spec)
        errors += contract.validate_payload(ClaimKind.RECORD_SET, "adoption", spec)
    toggles = rules.evaluate_toggles()
    errors += validate_owner_field(spec.child("name"), domain=domain)
    errors += _validate_ttl(spec.child("ttl"), toggles(CoreValidation.REQUIRE_TTL))
    errors += list(validate_body(spec, toggles)) or validate_size(spec)
    errors += rules.validate()
    errors += _validate_name_length(spec.child("name"), domain)
    return errors or rules.failures


def tenant_warnings(new: ReadOnlyManifest, namespace: str, zone: Zone) -> Iterator[str]:
    """Yield warnings if a valid RecordSet in another namespace's Zone is evicted or uses a name server's name."""
    if namespace == zone.meta.namespace:
        return
    spec = Field("", new).child("spec")
    name, record_type = spec.child("name").text or "", spec.child("type").text or ""
    if any(entry.namespace == namespace and entry.covers(name, record_type) for entry in zone.spec.evictions or ()):
        yield f"the owner of Zone {zone.key} has evicted {name} {record_type}, so it will not be published"
    hostnames = () if is_proof(name) else hostnames_of(name, record_type)  # Grants can allow a challenge.
    if server := find_name_server(name_server_names(zone, None), name, record_type, hostnames):
        yield f"{server} is a name server of Zone {zone.key}, so other namespaces cannot publish new records for it"


def _require_record_identity(spec: Field) -> Iterator[FieldError]:
    yield from _validate_references({name: spec.child(name).value for name in ("zoneRef", "provider", "type")})
    yield from require_string(spec.child("name"), EXPECTED_OWNER)


@memoize_json
def _validate_references(fields: Mapping[str, object]) -> tuple[FieldError, ...]:
    """Validate the fields of a RecordSet's spec that it shares with most others in its zone."""
    spec = Field("spec", fields)
    errors = list(validate_reference(spec.child("zoneRef"), "a Zone reference"))
    errors += require_provider(spec)
    errors += require_string(spec.child("type"), EXPECTED_TYPE)
    if spec.child("type").text:
        errors += validate_type(spec.child("type"))
    return tuple(errors)


def _validate_ttl(ttl: Field, required: ToggleState) -> Iterator[FieldError]:
    if ttl.present or required is ToggleState.ON:
        yield from require_integer(ttl, 1, MAX_TTL_S)


def _validate_name_length(name: Field, domain: str | None) -> Iterator[FieldError]:
    """Reject a name that is too long once the zone's domain is appended (RFC 1035 section 2.3.4)."""
    if domain is None or not name.text or validate_owner_name(name.text):
        return
    if error := validate_name_length(OwnerName(name.text), Fqdn(domain)):
        yield name.error(f"a name that fits in the zone {domain} ({error})")


EXPECTED_ADDRESS: Final = "an IPv4 or IPv6 address in canonical form (RFC 5952 for IPv6) without a scope ID"
EXPECTED_DIGEST: Final = (
    "sha256:<64 hex digits>, the digest of the RecordWithdrawal's spec as compact JSON with sorted keys"
)
MAX_UID_CHARS: Final = 128
MAX_KIND_CHARS: Final = 63
WITHDRAWAL_FIELDS: Final = ("zoneRef", "provider", "name", "address")
WAIVER_FIELDS: Final = ("claimRef", "specDigest", "address", "reason", "reservationRef")

DIGEST: Final = re.compile(DIGEST_PATTERN)
_KIND: Final = re.compile(r"[A-Z][A-Za-z0-9]*\Z")


def validate_withdrawal(
    new: ReadOnlyManifest, old: ReadOnlyManifest | None, resolution: Resolution
) -> list[FieldError]:
    """Return all errors in a RecordWithdrawal. `resolution` is None if the spec is unchanged."""
    root = Field("", new)
    spec, metadata = root.child("spec"), root.child("metadata")
    errors = list(_forbid_owners_and_finalizers(metadata))
    errors += validate_reference(spec.child("zoneRef"), "a Zone reference")
    errors += require_provider(spec)
    errors += require_string(spec.child("name"), EXPECTED_OWNER)
    errors += validate_owner_field(spec.child("name"))
    errors += require_valid(spec.child("address"), EXPECTED_ADDRESS, is_canonical_address)
    errors += _validate_address_label(metadata.child("labels"), spec.child("address"))
    if old is not None:
        errors += validate_immutable(spec, Field("spec", old.get("spec")), WITHDRAWAL_FIELDS)
    errors += validate_resolution(spec, resolution)
    return errors


def validate_waiver(new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> list[FieldError]:
    root = Field("", new)
    spec = root.child("spec")
    errors = list(_forbid_owners_and_finalizers(root.child("metadata")))
    claim = spec.child("claimRef")
    shape_errors = list(require_object(claim, "the name and uid of a RecordWithdrawal in the same namespace"))
    errors += shape_errors
    if not shape_errors:
        errors += require_object_name(claim.child("name"))
        errors += _require_bounded(claim.child("uid"), "the UID of the RecordWithdrawal", MAX_UID_CHARS)
    errors += require_valid(spec.child("specDigest"), EXPECTED_DIGEST, DIGEST.match)
    errors += require_valid(spec.child("address"), EXPECTED_ADDRESS, is_canonical_address)
    message = f"a justification of 1 to {MAX_REASON_CHARS} characters"
    errors += _require_bounded(spec.child("reason"), message, MAX_REASON_CHARS)
    errors += require_reservation(spec.child("reservationRef"))
    if old is not None:
        errors += validate_immutable(spec, Field("spec", old.get("spec")), WAIVER_FIELDS)
    return errors


def require_reservation(ref: Field) -> Iterator[FieldError]:
    """Validate the format of a reservation reference. The referenced object is not looked up."""
    shape_errors = list(
        require_object(
            ref, "a reference to the address reservation, with group, kind, name, uid and an optional namespace"
        )
    )
    yield from shape_errors
    if shape_errors:
        return
    group, namespace, kind = ref.child("group"), ref.child("namespace"), ref.child("kind")
    if not group.present or group.text is None:
        reason = FieldErrorType.TYPE_INVALID if group.present else FieldErrorType.REQUIRED
        yield group.error("an API group (empty for the core group)", reason)
    elif group.text:
        yield from require_object_name(group)
    yield from require_string(kind, "a kind in CamelCase")
    if kind.text and (len(kind.text) > MAX_KIND_CHARS or not _KIND.match(kind.text)):
        yield kind.error(f"a kind in CamelCase, at most {MAX_KIND_CHARS} characters")
    if namespace.present and not is_label(namespace.text):
        yield namespace.error(EXPECTED_NAMESPACE_NAME)
    yield from require_object_name(ref.child("name"))
    yield from _require_bounded(ref.child("uid"), "the UID of the object", MAX_UID_CHARS)


def _forbid_owners_and_finalizers(metadata: Field) -> Iterator[FieldError]:
    for name in ("ownerReferences", "finalizers"):
        if metadata.child(name).size:
            yield metadata.child(name).error(
                "no value (this object is an audit record and is deleted manually)", FieldErrorType.FORBIDDEN
            )


def _validate_address_label(labels: Field, address: Field) -> Iterator[FieldError]:
    if not address.text or not is_canonical_address(address.text):
        return
    actual = labels.value.get(ADDRESS_LABEL) if isinstance(labels.value, dict) else None
    label, expected = Field(f"{labels.path}[{ADDRESS_LABEL}]", actual), address_label(address.text)
    if actual != expected:
        reason = FieldErrorType.INVALID if label.present else FieldErrorType.REQUIRED
        yield label.error(f'"{expected}" (spec.address in hex)', reason)


def _require_bounded(field: Field, allowed: str, max_chars: int) -> Iterator[FieldError]:
    yield from require_string(field, allowed)
    if field.text and len(field.text) > max_chars:
        yield field.error(allowed, FieldErrorType.TOO_LONG)
