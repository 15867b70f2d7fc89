"""What a Zone remembers while it is being undeleted: who held which record set."""

from __future__ import annotations

import hashlib
from base64 import urlsafe_b64encode
from functools import lru_cache
from typing import Final

from controllers.api.endpoint_group import OWNER_NAMESPACE_LABEL
from controllers.api.group import GROUP
from kube.objects import ObjectMeta

FORMER_HOLDERS: Final = f"{GROUP}/former-holders"
"""The Zone annotation with the `holder_digest` of each record set, separated by spaces. It goes when they are back."""
MAX_FORMER_HOLDERS: Final = 20_000
"""An object's annotations can have 256 KiB."""


def holder_digest(record_set: ObjectMeta, name: str, record_type: str) -> str:
    """Identify a relative name and type together with the namespace that has it. The RecordSet's own name can change."""
    source_namespace = record_set.labels.get(OWNER_NAMESPACE_LABEL, "")
    text = f"{record_set.namespace} {source_namespace} {name} {record_type}"
    return urlsafe_b64encode(hashlib.sha256(text.encode()).digest()[:6]).decode()


def must_be_listed(record_set: ObjectMeta, zone_namespace: str) -> bool:
    """Return whether a RecordSet is a tenant's or a source's. The others were deleted with the Zone, so none is a rival."""
    return record_set.namespace != zone_namespace or OWNER_NAMESPACE_LABEL in record_set.labels


def read_former_holders(zone: ObjectMeta) -> frozenset[str] | None:
    """Return the digests on a Zone, or None unless it is being undeleted."""
    text = zone.annotations.get(FORMER_HOLDERS)
    return None if text is None else _split(text)


@lru_cache(maxsize=4)
def _split(text: str) -> frozenset[str]:
    return frozenset(text.split())
