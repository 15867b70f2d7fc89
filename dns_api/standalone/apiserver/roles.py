"""The fixed table of roles, and the checks that apply it. Whatever the table does not list is denied.

A request passes `authorize` before anything is read. Because the zone of an object is in its content, each object is
then checked with `build_filter` or `check_stored`, and each write with `check_change`. The owner and the controllers skip them all.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from controllers.api.action import ACTION_ANNOTATION
from controllers.api.deletion_protection import CONFIRM_DELETION
from controllers.api.endpoint_group import ENDPOINT_GROUP, MANAGED_BY_LABEL
from controllers.api.group import (
    CHANGED_BY_ANNOTATION,
    CONFIRM_CHANGE,
    CORE_FINALIZER,
    DESCRIPTION,
    FALLBACK_ANNOTATION,
    GROUP,
    KEEP_RECORDS,
    LEASES,
    RECONCILE_REQUEST,
    REMOVE_ORPHANS,
    UNDELETE,
)
from controllers.api.pause import LEASE_NAME
from controllers.api.reverse import PTR_ANNOTATION
from controllers.api.sync_state import SYNC_ANNOTATION
from controllers.api.update_key import DYNAMIC_METADATA
from dns_api.standalone.apiserver.request import RequestTarget, UserInfo
from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.status import ApiError
from dns_api.standalone.store.record import Key, Record
from dns_api.standalone.store.store import Store
from dns_api.standalone.tokens import KEY_COVERS_OTHER_ZONES, Binding, Role
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import GROUP as HOSTED_GROUP
from server.service import NAMESPACE

type Membership = Callable[[Store, JsonObject, ObjectKey], bool]
"""Returns whether an object belongs to a Zone."""

READ_VERBS: Final = ("get", "list", "watch")
WRITE_VERBS: Final = ("create", "update", "patch", "delete", "deletecollection")


@dataclass(frozen=True, slots=True)
class Rule:
    """The access to one resource.

    Attributes:
        verbs: The lowest role that has each verb.
        belongs_to: Selects the objects of a zone's scope. If None, that scope has none.
        needs_namespace: The verbs that a zone's scope lacks.
        metadata: The labels and annotations of dns-api that users can write. The others instruct controllers.
    """

    verbs: Mapping[str, Role]
    belongs_to: Membership | None = None
    needs_namespace: frozenset[str] = frozenset()
    metadata: frozenset[str] = field(default_factory=frozenset)


def _at(obj: Any, *path: str) -> Any:
    """Return a nested value, or None. Schemas are loose, and an object is checked before admission validates it."""
    for name in path:
        obj = obj.get(name) if isinstance(obj, dict) else None
    return obj


def _reference(obj: JsonObject, *path: str) -> tuple[object, object]:
    return _at(obj, *path, "namespace") or obj["metadata"]["namespace"], _at(obj, *path, "name")


def _refers_to(_: Store, obj: JsonObject, zone: ObjectKey) -> bool:
    return _reference(obj, "spec", "zoneRef") == zone


def _is_zone(_: Store, obj: JsonObject, zone: ObjectKey) -> bool:
    return (obj["metadata"]["namespace"], obj["metadata"].get("name")) == zone


def _is_unit_of(_: Store, obj: JsonObject, zone: ObjectKey) -> bool:
    return _reference(obj, "spec", "zone", "ref") == zone


def _is_history_of(_: Store, obj: JsonObject, zone: ObjectKey) -> bool:
    namespace, name = ObjectKey.parse(obj)
    return (namespace, name.removesuffix(".part-1")) == zone  # No Zone can have the name of an archive.


def _is_snapshot_of(_: Store, obj: JsonObject, zone: ObjectKey) -> bool:
    namespace, name = ObjectKey.parse(obj)
    place = str(_at(obj, "spec", "page", "zone") or name)
    return (namespace, re.sub(r"\.place-[0-9]+\Z", "", place)) == zone  # No Zone can have the name of a place.


def _is_class_of(store: Store, obj: JsonObject, zone: ObjectKey) -> bool:
    record = store.get(Key(GROUP, "zones", *zone))
    if record is None:
        return False
    stored = record.object()
    # Whoever can edit the Zone can name any class in a move. The status shows which of them have accepted it.
    finished = (_at(stored, "spec", "moves") or [])[: _at(stored, "status", "move", "switched") or 0]
    places = [stored.get("spec"), *finished, _at(stored, "status", "move", "standby")]
    return any(_reference(stored | {"spec": each}, "spec", "zoneClassRef") == ObjectKey.parse(obj) for each in places)


def _is_event_of(store: Store, obj: JsonObject, zone: ObjectKey) -> bool:
    subject = _at(obj, "involvedObject") or _at(obj, "regarding")
    namespace = obj["metadata"]["namespace"]
    if _at(subject, "kind") == "Zone":
        return (namespace, _at(subject, "name")) == zone
    return _at(subject, "kind") == "RecordSet" and _is_about_member(store, "recordsets", namespace, subject, zone)


def _is_waiver_of(store: Store, obj: JsonObject, zone: ObjectKey) -> bool:
    return _is_about_member(
        store, "recordwithdrawals", obj["metadata"]["namespace"], _at(obj, "spec", "claimRef"), zone
    )


def _is_about_member(store: Store, plural: str, namespace: str, reference: Any, zone: ObjectKey) -> bool:
    """Compare the UID too, because a user can reuse the name of another zone's deleted object."""
    record = store.get(Key(GROUP, plural, namespace, str(_at(reference, "name"))))
    return record is not None and record.uid == _at(reference, "uid") and _refers_to(store, record.object(), zone)


