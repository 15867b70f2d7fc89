"""Decide whether the RecordSets that controllers generate adopt records that already exist at the provider.

Users do not write generated RecordSets, so the Zone's owner opts in for the whole zone with `ADOPTION_ANNOTATION`.
"""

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
    """Return the `spec.adoption` for a RecordSet that a controller generates in `zone`.

    The result has only the fields that the Provider's schema defines. Return None if the Zone lacks the adoption
    annotation, or if the Provider is unknown or its adoption schema has no `enabled` field.
    """
    if version is None or not adopts_generated(zone):
        return None
    schema = version.record_set.schemas.adoption
    fields = schema.open_apiv3_schema.get("properties", {}) if schema is not None else {}
    if "enabled" not in fields:
        return None
    return {"enabled": True, "match": "Targets"} if "match" in fields else {"enabled": True}
