"""Typed objects as the API server stores them. Code reads their fields, and uses the manifest only to write them back."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, override

from pydantic import ValidationError

from controllers.api.condition import (
    INVALID_SPEC,
    Condition,
    ConditionStatus,
    ConditionType,
    find_condition,
    is_condition_true,
)
from controllers.api.grant_advice import read_grant_gap
from controllers.api.meta import ApiObject, NamespacedRef
from controllers.api.server_group import group_in
from controllers.api.zone import ZoneSpec, ZoneStatus, active_spec, place_key_of
from controllers.api.zone_tree import Servers, is_moving_to_cloud
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.notices import warn
from dns_api.operations.read.conditions import get_conditions
from lib.base.json_memo import memoize_json
from lib.kube.objects import Manifest, ObjectKey, ObjectMeta
from lib.zonemodel.name import Fqdn


def parse_meta(manifest: Mapping[str, Any]) -> ObjectMeta:
    """Parse all of an object's metadata. Unlike a controller, a command keeps nothing, so it needs no size limit."""
    return ObjectMeta.parse(manifest, all_annotations=True, limit_entries=False)


@dataclass(frozen=True, slots=True)
class StoredConditions:
    """The conditions of an object of any kind, and the object's `metadata.generation`."""

    items: tuple[Condition, ...]
    generation: int

    def find(self, condition_type: str) -> Condition | None:
        return find_condition(self.items, condition_type)

    def find_current(self, condition_type: str) -> Condition | None:
        """Return a condition, unless it describes an earlier generation of the object."""
        condition = self.find(condition_type)
        if condition is None or condition.observed_generation is None:
            return condition
        return condition if condition.observed_generation >= self.generation else None

    def is_true(self, condition_type: str) -> bool:
        """Return whether a condition is True, at any generation."""
        return is_condition_true(self.items, condition_type)

    @property
    def is_rejected(self) -> bool:
        """Whether Accepted is False for the current generation."""
        accepted = self.find_current(ConditionType.ACCEPTED)
        return accepted is not None and accepted.status is ConditionStatus.FALSE


def lacks_grant(manifest: Mapping[str, Any]) -> bool:
    """Return whether a RecordSet's status says that the Zone has no grant for it."""
    return any(read_grant_gap(condition.reason, condition.message) for condition in parse_conditions(manifest).items)


def parse_conditions(manifest: Mapping[str, Any]) -> StoredConditions:
    """Parse only an object's conditions, and leave out malformed ones.

    The rest of the object can be malformed. The conditions of such an object usually say what is wrong with it.
    """
    generation = manifest.get("metadata", {}).get("generation", 0)
    if not (found := get_conditions(manifest)):
        return StoredConditions((), generation)
    return StoredConditions(_parse_items([found, manifest["status"].get("observedGeneration") or None]), generation)


@memoize_json
def _parse_items(status: list[Any]) -> tuple[Condition, ...]:
    """Parse the list of conditions and the generation in a status. The RecordSets of a bulk write have equal ones."""
    found, observed = status
    conditions = []
    for each in found:
        with suppress(ValueError):
            conditions.append(Condition.model_validate({"reason": "", "observedGeneration": observed} | each))
    return tuple(conditions)


@dataclass(frozen=True)
class StoredZone(ApiObject[ZoneSpec, ZoneStatus]):
    """A Zone and the manifest that it was parsed from. After a move, only `spec` has the active class and provider."""

    manifest: Manifest = field(repr=False)

    @staticmethod
    def parse(manifest: Mapping[str, Any]) -> StoredZone:
        """Parse a Zone that is stored or about to be. Raises ValueError if it is malformed."""
        spec = ZoneSpec.model_validate(manifest.get("spec") or {})
        status = ZoneStatus.model_validate(manifest.get("status") or {})
        return StoredZone(parse_meta(manifest), active_spec(spec, status), status, dict(manifest))

    @property
    def is_readable(self) -> bool:
        """Whether the user may read the Zone. See SharedZone."""
        return not isinstance(self, SharedZone)

    @property
    def domain(self) -> Fqdn:
        return Fqdn(self.spec.domain_name)

    @property
    def class_key(self) -> ObjectKey:
        """The key of the Zone's ZoneClass."""
        return self.spec.zone_class_ref.resolve_key(self.meta.namespace)

    @property
    def place_key(self) -> ObjectKey:
        """The key of the first ZoneUnit, and of any HostedZone."""
        return place_key_of(self)

    @property
    def primaries(self) -> tuple[str, ...]:
        """The addresses that a secondary zone is transferred from. Other zones have none."""
        return self.spec.secondary.primaries if self.spec.secondary else ()

    @property
    def included_name(self) -> str:
        """The name of the Zone whose records this one includes, or an empty string."""
        return self.spec.include.name if self.spec.include else ""

    @property
    def provider_data(self) -> Mapping[str, Any]:
        """`status.provider.data`, whose shape the provider defines. It is empty until the provider reports."""
        if self.status.provider is None:
            return {}
        return self.status.provider.data or {}

    def condition(self, condition_type: str) -> Condition | None:
        return find_condition(self.status.conditions, condition_type)

    def require_valid(self) -> None:
        """Raise CommandError if the Zone has bypassed admission, so that the manager sees no new annotation on it."""
        accepted = self.condition(ConditionType.ACCEPTED)
        # A terminating Zone keeps its last Accepted condition, even after the spec is corrected.
        if accepted and accepted.reason == INVALID_SPEC and accepted.observed_generation == self.meta.generation:
            raise CommandError(f"Zone {self.key} is invalid. {accepted.message}")