_READ: Final = dict.fromkeys(READ_VERBS, Role.VIEW)
_EDIT: Final = _READ | dict.fromkeys(WRITE_VERBS, Role.EDIT)
_ADMIN: Final = _READ | dict.fromkeys(WRITE_VERBS, Role.ADMIN)
_REVIEW: Final = Rule({"create": Role.VIEW})
_NOTES: Final = frozenset({DESCRIPTION, RECONCILE_REQUEST, f"{GROUP}/dismiss-findings"})
_CONFIRMATIONS: Final = frozenset({CONFIRM_CHANGE, REMOVE_ORPHANS})
_NAMESPACES: Final = ("", "namespaces")
_ZONES: Final = (GROUP, "zones")
_RECORD_SETS: Final = (GROUP, "recordsets")
_UPDATE_KEYS: Final = (GROUP, "updatekeys")

RULES: Final[Mapping[tuple[str, str], Rule]] = {
    # Without the annotation deleted-by, which would choose the name under which the history shows the owner's deletion.
    _RECORD_SETS: Rule(
        _EDIT,
        _refers_to,
        metadata=_NOTES
        | {PTR_ANNOTATION, ACTION_ANNOTATION, KEEP_RECORDS, CONFIRM_DELETION, SYNC_ANNOTATION, FALLBACK_ANNOTATION},
    ),
    (GROUP, "syncstates"): Rule(_EDIT, _refers_to),
    (ENDPOINT_GROUP, "endpointrecordsets"): Rule(_EDIT, metadata=_NOTES | {PTR_ANNOTATION}),
    # A new Zone could have any domain, so it would not be the zone that the scope was meant for.
    _ZONES: Rule(
        _ADMIN,
        _is_zone,
        frozenset({"create", "delete", "deletecollection"}),
        _NOTES | _CONFIRMATIONS | {ACTION_ANNOTATION},
    ),
    (GROUP, "recordwithdrawals"): Rule(_ADMIN, _refers_to, metadata=_NOTES | {f"{GROUP}/address"}),
    (GROUP, "recordwithdrawalwaivers"): Rule(_READ, _is_waiver_of),
    # A key can name any Secret of its namespace, and it would outlive the token that created it.
    _UPDATE_KEYS: Rule(_READ | {"delete": Role.ADMIN}, _refers_to),
    # A ZoneClass selects credentials, and the servers that the manager contacts.
    (GROUP, "zoneclasses"): Rule(_READ, _is_class_of),
    (GROUP, "zoneunits"): Rule(_READ, _is_unit_of),
    (GROUP, "zonehistories"): Rule(_READ, _is_history_of),
    (HOSTED_GROUP, "hostedzones"): Rule(_READ, _is_snapshot_of),
    ("", "events"): Rule(_READ, _is_event_of),
    # Cluster-scoped. The labels of a Namespace win grants, so it is read-only.
    _NAMESPACES: Rule(_READ),
    (GROUP, "providers"): Rule(_READ),
    ("authentication.k8s.io", "selfsubjectreviews"): _REVIEW,
    ("authorization.k8s.io", "selfsubjectaccessreviews"): _REVIEW,
    ("authorization.k8s.io", "selfsubjectrulesreviews"): _REVIEW,
}
"""By storage group and plural. No rule covers a subresource."""

_PUBLIC_PATHS: Final = re.compile(r"/(version|healthz|livez|readyz|(api|apis|openapi)(/.*)?)?/?")
"""The paths other than resources that every user can read."""
_ZONE_SCOPE_FIELDS: Final = frozenset({"allowedRecordSets", "evictions"})
"""The fields of a Zone that its own scope can change. The others read from or write to other zones."""
_OWN_METADATA: Final = re.compile(rf"([^/]+\.)?{re.escape(GROUP)}/")


