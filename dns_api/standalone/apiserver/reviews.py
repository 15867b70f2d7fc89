"""The SelfSubject reviews of users with a role, as in `kubectl auth whoami` and `can-i`."""

from collections.abc import Iterator
from contextlib import suppress

import orjson

from controllers.api.group import NAMESPACES, ZONES
from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.request import RequestTarget, UserInfo
from dns_api.standalone.apiserver.roles import (
    READ_VERBS,
    WRITE_VERBS,
    build_filter,
    describe_roles,
    find_bindings,
    may_read_path,
)
from dns_api.standalone.resource import JsonObject
from dns_api.standalone.store.record import Key
from dns_api.standalone.store.store import Store
from dns_api.standalone.tokens import NAMESPACES_EXTRA, ROLES_EXTRA, SHARED_ZONES_EXTRA, ZONES_EXTRA, Binding
from lib.kube.objects import ObjectKey


def review_access(api: ApiContext, user: UserInfo, review: JsonObject) -> JsonObject:
    """Return the status of a validated review."""
    spec = review.get("spec") or {}
    match review["kind"]:
        case "SelfSubjectAccessReview":
            return {"allowed": _is_allowed(api, user, spec), "reason": describe_roles(user)}
        case "SelfSubjectRulesReview":
            rules = list(_list_rules(api, user, spec["namespace"]))
            is_by_zone = any(each.zone for each in user.bindings or ())  # A rule cannot express that.
            return {"resourceRules": rules, "nonResourceRules": [], "incomplete": is_by_zone}
    bindings = user.bindings or ()
    shared = [zone for each in bindings for zone in _list_shared_zones(api.store, each)]
    extra = {
        NAMESPACES_EXTRA: [each.namespace for each in bindings],
        ROLES_EXTRA: [each.role.value for each in bindings],
        ZONES_EXTRA: [str(each.zone or "*") for each in bindings],
        SHARED_ZONES_EXTRA: shared,
    }
    return {"userInfo": user.info | {"extra": {name: values for name, values in extra.items() if values}}}


def _is_allowed(api: ApiContext, user: UserInfo, spec: JsonObject) -> bool:
    if (path := spec.get("nonResourceAttributes")) is not None:
        return path.get("verb") == "get" and may_read_path(user, path.get("path", ""))
    asked = spec["resourceAttributes"]
    wanted = asked.get("group", ""), asked.get("resource")
    resource = next((each for each in api.registry.resources() if (each.group, each.plural) == wanted), None)
    if resource is None:
        return False
    namespace, verb = asked.get("namespace", "") if resource.namespaced else "", asked.get("verb", "")
    target = RequestTarget(resource, namespace, asked.get("name", ""), asked.get("subresource", ""))
    if not find_bindings(user, verb, target):
        return False
    record, is_permitted = api.store.get(target.key), build_filter(api.store, user, verb, target)
    return record is None or is_permitted is None or is_permitted(record)


def _list_rules(api: ApiContext, user: UserInfo, namespace: str) -> Iterator[JsonObject]:
    for resource in api.registry.resources():
        target = RequestTarget(resource, namespace if resource.namespaced else "")
        if verbs := [each for each in (*READ_VERBS, *WRITE_VERBS) if find_bindings(user, each, target)]:
            yield {"verbs": verbs, "apiGroups": [resource.group], "resources": [resource.plural]}


def _list_shared_zones(store: Store, binding: Binding) -> Iterator[str]:
    """Yield the Zones in other namespaces that a binding is for, or that have a grant for its namespace."""
    from controllers.api.zone import parse_zone, place_key_of  # Slow, and the API starts before the controllers.

    namespace = store.get(Key(NAMESPACES.group, NAMESPACES.plural, "", binding.namespace))
    for record in store.records(ZONES.group, ZONES.plural):
        key = ObjectKey(record.key.namespace, record.key.name)
        if namespace is None or key.namespace == binding.namespace or binding.zone not in (None, key):
            continue
        if binding.zone is None and b'"allowedRecordSets"' not in record.body:
            continue
        with suppress(ValueError):
            zone = parse_zone(record.object())
            # Another tenant's Zone that was refused must not attract records.
            if store.get(Key(ZONES.group, "zoneunits", *place_key_of(zone))) is None:
                continue
            spec = zone.spec
            has_grant = any(each.namespaces.matches(namespace.labels) for each in spec.allowed_record_sets)
            if binding.zone is not None or has_grant:
                described = key._asdict() | {"domainName": spec.domain_name, "provider": spec.provider.dump()}
                yield orjson.dumps(described).decode()
