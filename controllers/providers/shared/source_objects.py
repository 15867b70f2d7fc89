"""Lookups of the objects that entries of external-dns's registry name, in the caches of the sources."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from kube.informer import Informer
from kube.objects import ObjectKey, ResourceRef


def registry_kind(ref: ResourceRef) -> str | None:
    """Return what the registry calls a kind, or None if no entry can mean it."""
    if ref.kind == "DNSEndpoint":
        return "crd"
    if ref.kind == "Gateway" and "istio" not in ref.group:
        return None  # In the registry, `gateway` is Istio's.
    return ref.kind.lower()


def is_absent(informers: Iterable[Informer[Any]], resource: str) -> bool:
    """Return whether a complete listing of its kind lacks an object, given as `KIND/NAMESPACE/NAME`."""
    kind, _, rest = resource.partition("/")
    namespace, _, name = rest.partition("/")
    key = ObjectKey(namespace, name)
    for informer in informers:
        is_complete = informer.synced.is_set() and not informer.is_unlistable
        if name and is_complete and registry_kind(informer.ref) == kind:
            return informer.get(key) is None and key not in informer.undecodable
    return False
