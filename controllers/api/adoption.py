"""A Zone's rule for the RecordSets that controllers write, if the provider already has their records."""

from __future__ import annotations

from typing import Any, Final

from controllers.api.endpoint_group import ADOPTION_ANNOTATION
from controllers.api.provider import ProviderVersion
from controllers.api.zone import Zone

ADOPTION_REQUIREMENTS: Final = (
    "The Zone's owner can give a hostname to a source's namespace in spec.takeovers. "
    "Outside the Zone's namespace, spec.adoption needs a grant that lists the name."
)


def adopts_generated(zone: Zone) -> bool:
    return zone.meta.annotations.get(ADOPTION_ANNOTATION) == "enabled"


def generated_adoption(zone: Zone, version: ProviderVersion | None) -> dict[str, Any] | None:
    """Return `spec.adoption` if the Zone opts in, with the fields that its Provider supports."""
    if version is None or not adopts_generated(zone):
        return None
    schema = version.record_set.schemas.adoption
    fields = schema.open_apiv3_schema.get("properties", {}) if schema is not None else {}
    if "enabled" not in fields:
        return None
    return {"enabled": True, "match": "Targets"} if "match" in fields else {"enabled": True}