def servers_of(zone: StoredZone, *, group_if_unreadable: str | None = None) -> Servers:
    """Return who serves a Zone, according to its status. The group of another team's Zone is unknown by default."""
    return Servers.of_zone(zone, group_in(zone.provider_data) if zone.is_readable else group_if_unreadable)


def publishes_to_internet(zone: StoredZone) -> bool:
    """Return whether a Zone is public, or is moving to a public cloud."""
    return servers_of(zone).is_public or is_moving_to_cloud(zone)


def at_active_place(zone: Mapping[str, Any]) -> Manifest:
    """Return a Zone's manifest with the active class, provider and adoption, for reading only. Raises ValueError."""
    if not zone["spec"].get("moves"):
        return dict(zone)
    return {**zone, "spec": StoredZone.parse(zone).spec.dump()}


def select_active_units(units: Sequence[Manifest]) -> list[Manifest]:
    """Leave out the ZoneUnits that are a moving zone's copy at its other place."""
    if not any(each["spec"]["zone"].keys() & {"place", "standby"} for each in units):
        return list(units)
    from controllers.api.zone_unit import parse_zone_unit, select_active  # Slow to import, and few zones move.

    heads: Iterable[Manifest] = (each | {"spec": each["spec"] | {"recordSets": []}, "status": {}} for each in units)
    active = {each.key for each in select_active(parse_each(parse_zone_unit, heads))}
    return [each for each in units if ObjectKey.parse(each) in active]


class SharedZone(StoredZone):
    """Another team's Zone, which the user may publish in but cannot read. Only its domain and provider are known."""

    @staticmethod
    def from_hint(key: ObjectKey, known_spec: Mapping[str, Any]) -> SharedZone:
        """Build the Zone from `domainName` and `provider`, which the API server shows to tenants."""
        spec = ZoneSpec.model_validate({"zoneClassRef": NamespacedRef(name=""), **known_spec})
        manifest = {"partial": True, "metadata": key._asdict(), "spec": known_spec}
        return SharedZone(ObjectMeta(key.name, key.namespace), spec, ZoneStatus(), manifest)

    @property
    @override
    def class_key(self) -> ObjectKey:
        raise self.unreadable_error()

    def unreadable_error(self) -> CommandError:
        return CommandError(f"you cannot read Zone {self.key}; ask its owner to run this command")


@dataclass(frozen=True, slots=True)
class Malformed:
    """A stored object that cannot be parsed. `get` and `delete` work on manifests, so they can still handle it."""

    kind: str
    key: ObjectKey
    problem: str

    @override
    def __str__(self) -> str:
        return f"{self.kind} {self.key} is malformed ({self.problem}); correct its manifest, or remove it with `dns-api delete`"


def parse_object[T](parse: Callable[[Manifest], T], manifest: Manifest) -> T | Malformed:
    """Parse a stored object. `parse` raises ValueError for a malformed one."""
    try:
        return parse(manifest)
    except ValidationError as error:
        first = error.errors(include_url=False)[0]
        problem = f"{'.'.join(map(str, first['loc']))}: {first['msg']}"
    except ValueError as error:
        problem = str(error)
    return Malformed(manifest.get("kind", "object"), ObjectKey.parse(manifest), escape_line(problem))


def parse_each[T](parse: Callable[[Manifest], T], manifests: Iterable[Manifest]) -> list[T]:
    """Parse the objects of a list. A malformed one fails alone: it is left out, and a warning names it."""
    objects = []
    for manifest in manifests:
        parsed = parse_object(parse, manifest)
        if isinstance(parsed, Malformed):
            warn(str(parsed))
        else:
            objects.append(parsed)
    return objects


def parse_required[T](parse: Callable[[Manifest], T], manifest: Manifest) -> T:
    """Parse an object that an operation cannot do without. Raises CommandError if it is malformed."""
    parsed = parse_object(parse, manifest)
    if isinstance(parsed, Malformed):
        raise CommandError(str(parsed))
    return parsed
