"""Accessors for objects that stay in the form in which the API server returned them."""

from collections.abc import Iterable, Mapping
from typing import Any

from lib.kube.objects import Manifest, ObjectKey


def in_list_order(objects: Iterable[Manifest]) -> list[Manifest]:
    """Sort objects of one kind by namespace and name, and drop repeats."""
    by_key = {ObjectKey.parse(each): each for each in objects}
    return [by_key[key] for key in sorted(by_key)]


def without(obj: Manifest, *fields: str) -> Manifest:
    return {field: value for field, value in obj.items() if field not in fields}


def find_invalid_spec(obj: Mapping[str, Any]) -> str | None:
    """Return the manager's message if an object is invalid and can lack any field of its spec.

    A Zone with a finalizer does not count. It was valid before an edit, and its records are still published.
    """
    from controllers.api.condition import INVALID_SPEC  # Every command imports this module, and many need no models.

    if obj["metadata"].get("finalizers"):
        return None
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return next((each.get("message") for each in conditions if each.get("reason") == INVALID_SPEC), None)


def domain_of(zone: Mapping[str, Any]) -> str:
    """Return the domain in a Zone's manifest. It can be empty if the Zone has bypassed admission."""
    return str(zone["spec"].get("domainName", ""))


def zone_ref_key(record_set: Mapping[str, Any]) -> tuple[str, str]:
    """Return the (namespace, name) of the Zone that a RecordSet manifest references."""
    reference = record_set["spec"]["zoneRef"]
    return reference.get("namespace") or record_set["metadata"]["namespace"], reference["name"]
