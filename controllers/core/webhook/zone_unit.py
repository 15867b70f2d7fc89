"""Validation of ZoneUnit writes and deletions.

Only changed items are validated, so updates stay cheap and an old item cannot block a new one. An operator may
restore a ZoneUnit before its Zone and RecordSets exist.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping
from typing import Any, Final

from controllers.api.condition import RECORD_SET_REASONS, ZONE_REASONS
from controllers.api.move import place_name
from controllers.api.record_withdrawal import (
    MAX_WITHDRAWALS,
    PROVIDER_REASONS,
    AddressType,
    address_type,
    is_canonical_address,
)
from controllers.api.zone_unit import part_name
from controllers.core.providercontract.compiler import ClaimKind
from controllers.core.providercontract.contract import Contract
from controllers.core.providercontract.field import (
    generation_of,
    optional_items,
    require_enum,
    require_items,
    require_object_name,
    require_valid,
    validate_immutable,
    validate_integer,
    validate_observed_generation,
)
from controllers.core.webhook.claims import (
    DIGEST,
    EXPECTED_ADDRESS,
    EXPECTED_DIGEST,
    MAX_UID_CHARS,
    Resolution,
    require_provider,
    require_reservation,
)
from controllers.core.webhook.status import (
    ITEM_REASONS,
    MAX_GENERATION,
    provider_reason_predicate,
    validate_cause,
    validate_conditions,
    validate_evidence,
    validate_name_servers,
    validate_provider_data,
    validate_withdrawal_conditions,
)
from lib.base.field import (
    Field,
    FieldError,
    FieldErrorType,
    describe_value,
    require_integer,
    require_object,
    require_string,
    validate_unique,
)
from lib.kube.objects import ReadOnlyManifest
from lib.zonemodel.records import EXPECTED_OWNER, MAX_TTL_S, validate_body, validate_owner_field, validate_type
from lib.zonemodel.records.model import ToggleState, require_host

WITHDRAWAL_TARGET_FIELDS: Final = ("name", "type", "address")


def validate_withdrawals(spec: Field, before: Field) -> Iterator[FieldError]:
    """Validate `spec.withdrawals`. The name, type and address are immutable for a given claim UID."""
    withdrawals = spec.child("withdrawals")
    if withdrawals.value in (None, []):
        return
    if spec.child("part").integer:
        yield withdrawals.error("no value except on part 0", FieldErrorType.FORBIDDEN)
    items = yield from require_items(withdrawals, "a list of withdrawals", MAX_WITHDRAWALS)
    old_items = _index_withdrawals(before.child("withdrawals"))
    for item in items:
        previous = old_items.get(_withdrawal_key(item.value))
        if item.value != previous:
            yield from _validate_withdrawal_item(item, Field(item.path, previous))
    yield from validate_unique(items, lambda item: _withdrawal_key(item.value), "RecordWithdrawal")


def validate_withdrawal_results(status: Field, before: Field, storage: Resolution) -> Iterator[FieldError]:
    """Validate `status.withdrawals`."""
    results = yield from optional_items(status.child("withdrawals"), "a list of results", MAX_WITHDRAWALS)
    old_items = _index_withdrawals(before.child("withdrawals"))
    for result in results:
        previous = Field(result.path, old_items.get(_withdrawal_key(result.value)))
        if result.value != previous.value:
            yield from _validate_withdrawal_result(result, previous, storage)
    yield from validate_unique(results, lambda item: _withdrawal_key(item.value), "RecordWithdrawal")


def _validate_withdrawal_item(item: Field, previous: Field) -> Iterator[FieldError]:
    yield from _require_claim(item)
    name, kind, address = (item.child(entry) for entry in WITHDRAWAL_TARGET_FIELDS)
    yield from require_string(name, EXPECTED_OWNER)
    yield from validate_owner_field(name)
    yield from require_enum(kind, list(AddressType))
    yield from require_string(address, EXPECTED_ADDRESS)
    if address.text and not is_canonical_address(address.text):
        yield address.error(EXPECTED_ADDRESS)
    elif address.text and kind.text in list(AddressType) and kind.text != address_type(address.text):
        yield kind.error(f"{address_type(address.text)} to match the address")
    if previous.present and previous.child("claimUID").value == item.child("claimUID").value:
        for entry in WITHDRAWAL_TARGET_FIELDS:
            if previous.child(entry).value != item.child(entry).value:
                allowed = f"{describe_value(previous.child(entry).value)} (immutable while claimUID is unchanged)"
                yield item.child(entry).error(allowed, FieldErrorType.FORBIDDEN)
    yield from _validate_waiver(item, allowed=item.child("allowed").value is not False)


def _validate_withdrawal_result(result: Field, previous: Field, storage: Resolution) -> Iterator[FieldError]:
    yield from _require_claim(result)
    zone_class = result.child("zoneClass")
    errors = list(require_object(zone_class, "the uid and generation of the ZoneClass"))
    yield from errors
    if not errors:
        yield from _require_uid(zone_class.child("uid"))
        yield from require_integer(zone_class.child("generation"), 0, MAX_GENERATION)
    generation = result.child("claimGeneration").integer
    limit = MAX_GENERATION if generation is None else generation
    yield from validate_withdrawal_conditions(result.child("conditions"), PROVIDER_REASONS, limit)
    yield from _validate_waiver(result, allowed=True)
    data, state = result.at("provider.data"), result.at("provider.state")
    if data.value != previous.at("provider.data").value:
        yield from validate_evidence(data, storage)
    yield from _validate_state(state)


def _require_claim(item: Field) -> Iterator[FieldError]:
    yield from require_object_name(item.child("claimNamespace"))
    yield from require_object_name(item.child("claimName"))
    yield from _require_uid(item.child("claimUID"))
    yield from require_integer(item.child("claimGeneration"), 0, MAX_GENERATION)


def _require_uid(uid: Field) -> Iterator[FieldError]:
    yield from require_string(uid, "a UID")
    if uid.text and len(uid.text) > MAX_UID_CHARS:
        yield uid.error(f"a UID of at most {MAX_UID_CHARS} characters", FieldErrorType.TOO_LONG)


def _validate_waiver(item: Field, *, allowed: bool) -> Iterator[FieldError]:
    waiver = item.child("waiver")
    if not waiver.present:
        return
    if not allowed:
        yield waiver.error("no value when allowed is false", FieldErrorType.FORBIDDEN)
        return
    yield from require_object_name(waiver.child("name"))
    yield from _require_uid(waiver.child("uid"))
    if waiver.child("namespace").value != item.child("claimNamespace").value:
        yield waiver.child("namespace").error(
            f"{describe_value(item.child('claimNamespace').value)} to match claimNamespace"
        )
    yield from require_valid(waiver.child("specDigest"), EXPECTED_DIGEST, DIGEST.match)
    yield from require_reservation(waiver.child("reservationRef"))


def _index_withdrawals(items: Field) -> Mapping[Hashable, Any]:
    return {_withdrawal_key(item): item for item in items.value} if isinstance(items.value, list) else {}


def _withdrawal_key(item: Any) -> Hashable | None:
    if not isinstance(item, dict):
        return None
    namespace, name = item.get("claimNamespace"), item.get("claimName")
    return (namespace, name) if isinstance(namespace, str) and isinstance(name, str) else None


IMMUTABLE_FIELDS: Final = ("zone.ref", "zone.domainName", "zone.place", "provider.name", "part")
"""The fields that identify a ZoneUnit. Its class changes when the Zone moves to another on the same servers."""
MAX_PART_NUMBER: Final = 9999
CONTROL_FIELDS: Final = frozenset(
    {"observedGeneration", "tenantNamespace", "mayAdopt", "allowed", "deletionRequested", "declared"}
)
"""Item fields that control reconciliation, as opposed to record content."""
UNIT_REASONS: Final = {pair: ZONE_REASONS[pair] | RECORD_SET_REASONS[pair] for pair in ZONE_REASONS}


def validate_zone_unit(new: ReadOnlyManifest, old: ReadOnlyManifest | None, storage: Resolution) -> list[FieldError]:
    spec, before = Field("", new).child("spec"), Field("", old).child("spec")
    contract = storage if isinstance(storage, Contract) else None
    errors = list(require_provider(spec))
    errors += _validate_zone(spec.child("zone"), before.child("zone"), contract)
    errors += _validate_part(spec)
    if old is None:
        errors += _validate_object_name(new)
    else:
        errors += validate_immutable(spec, before, IMMUTABLE_FIELDS)
    items, previous = spec.child("recordSets"), _index_record_sets(before.child("recordSets"))
    for item in _changed_items(items, previous):
        errors += _validate_item(item, previous.get(_record_set_key(item.value)), contract)
    errors += _validate_unique_items(items, _record_set_key, "RecordSet")
    errors += _validate_unique_items(items, _record_key, "combination of name and type in a zone")
    errors += validate_withdrawals(spec, before)
    return errors


def validate_zone_unit_status(
    new: ReadOnlyManifest, old: ReadOnlyManifest | None, storage: Resolution
) -> list[FieldError]:
    status, before = Field("", new).child("status"), Field("", old).child("status")
    errors = list(validate_observed_generation(new))
    on_zone, on_item = (
        provider_reason_predicate(storage, ClaimKind.ZONE),
        provider_reason_predicate(storage, ClaimKind.RECORD_SET),
    )
    errors += validate_conditions(
        status.child("conditions"),
        UNIT_REASONS,
        lambda *reason: on_zone(*reason) or on_item(*reason),
        generation_of(new),
    )
    zone = status.child("zone")
    if zone.value != before.child("zone").value:
        errors += validate_conditions(zone.child("conditions"), ZONE_REASONS, on_zone)
        errors += validate_name_servers(zone.child("nameServers"))
        errors += _validate_provider_data(zone, before.child("zone"), storage, ClaimKind.ZONE)
    items, previous = status.child("recordSets"), _index_record_sets(before.child("recordSets"))
    valid_conditions: object = None  # After a bulk change, all results of a part have the same conditions.
    for item in _changed_items(items, previous):
        conditions = item.child("conditions")
        if conditions.value != valid_conditions:
            condition_errors = list(validate_conditions(conditions, ITEM_REASONS, on_item))
            valid_conditions = None if condition_errors else conditions.value
            errors += condition_errors
        errors += validate_cause(item)
        errors += _validate_provider_data(
            item, Field(item.path, previous.get(_record_set_key(item.value))), storage, ClaimKind.RECORD_SET
        )
    errors += _validate_unique_items(items, _record_set_key, "RecordSet")
    errors += validate_withdrawal_results(status, before, storage)
    errors += _validate_state(status.at("provider.state"))
    return errors


def validate_zone_unit_delete(unit: ReadOnlyManifest, zone_active: bool, *, names_uid: bool = False) -> str | None:
    """Return why a ZoneUnit must not be deleted, or None if deletion is allowed.

    `zone_active` means that its Zone exists and is not terminating. A part other than 0 can be deleted if it is empty,
    or if the core controller has merged it into part 0. It then has no finalizers, and the request `names_uid`.
    """
    spec = Field("", unit).child("spec")
    emptied = bool(spec.child("part").integer) and not spec.child("recordSets").size
    merged = bool(spec.child("part").integer) and names_uid and not Field("", unit).at("metadata.finalizers").size
    terminating = Field("", unit).at("metadata.deletionTimestamp").present
    retired = names_uid and spec.at("zone.standby").value is True
    if not zone_active or emptied or merged or terminating or retired:
        return None
    ref = spec.at("zone.ref")
    zone = f"{ref.child('namespace').text}/{ref.child('name').text}"
    return f"this ZoneUnit is in use by Zone {zone}; delete the Zone instead"


def _validate_zone(zone: Field, before: Field, contract: Contract | None) -> Iterator[FieldError]:
    errors = list(require_object(zone, "an object that describes the zone"))
    yield from errors
    if errors or zone.value == before.value:
        return
    for name in ("ref", "zoneClassRef"):
        yield from _require_full_ref(zone.child(name))
    yield from require_integer(zone.child("observedGeneration"), 0, MAX_GENERATION)
    yield from require_host(zone.child("domainName"))
    if contract and zone.child("adoption").value != before.child("adoption").value:
        yield from contract.validate_payload(ClaimKind.ZONE, "adoption", zone)


def _require_full_ref(ref: Field) -> Iterator[FieldError]:
    errors = list(require_object(ref, "an object with namespace and name"))
    yield from errors
    if not errors:
        yield from require_object_name(ref.child("namespace"))
        yield from require_object_name(ref.child("name"))


def _validate_part(spec: Field) -> Iterator[FieldError]:
    part, parts = spec.child("part"), spec.child("parts")
    yield from validate_integer(part, 0, MAX_PART_NUMBER)
    if parts.size and part.integer:
        yield parts.error("no value except on part 0", FieldErrorType.FORBIDDEN)
    items = list(parts.items())
    for item in items:
        yield from require_integer(item, 1, MAX_PART_NUMBER)
    yield from validate_unique(items, lambda item: item.integer, "part")


def _validate_object_name(new: ReadOnlyManifest) -> Iterator[FieldError]:
    root = Field("", new)
    ref, part = root.at("spec.zone.ref"), root.at("spec.part").integer or 0
    name, namespace = root.at("metadata.name"), root.at("metadata.namespace")
    expected = part_name(place_name(ref.child("name").text or "", root.at("spec.zone.place").integer), part)
    if ref.child("name").text and name.text != expected:
        yield name.error(f'"{expected}" for part {part} of this zone')
    if ref.child("namespace").text and namespace.text != ref.child("namespace").text:
        yield namespace.error(f'"{ref.child("namespace").text}" (the namespace of the Zone)')


def _index_record_sets(items: Field) -> dict[Hashable, Any]:
    return {_record_set_key(item): item for item in items.value} if isinstance(items.value, list) else {}


def _changed_items(items: Field, previous: Mapping[Hashable, Any]) -> Iterator[Field]:
    for index, item in enumerate(items.value if isinstance(items.value, list) else ()):
        if previous.get(_record_set_key(item)) != item:
            yield Field(f"{items.path}[{index}]", item)


def _validate_unique_items(
    items: Field, identity: Callable[[Any], Hashable | None], description: str
) -> Iterator[FieldError]:
    """Reject duplicates. Field objects are built only if there is one, to keep the common case fast."""
    keys = [identity(entry) for entry in items.value] if isinstance(items.value, list) else []
    if len(set(keys)) < len(keys):
        yield from validate_unique(list(items.items()), lambda item: identity(item.value), description)


def _validate_item(item: Field, previous: Any, contract: Contract | None) -> Iterator[FieldError]:
    """Validate an item if it is new or its record content has changed."""
    before = Field(item.path, previous)
    if before.present and _content(item) == _content(before):
        return
    yield from require_object_name(item.child("recordSetNamespace"))
    yield from require_object_name(item.child("recordSetName"))
    yield from require_integer(item.child("observedGeneration"), 0, MAX_GENERATION)
    name, kind = item.child("name"), item.child("type")
    yield from require_string(name, "a name relative to the zone")
    yield from validate_owner_field(name)
    yield from validate_type(kind)
    yield from validate_integer(item.child("ttl"), 1, MAX_TTL_S)
    yield from validate_body(item, lambda _: ToggleState.UNKNOWN)
    for payload in ClaimKind.RECORD_SET.payloads:
        if contract and item.child(payload).value != before.child(payload).value:
            yield from contract.validate_payload(ClaimKind.RECORD_SET, payload, item)


def _content(item: Field) -> Mapping[str, Any]:
    value = item.value if isinstance(item.value, Mapping) else {}
    return {name: entry for name, entry in value.items() if name not in CONTROL_FIELDS}


def _validate_provider_data(
    parent: Field, before: Field, storage: Resolution, target: ClaimKind
) -> Iterator[FieldError]:
    data = parent.at("provider.data")
    if data.value != before.at("provider.data").value:
        yield from validate_provider_data(data, storage, target)
    yield from _validate_state(parent.at("provider.state"))


def _validate_state(state: Field) -> Iterator[FieldError]:
    if state.present:
        yield from require_object(state, "an object")


def _record_set_key(item: Any) -> Hashable | None:
    return _string_pair(item, "recordSetNamespace", "recordSetName")


def _record_key(item: Any) -> Hashable | None:
    """Return an item's name and type. A terminating item may share them with its replacement."""
    key = _string_pair(item, "name", "type")
    return (key, _record_set_key(item)) if key and item.get("deletionRequested") is True else key


def _string_pair(item: Any, first: str, second: str) -> Hashable | None:
    if not isinstance(item, dict):
        return None
    left, right = item.get(first), item.get(second)
    return (left, right) if isinstance(left, str) and isinstance(right, str) and left and right else None
