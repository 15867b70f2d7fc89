"""Detection of RecordSet deletions that are caused by deleting a namespace or the RecordSet CRD."""

from dataclasses import replace
from typing import Final

import structlog

from controllers.api.group import CRDS, NAMESPACES, RECORD_SETS
from controllers.core.state.inputs import ZoneInputs
from controllers.core.zoneunit.composition import Composition
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import ObjectMeta, ResourceRef

RECORD_SET_CRD: Final = f"{RECORD_SETS.plural}.{RECORD_SETS.group}"

_log = structlog.get_logger(__name__)


async def read_cascades(client: Client, inputs: ZoneInputs, composition: Composition) -> ZoneInputs:
    """Ask the API server whether deleted RecordSets are part of the deletion of a namespace or of the RecordSet CRD.

    Deletion protection blocks such deletions. But watches of different kinds are not ordered: when namespace `shop` is
    deleted, the events for its RecordSets can arrive before the event for the namespace. So this check runs before each
    deletion is written in a protected zone.

    Return `inputs` itself if the informers were right, or else a corrected copy. Raises KubeError.
    """
    if not inputs.has_deletion_protection:
        return inputs
    namespaces = _namespaces_with_new_deletions(inputs, composition)
    if not namespaces and not inputs.guard.is_crd_terminating:
        return inputs
    terminating = {name for name in namespaces if await _is_terminating(client, NAMESPACES, name)}
    is_crd_terminating = await _is_terminating(client, CRDS, RECORD_SET_CRD)
    if terminating <= inputs.namespaces.terminating and is_crd_terminating == inputs.guard.is_crd_terminating:
        return inputs
    return replace(
        inputs,
        namespaces=replace(inputs.namespaces, terminating=inputs.namespaces.terminating | terminating),
        guard=replace(inputs.guard, is_crd_terminating=is_crd_terminating),
    )


def _namespaces_with_new_deletions(inputs: ZoneInputs, composition: Composition) -> set[str]:
    items = composition.current.items
    terminating = {claim.key for claim in inputs.record_sets if claim.deleting and claim.key in items}
    # A hold with a note lets the RecordSet go, so it is as final as a deletion.
    applied = terminating - {hold.subject for hold in composition.holds if hold.note is None}
    return {key.namespace for key in applied if not items[key].deletion_requested and not items[key].is_held_deletion}


async def _is_terminating(client: Client, ref: ResourceRef, name: str) -> bool:
    """Return whether a namespace or CRD is being deleted.

    If the object is missing or may not be read, return True, so that deletion protection keeps the records.
    """
    try:
        return ObjectMeta.parse(await client.get(ref, name=name)).deleting
    except (Forbidden, NotFound) as error:
        _log.warning("cannot read an object for deletion protection", kind=ref.kind, name=name, message=error.message)
        return True
