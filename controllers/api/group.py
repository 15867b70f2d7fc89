"""Resource references, annotation keys and finalizers of the core API group."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from kube.objects import ResourceRef
from zonemodel.hosted_zone import GROUP as HOSTED_GROUP
from zonemodel.hosted_zone import KIND as HOSTED_KIND
from zonemodel.hosted_zone import PLURAL as HOSTED_PLURAL
from zonemodel.hosted_zone import VERSION as HOSTED_VERSION

GROUP: Final = "dns.appthrust.io"
VERSION: Final = "v1alpha1"
API_VERSION: Final = f"{GROUP}/{VERSION}"

PROVIDERS: Final = ResourceRef(GROUP, VERSION, "providers", "Provider", namespaced=False)
ZONE_CLASSES: Final = ResourceRef(GROUP, VERSION, "zoneclasses", "ZoneClass")
ZONES: Final = ResourceRef(GROUP, VERSION, "zones", "Zone")
RECORD_SETS: Final = ResourceRef(GROUP, VERSION, "recordsets", "RecordSet")
ZONE_UNITS: Final = ResourceRef(GROUP, VERSION, "zoneunits", "ZoneUnit")
HOSTED_ZONES: Final = ResourceRef(HOSTED_GROUP, HOSTED_VERSION, HOSTED_PLURAL, HOSTED_KIND)
EXTERNAL: Final = f"external.{GROUP}"
"""The name of the Provider that only observes its zones."""

NAMESPACES: Final = ResourceRef("", "v1", "namespaces", "Namespace", namespaced=False)
ENDPOINT_SLICES: Final = ResourceRef("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
SERVICES: Final = ResourceRef("", "v1", "services", "Service")
CRDS: Final = ResourceRef(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
SECRETS: Final = ResourceRef("", "v1", "secrets", "Secret")
LEASES: Final = ResourceRef("coordination.k8s.io", "v1", "leases", "Lease")

CORE_FINALIZER: Final = f"{GROUP}/core"
PROVIDER_FINALIZER: Final = f"{GROUP}/provider"
# The finalizers of the Go implementation are never added, but are honored and removed along with their equivalents.
_GO_PROVIDERS: Final = (f"route53.{GROUP}", f"cloudflare.{GROUP}")
CORE_FINALIZERS: Final = frozenset(
    {CORE_FINALIZER, f"{GROUP}/zone-finalizer", f"{GROUP}/zoneunit-finalizer"}
    | {f"{group}/recordset-finalizer" for group in (GROUP, *_GO_PROVIDERS)}
)
PROVIDER_FINALIZERS: Final = frozenset({PROVIDER_FINALIZER, *(f"{each}/zoneunit-finalizer" for each in _GO_PROVIDERS)})
GO_ENDPOINT_FINALIZER: Final = f"endpoint.{GROUP}/generated-recordsets"
WRITE_IN_PROGRESS: Final = f"{GROUP}/write-in-progress"
"""Marks a ZoneUnit part while the rest of an atomic change is written to other parts. Providers wait for its removal."""
RECONCILE_REQUEST: Final = f"{GROUP}/reconcile-request"
DESCRIPTION: Final = f"{GROUP}/description"
CONFIRM_CHANGE: Final = f"{GROUP}/confirm-change"
REMOVE_ORPHANS: Final = f"{GROUP}/remove-orphans"
"""Set to the `removalToken` in a Zone's status, it confirms the deletion of the orphaned records that are listed there."""
MOVE_TO: Final = f"{GROUP}/move-to"
"""Names the Zone, as NAMESPACE/NAME, that may take over the domain once the annotated Zone is deleted."""
UNDELETE: Final = f"{GROUP}/undelete"
"""Set to a terminating Zone's UID, it releases the Zone without deleting its records, so that it can be re-created."""
KEEP_RECORDS: Final = f"{GROUP}/keep-records"
"""Set to a Zone's UID before its deletion, it ends the deletion at once and leaves the records at the provider."""
DELETED_BY_ANNOTATION: Final = f"{GROUP}/deleted-by"
"""Set by a client just before it deletes a RecordSet, because a deletion has no field manager."""
CHANGED_BY_ANNOTATION: Final = f"{GROUP}/changed-by"
"""The user who last changed or deleted a RecordSet's records. Only the embedded API server guarantees it."""

IMMUTABLE_MESSAGE: Final = "is immutable; to change it, create a new object and delete this one"

OTHER_FAMILY_ADDRESS: Final = f"{GROUP}/other-family-address"
"""The annotation of an EndpointSlice of `dns-api up` whose name server listens on both IPv4 and IPv6."""

DNSSEC_LABEL: Final = f"{GROUP}/dnssec"
"""Marks the Secrets that hold DNSSEC keys, and generated DS RecordSets."""
DNSSEC_NAMESPACE: Final = "dns-api-keys"
"""The default namespace of those Secrets."""


def with_core_finalizer(manifest: Mapping[str, Any]) -> dict[str, Any]:
    """Return a RecordSet's manifest with the finalizer, which the core controller would otherwise add in another write.

    A field manager that has applied the finalizer must include it in every later apply, or the API server removes it.
    """
    metadata = manifest["metadata"]
    finalizers = dict.fromkeys((*(metadata.get("finalizers") or ()), CORE_FINALIZER))
    return {**manifest, "metadata": {**metadata, "finalizers": list(finalizers)}}