def find_bindings(user: UserInfo, verb: str, target: RequestTarget) -> list[Binding]:
    """Return the user's bindings that allow a verb on at least some objects of the target."""
    rule = RULES.get(target.resource.storage_key)
    if rule is None or verb not in rule.verbs or target.subresource:
        return []
    with_role = (each for each in user.bindings or () if each.role.includes(rule.verbs[verb]))
    return [each for each in with_role if _scope_reaches(each, rule, verb, target)]


def _scope_reaches(binding: Binding, rule: Rule, verb: str, target: RequestTarget) -> bool:
    """Return whether the namespace or zone of a binding can contain objects of the target."""
    if target.resource.storage_key == _NAMESPACES:
        return target.name in ("", binding.namespace)
    if not target.resource.namespaced:
        return True
    needs_whole_namespace = rule.belongs_to is None or verb in rule.needs_namespace
    if needs_whole_namespace and binding.zone is not None:
        return False
    is_across_namespaces = not target.namespace and verb in ("list", "watch")
    return is_across_namespaces or binding.namespace == target.namespace


def authorize(user: UserInfo, verb: str, target: RequestTarget) -> None:
    """Raise ApiError 403 unless the user can use a verb on at least some objects of the target."""
    if user.is_limited and not find_bindings(user, verb, target) and not _reads_manager_lease(user, verb, target):
        raise _denial(user, verb, target)


def _reads_manager_lease(user: UserInfo, verb: str, target: RequestTarget) -> bool:
    """Every role may get the manager's Lease, because it says whether a restore has paused all zones."""
    is_lease = target.resource.storage_key == (LEASES.group, LEASES.plural) and not target.subresource
    return (
        bool(user.bindings)
        and verb == "get"
        and is_lease
        and (target.namespace, target.name) == (NAMESPACE, LEASE_NAME)
    )


def may_read_path(user: UserInfo, path: str) -> bool:
    """Return whether the user can read a path that is not that of a resource."""
    return not user.is_limited or (bool(user.bindings) and _PUBLIC_PATHS.fullmatch(path) is not None)


def is_filtered(user: UserInfo, target: RequestTarget) -> bool:
    """Return whether a list stands for all namespaces, but has only those of the user."""
    resource = target.resource
    return user.is_limited and not target.namespace and (resource.namespaced or resource.storage_key == _NAMESPACES)


def build_filter(store: Store, user: UserInfo, verb: str, target: RequestTarget) -> Callable[[Record], bool] | None:
    """Return a test for the stored objects on which the user can use a verb, or None if that is all of them."""
    if not user.is_limited or _reads_manager_lease(user, verb, target):
        return None
    resource, bindings = target.resource, find_bindings(user, verb, target)

    def is_permitted(record: Record) -> bool:
        if not resource.namespaced:
            is_namespace = resource.storage_key == _NAMESPACES
            return any(not is_namespace or each.namespace == record.key.name for each in bindings)
        local = [each for each in bindings if each.namespace == record.key.namespace]
        return any(each.zone is None or _covers(store, each, resource, record.object()) for each in local)

    return is_permitted


def check_stored(store: Store, user: UserInfo, verb: str, target: RequestTarget, record: Record) -> None:
    """Raise ApiError 403 if an object is out of scope. Call it first: even a failed patch would reveal content."""
    is_permitted = build_filter(store, user, verb, target)
    if is_permitted is None:
        return
    if not is_permitted(record):
        raise _denial(user, verb, target)
    revokes_key = verb == "delete" and target.resource.storage_key == _UPDATE_KEYS
    if revokes_key and not all(map(is_permitted, _list_key_parts(store, record))):
        problem = "the key also covers other zones; ask an admin of the namespace to revoke it"
        raise _denial(user, verb, target, problem, cause=KEY_COVERS_OTHER_ZONES)


def _list_key_parts(store: Store, key: Record) -> list[Record]:
    """Return the UpdateKeys whose clients use the name and the Secret of `key`."""
    neighbors = store.records(*_UPDATE_KEYS, key.key.namespace)
    return [each for each in neighbors if _at(each.object(), "spec", "partOf") == key.key.name]


def check_change(store: Store, user: UserInfo, target: RequestTarget, new: JsonObject, old: JsonObject | None) -> None:
    """Raise ApiError 403 unless one binding allows the old object, the new one and the difference between them."""
    if not user.is_limited:
        return
    verb, resource = "create" if old is None else "update", target.resource
    versions, problem = [new] if old is None else [old, new], ""
    for binding in find_bindings(user, verb, target):
        if all(_covers(store, binding, resource, each) for each in versions):
            restricted = next(_find_restricted(binding, resource, new, old or {}), None)
            if restricted is None:
                return
            problem = f"{restricted} cannot be changed with the role {binding}"
    raise _denial(user, verb, target, problem)


