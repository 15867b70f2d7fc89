"""Resource references, labels and annotation keys of the `endpoint.dns.appthrust.io` group."""

import re
from collections.abc import Mapping
from typing import Final

from lib.kube.objects import ObjectKey, ResourceRef

ENDPOINT_GROUP: Final = "endpoint.dns.appthrust.io"
ENDPOINT_VERSION: Final = "v1alpha1"

ENDPOINT_RECORD_SETS: Final = ResourceRef(ENDPOINT_GROUP, ENDPOINT_VERSION, "endpointrecordsets", "EndpointRecordSet")
ENDPOINT_PROVIDER_CAPABILITIES: Final = ResourceRef(
    ENDPOINT_GROUP, ENDPOINT_VERSION, "endpointprovidercapabilities", "EndpointProviderCapability", namespaced=False
)

MANAGED_BY_LABEL: Final = "app.kubernetes.io/managed-by"
ENDPOINT_MANAGER: Final = "dns-api-endpoint"
"""The field manager of the RecordSets that are generated for sources, and the value of their managed-by label."""
OWNER_NAMESPACE_LABEL: Final = f"{ENDPOINT_GROUP}/endpointrecordset-namespace"
OWNER_NAME_LABEL: Final = f"{ENDPOINT_GROUP}/endpointrecordset-name"
HOSTNAME_ANNOTATION: Final = f"{ENDPOINT_GROUP}/hostname"
"""The annotation of a generated RecordSet with the hostname that the RecordSet was generated for."""
HTTP_ANNOTATION: Final = f"{ENDPOINT_GROUP}/http"
"""The annotation of a generated RecordSet whose source serves HTTP, so that a new name inherits a wildcard's proxy."""
WAS_PROXIED_ANNOTATION: Final = f"{ENDPOINT_GROUP}/was-proxied"
"""The annotation of a generated RecordSet whose hostname was proxied in the Zone from which it has come."""
SELECTED_ANNOTATION: Final = f"{ENDPOINT_GROUP}/selected"
"""The annotation of a generated RecordSet that names an EndpointRecordSet whose targets the RecordSet publishes.

If several sources request a hostname, one EndpointRecordSet owns the hostname's RecordSets in all views. The annotation
is set if a view publishes only other sources. It shows users which object to edit, and affects no decision.
"""
SELECTED_BY_ANNOTATION: Final = f"{ENDPOINT_GROUP}/selected-by"
"""The annotation of a generated RecordSet with the digest of the Zone's source settings that last selected its source.

See `controllers.api.source_history`.
"""
FROZEN_BY_ANNOTATION: Final = f"{ENDPOINT_GROUP}/frozen-by"
"""The annotation of a generated RecordSet that is frozen, because an edit of a Zone has left out its source.

The value is the digest of the new source settings. The records stay, unchanged, until the Zone's owner confirms their
deletion or the source is selected again.
"""
LEAVING_ANNOTATION: Final = f"{ENDPOINT_GROUP}/leaving"
"""The annotation with which the endpoint controller announces that it is about to delete a RecordSet.

A hostname's A and AAAA RecordSets are deleted by separate requests. The announcement lets the core controller keep the
records of the first until the second is deleted too, so that the hostname is passed on as a whole.
"""
RELEASED: Final = "released"
"""The value of `LEAVING_ANNOTATION` if the source no longer requests the records, and the provider needs to know.

If the provider retains the records after the deletion, another namespace may then take them over. A provider that
imports from external-dns can also use the value to tell when to delete the hostname's entries in the TXT registry.
"""
ADOPTION_ANNOTATION: Final = f"{ENDPOINT_GROUP}/route53-recordset-adoption"
"""The annotation of a Zone that, if set to `enabled`, makes generated RecordSets adopt existing records."""
RETIREMENT_ANNOTATION: Final = f"{ENDPOINT_GROUP}/retirement"
"""The annotation that decides whether a RecordWithdrawal is created when an address is removed from a hostname.

It can be set on a Zone, a source or an EndpointRecordSet, and the value `disabled` prevents the RecordWithdrawal. In a
hosted zone, a RecordWithdrawal is created only if the value is `enabled`.
"""
OMITTED_HOSTNAMES_ANNOTATION: Final = f"{ENDPOINT_GROUP}/left-out"
"""EndpointRecordSet annotation with the hostnames that its source skipped or froze, and the reasons, as JSON."""
SOURCE_UID_ANNOTATION: Final = f"{ENDPOINT_GROUP}/source-uid"
"""EndpointRecordSet annotation with the UID of its source, which changes if the source is restored."""
SOURCE_CREATED_ANNOTATION: Final = f"{ENDPOINT_GROUP}/source-created"
"""EndpointRecordSet annotation with the creationTimestamp of its source."""
_OBJECT_NAME: Final = re.compile(r"[a-z0-9.-]{1,253}")


def source_endpoint(labels: Mapping[str, str], annotations: Mapping[str, str]) -> ObjectKey:
    """Return the EndpointRecordSet to show to users as the source of a generated RecordSet, given its metadata."""
    name = annotations.get(SELECTED_ANNOTATION, "")
    # The annotation can be missing, and unlike a label it can contain any text. Fall back to the owner's name then.
    if not _OBJECT_NAME.fullmatch(name):
        name = labels.get(OWNER_NAME_LABEL, "")
    return ObjectKey(labels.get(OWNER_NAMESPACE_LABEL, ""), name)
