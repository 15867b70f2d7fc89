"""Resource references, labels and annotation keys of the `endpoint.dns.appthrust.io` group."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from kube.objects import ObjectKey, ResourceRef

ENDPOINT_GROUP: Final = "endpoint.dns.appthrust.io"
ENDPOINT_VERSION: Final = "v1alpha1"

ENDPOINT_RECORD_SETS: Final = ResourceRef(ENDPOINT_GROUP, ENDPOINT_VERSION, "endpointrecordsets", "EndpointRecordSet")
ENDPOINT_PROVIDER_CAPABILITIES: Final = ResourceRef(
    ENDPOINT_GROUP, ENDPOINT_VERSION, "endpointprovidercapabilities", "EndpointProviderCapability", namespaced=False
)

MANAGED_BY_LABEL: Final = "app.kubernetes.io/managed-by"
ENDPOINT_MANAGER: Final = "dns-api-endpoint"
"""Field manager of generated RecordSets, and the value of their managed-by label."""
OWNER_NAMESPACE_LABEL: Final = f"{ENDPOINT_GROUP}/endpointrecordset-namespace"
OWNER_NAME_LABEL: Final = f"{ENDPOINT_GROUP}/endpointrecordset-name"
HOSTNAME_ANNOTATION: Final = f"{ENDPOINT_GROUP}/hostname"
"""RecordSet annotation that names the hostname it was generated for."""
SELECTED_ANNOTATION: Final = f"{ENDPOINT_GROUP}/selected"
"""RecordSet annotation with the name of an EndpointRecordSet that its Zone publishes, if that is not its owner.

One endpoint owns a hostname's RecordSets in all views. This tells users which object to edit, and decides nothing.
"""
SELECTED_BY_ANNOTATION: Final = f"{ENDPOINT_GROUP}/selected-by"
"""RecordSet annotation with the digest of the source settings that last selected it. See `source_history`."""
FROZEN_BY_ANNOTATION: Final = f"{ENDPOINT_GROUP}/frozen-by"
"""RecordSet annotation with the digest of the source settings that leave it out, while its deletion is not confirmed."""
LEAVING_ANNOTATION: Final = f"{ENDPOINT_GROUP}/leaving"
"""RecordSet annotation that announces its deletion. The other types of its hostname stay published until then."""
RELEASED: Final = "released"
"""The value of that annotation if the source has given up the hostname, so that other namespaces may have retained records."""
ADOPTION_ANNOTATION: Final = f"{ENDPOINT_GROUP}/route53-recordset-adoption"
"""Zone annotation. If `enabled`, generated RecordSets adopt existing records."""
RETIREMENT_ANNOTATION: Final = f"{ENDPOINT_GROUP}/retirement"
"""Annotation on a Zone, source or EndpointRecordSet. If `disabled`, removed addresses get no RecordWithdrawal.

In a hosted zone, they get one only if it is `enabled`.
"""
OMITTED_HOSTNAMES_ANNOTATION: Final = f"{ENDPOINT_GROUP}/left-out"
"""EndpointRecordSet annotation with the hostnames that its source skipped or froze, and the reasons, as JSON."""
SOURCE_UID_ANNOTATION: Final = f"{ENDPOINT_GROUP}/source-uid"
"""EndpointRecordSet annotation with the UID of its source, which changes if the source is restored."""
SOURCE_CREATED_ANNOTATION: Final = f"{ENDPOINT_GROUP}/source-created"
"""EndpointRecordSet annotation with the creationTimestamp of its source."""
_OBJECT_NAME: Final = re.compile(r"[a-z0-9.-]{1,253}")


def source_endpoint(labels: Mapping[str, str], annotations: Mapping[str, str]) -> ObjectKey:
    """Return the EndpointRecordSet to show as the source of a generated RecordSet."""
    name = annotations.get(SELECTED_ANNOTATION, "")
    if not _OBJECT_NAME.fullmatch(name):  # Unlike a label, an annotation can hold any text.
        name = labels.get(OWNER_NAME_LABEL, "")
    return ObjectKey(labels.get(OWNER_NAMESPACE_LABEL, ""), name)
