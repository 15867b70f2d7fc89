"""Check whether the object named in an entry of external-dns's TXT registry still exists.

Such an entry names the object that requested a record, for example `ingress/shop/web`. The check uses the informers
that the source controllers already run, and sends no request.
"""

from collections.abc import Iterable
from typing import Any

from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ResourceRef


def registry_kind(ref: ResourceRef) -> str | None:
    """Return the name of a kind in external-dns's TXT registry, or None if the registry never names this kind."""
    if ref.kind == "DNSEndpoint":
        return "crd"
    if ref.kind == "Gateway" and "istio" not in ref.group:
        # In the registry, `gateway` means an Istio Gateway, and never a Gateway of the Gateway API.
        return None
    return ref.kind.lower()


def is_absent(informers: Iterable[Informer[Any]], resource: str) -> bool:
    """Return whether the object `resource`, written as `KIND/NAMESPACE/NAME`, is known not to exist.

    That requires an informer that has listed all objects of the kind. Without one, the result is False.
    """
    kind, _, rest = resource.partition("/")
    namespace, _, name = rest.partition("/")
    key = ObjectKey(namespace, name)
    for informer in informers:
        is_complete = informer.synced.is_set() and not informer.is_unlistable
        if name and is_complete and registry_kind(informer.ref) == kind:
            return informer.get(key) is None and key not in informer.undecodable
    return False
