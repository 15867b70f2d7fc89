"""The review's checks for objects that a user deletes by kind and name, without a proposal."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection

from controllers.api.group import RECORD_SETS
from kube.errors import KubeError
from kube.objects import ObjectKey
from operations.change.checks import Concern, Evidence, run_checks
from operations.change.prediction import Prediction
from operations.change.proposal import Effect, Fate
from operations.change.records import Change
from operations.output.errors import CommandError
from operations.read.manifests import Manifest, zone_ref_key
from operations.read.reader import Reader
from operations.read.selection import named
from operations.read.store import Record


async def check_deletions(
    reader: Reader, record_sets: Collection[ObjectKey], zones: Collection[ObjectKey]
) -> list[Concern]:
    """Return what the checks say about deleting these objects.

    This never fails, because deleting is how a user gets rid of a malformed object, and needs no permission to read.
    """
    try:
        effects = await _read_effects(reader, record_sets, zones)
        return await run_checks(Evidence(reader, effects, Prediction(), is_linted=False))
    except KubeError:
        return []  # The deletion itself reports an outage.
    except (CommandError, ValueError) as error:
        return [Concern(f"the effect on DNS was not checked: {error}")]


async def _read_effects(
    reader: Reader, record_sets: Collection[ObjectKey], zones: Collection[ObjectKey]
) -> list[Effect]:
    deleted: dict[tuple[str, str], list[Manifest]] = defaultdict(list)
    namespaces = sorted({key.namespace for key in record_sets})
    for manifest in await reader.list_visible(RECORD_SETS, *namespaces, where=named(key.name for key in record_sets)):
        if ObjectKey.parse(manifest) in record_sets:
            deleted[zone_ref_key(manifest)].append(manifest)
    effects = []
    for zone in await reader.list_zones(named(name for _, name in (*deleted, *zones))):
        changes = [Change(Record(each, zone.domain), None) for each in deleted[zone.key]]
        if zone.key in zones:
            effects.append(Effect(zone, changes, Fate.DELETED))
        elif changes:
            effects.append(Effect(zone, changes))
    return effects