def _covers(store: Store, binding: Binding, resource: Resource, obj: JsonObject) -> bool:
    belongs_to = RULES[resource.storage_key].belongs_to
    return binding.zone is None or (belongs_to is not None and belongs_to(store, obj, binding.zone))


def _find_restricted(binding: Binding, resource: Resource, new: JsonObject, old: JsonObject) -> Iterator[str]:
    """Yield the changed fields through which a user could reach beyond a scope, or pose as a controller."""
    yield from _find_restricted_entries(binding, resource, new, old)
    if _at(old, "metadata", "ownerReferences") != _at(new, "metadata", "ownerReferences"):
        yield "metadata.ownerReferences"
    held, wanted = (set(_at(each, "metadata", "finalizers") or ()) for each in (old, new))
    is_released_by_core = resource.storage_key in (_ZONES, _RECORD_SETS)  # Any other object would stay forever.
    if held - wanted or wanted - held - ({CORE_FINALIZER} if is_released_by_core else set()):
        yield "metadata.finalizers"
    if resource.storage_key == _ZONES:
        # It replaces the Zone, and only the owner can carry over its history and read the copy of its records.
        if _at(new, "metadata", "annotations", UNDELETE) not in (None, _at(old, "metadata", "annotations", UNDELETE)):
            yield f"metadata.annotations[{UNDELETE}]"
        yield from _find_restricted_in_zone(binding, _at(new, "spec") or {}, _at(old, "spec") or {})


def _find_restricted_entries(binding: Binding, resource: Resource, new: JsonObject, old: JsonObject) -> Iterator[str]:
    """Yield the changed labels and annotations that belong to dns-api."""
    is_zone = resource.storage_key == _ZONES
    # The annotations of a Zone delete or move it, which the administrator of its namespace may do.
    sections = ("labels",) if is_zone and binding.zone is None else ("labels", "annotations")
    allowed = RULES[resource.storage_key].metadata | {CHANGED_BY_ANNOTATION}  # `record_author` overwrites that one.
    for section in sections:
        before, after = _at(old, "metadata", section) or {}, _at(new, "metadata", section) or {}
        for name in _changed_keys(before, after):
            if name in DYNAMIC_METADATA and name not in after:
                continue  # Whoever can edit the record could also delete it, and create it again by hand.
            is_controller = name == MANAGED_BY_LABEL and after.get(name, "").startswith("dns-api-")
            if is_controller or (_OWN_METADATA.match(name) and name not in allowed):
                yield f"metadata.{section}[{name}]"


def _find_restricted_in_zone(binding: Binding, new: JsonObject, old: JsonObject) -> Iterator[str]:
    changed = _changed_keys(old, new)
    if "catalog" in changed:  # It lists the zones of all namespaces.
        yield "spec.catalog"
    if "secondary" in changed:
        before, after = old.get("secondary") or {}, new.get("secondary") or {}
        if set(_changed_keys(before, after)) <= {"refresh", "retransfer"}:
            changed.remove("secondary")
        elif after.get("tsigSecretRef"):  # It can name any Secret of the namespace, and use it on any primary.
            yield "spec.secondary with a TSIG key"
    if binding.zone is not None:
        yield from (f"spec.{name}" for name in changed if name not in _ZONE_SCOPE_FIELDS)


def _changed_keys(old: Mapping[str, Any], new: Mapping[str, Any]) -> list[str]:
    return sorted(name for name in old.keys() | new.keys() if old.get(name) != new.get(name))


def describe_roles(user: UserInfo) -> str:
    return f"it has the role {', and '.join(map(str, user.bindings))}" if user.bindings else "it has no role"


def _denial(user: UserInfo, verb: str, target: RequestTarget, problem: str = "", *, cause: str = "") -> ApiError:
    """Word a denial as Kubernetes RBAC does, because clients add hints to that text."""
    resource = target.resource
    subject = f'{resource.group_resource} "{target.name}"' if target.name else resource.group_resource
    name = "/".join(filter(None, (resource.plural, target.subresource)))
    place = f'in the namespace "{target.namespace}"' if target.namespace else "at the cluster scope"
    action = f'cannot {verb} resource "{name}" in API group "{resource.group}" {place}'
    details: JsonObject = {"name": target.name, "group": resource.group, "kind": resource.plural}
    message = f'{subject} is forbidden: User "{user.name}" {action}: {problem or describe_roles(user)}'
    if cause:  # Clients print the causes in place of the message, so the cause repeats it.
        details["causes"] = [{"reason": cause, "message": message}]
    return ApiError(403, "Forbidden", message, details)
