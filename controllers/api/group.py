"""Resource references, annotation keys and finalizers of the core API group."""

from collections.abc import Mapping
from typing import Any, Final

from lib.kube.objects import ResourceRef
from lib.zonemodel.hosted_zone import GROUP as HOSTED_GROUP
from lib.zonemodel.hosted_zone import KIND as HOSTED_KIND
from lib.zonemodel.hosted_zone import PLURAL as HOSTED_PLURAL
from lib.zonemodel.hosted_zone import VERSION as HOSTED_VERSION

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
"""The name of the external Provider, which checks zones that are managed elsewhere and never writes to them."""

NAMESPACES: Final = ResourceRef("", "v1", "namespaces", "Namespace", namespaced=False)
ENDPOINT_SLICES: Final = ResourceRef("discovery.k8s.io", "v1", "endpointslices", "EndpointSlice")
PODS: Final = ResourceRef("", "v1", "pods", "Pod")
NODES: Final = ResourceRef("", "v1", "nodes", "Node", namespaced=False)
SERVICES: Final = ResourceRef("", "v1", "services", "Service")
CRDS: Final = ResourceRef(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
SECRETS: Final = ResourceRef("", "v1", "secrets", "Secret")
LEASES: Final = ResourceRef("coordination.k8s.io", "v1", "leases", "Lease")
RESTORE_HOLDER: Final = "dns-api-restore"
"""The holder of the managers' Lease while a restore pauses the controllers."""

CORE_FINALIZER: Final = f"{GROUP}/core"
PROVIDER_FINALIZER: Final = f"{GROUP}/provider"
# Objects that the Go implementation of dns-api has managed can still have its finalizers. This implementation never
# adds those finalizers. It treats each like the equivalent finalizer of its own, and removes both together.
CLOUDFLARE: Final = f"cloudflare.{GROUP}"
_GO_PROVIDERS: Final = (f"route53.{GROUP}", CLOUDFLARE)
CORE_FINALIZERS: Final = frozenset(
    {CORE_FINALIZER, f"{GROUP}/zone-finalizer", f"{GROUP}/zoneunit-finalizer"}
    | {f"{group}/recordset-finalizer" for group in (GROUP, *_GO_PROVIDERS)}
)
PROVIDER_FINALIZERS: Final = frozenset({PROVIDER_FINALIZER, *(f"{each}/zoneunit-finalizer" for each in _GO_PROVIDERS)})
GO_ENDPOINT_FINALIZER: Final = f"endpoint.{GROUP}/generated-recordsets"
WRITE_IN_PROGRESS: Final = f"{GROUP}/write-in-progress"
"""The annotation that the core controller sets on a ZoneUnit while it writes one change to several parts of a zone.

Providers wait until the annotation is removed, so that they do not publish half of the change.
"""
RECONCILE_REQUEST: Final = f"{GROUP}/reconcile-request"
DESCRIPTION: Final = f"{GROUP}/description"
DISMISS_ANNOTATION: Final = f"{GROUP}/dismiss-findings"
FALLBACK_ANNOTATION: Final = f"{GROUP}/fallback"
"""The annotation, with the value `true`, of a RecordSet that waits for a source such as an Ingress to give up its name."""
CONFIRM_CHANGE: Final = f"{GROUP}/confirm-change"
REMOVE_ORPHANS: Final = f"{GROUP}/remove-orphans"
"""The annotation of a Zone that confirms the deletion of the orphans that `status.ownership` lists.

The value must equal `status.ownership.removalToken`.
"""
MOVE_TO: Final = f"{GROUP}/move-to"
"""The annotation with which a Zone's owner passes the domain to another Zone, given as NAMESPACE/NAME.

The named Zone may take over the domain once the annotated Zone is deleted.
"""
REMOVED_RECORDS_ANNOTATION: Final = f"{GROUP}/removed-records"
"""On a terminating Zone, a compressed copy of the RecordSets that were deleted with it."""
UNDELETE: Final = f"{GROUP}/undelete"
"""The annotation that lets a terminating Zone go without deleting its records, so that the Zone can be re-created.

The value must be the Zone's UID.
"""
KEEP_RECORDS: Final = f"{GROUP}/keep-records"
"""The annotation that makes the deletion of a Zone leave the records at the provider.

The value must be the Zone's UID. Set the annotation before deleting the Zone, or the deletion of the records may begin.
The Zone then disappears without waiting for hand-written RecordSets to be deleted. A hosted zone is no longer served
afterwards, even with this annotation.

On a RecordSet, with its UID, the annotation does the same for that RecordSet's records. See `controllers.api.release`.
"""
DELETED_BY_ANNOTATION: Final = f"{GROUP}/deleted-by"
"""The annotation in which a client names itself just before it deletes a RecordSet.

The zone's history reads the author of a deletion here, because Kubernetes records no field manager for a deletion.
"""
CHANGED_BY_ANNOTATION: Final = f"{GROUP}/changed-by"
"""The annotation of a RecordSet that names the user who last changed or deleted its records.

The value can be trusted only with the embedded API server.
"""

IMMUTABLE_MESSAGE: Final = "is immutable; to change it, create a new object and delete this one"

OTHER_FAMILY_ADDRESS: Final = f"{GROUP}/other-family-address"
"""The annotation with the second address of a `dns-api up` name server that listens on both IPv4 and IPv6.

It is set on the name server's EndpointSlice, which can list addresses of only one family.
"""

DNSSEC_LABEL: Final = f"{GROUP}/dnssec"
"""The label of the Secrets that contain DNSSEC keys, and of generated DS RecordSets."""
DNSSEC_NAMESPACE: Final = "dns-api-keys"
"""The default namespace of the Secrets that contain DNSSEC keys."""


def with_core_finalizer(manifest: Mapping[str, Any]) -> dict[str, Any]:
    """Return a RecordSet's manifest with the core finalizer added.

    If a RecordSet is created with the finalizer, the core controller saves the write that would add it. A field manager
    that has applied the finalizer must include it in every later apply, or the API server removes it.
    """
    metadata = manifest["metadata"]
    finalizers = dict.fromkeys((*(metadata.get("finalizers") or ()), CORE_FINALIZER))
    return {**manifest, "metadata": {**metadata, "finalizers": list(finalizers)}}
