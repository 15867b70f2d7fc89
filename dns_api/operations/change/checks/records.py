"""Checks for records that will not work as their author means."""

from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import suppress

from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.sync_state import SYNC_STATES, SyncMark, read_mark
from controllers.api.traits import traits_of
from dns_api.operations.change.checks.evidence import MAX_LISTED, Evidence
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.proposal import Fate
from dns_api.operations.change.proxy_warnings import find_proxy_warnings
from dns_api.operations.change.records import Change, split_replacements
from dns_api.operations.read.digests import digest_written
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Owner, Record, short_name
from dns_api.operations.read.switches import find_health_warnings
from lib.base.text import format_list
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey


async def likely_mistakes(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn about mistakes that show in a record alone.

    The admission webhook returns these warnings too. This check repeats them because the client passes each of
    the API server's warnings on only once.
    """
    from controllers.audit.records import record_set_warnings  # Slow to import.

    if evidence.is_linted:
        return
    for new in (each.new for each in evidence.changes if each.new):
        for text in record_set_warnings(new.manifest, new.domain):
            yield Concern(f"{new}: {text}")


async def proxy_changes(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if a name inherits or loses Cloudflare's proxy, or if its A and AAAA records get different settings."""
    for effect in evidence.having(Fate.KEPT):
        changes = [each for each in effect.changes if each.record.type in PROXIABLE_TYPES]
        if not changes or not traits_of(effect.zone.spec.provider.name).has_proxy:
            continue
        for text in find_proxy_warnings(await evidence.read_records(effect.zone), changes):
            yield Concern(text)


async def broken_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn about the problems that the audit would find after the change, such as a CNAME whose target is gone."""
    from dns_api.operations.change.audit import find_change_warnings, predict_zone  # Slow to import.

    effects = evidence.having(Fate.KEPT, Fate.CREATED)
    changes = split_replacements([change for each in effects for change in each.changes])
    zones = [predict_zone(each.zone, each.zone_class) for each in effects if each.zone_class]
    expected = {domain for each in effects for domain in each.expected_domains}
    limits: list[str] = []
    warnings = await find_change_warnings(
        evidence.reader,
        changes,
        zones,
        after_admission=True,
        is_declared=evidence.is_declared,
        expected_domains=expected,
        on_unchecked=limits.append,
    )
    if deleted := [each.zone.key for each in evidence.having(Fate.DELETED)]:
        warnings += await find_change_warnings(evidence.reader, (), deleted_zones=deleted, on_unchecked=limits.append)
    for text in warnings:
        yield Concern(text)
    for text in limits:
        yield Concern(text, is_about_review=True)


async def unchecked_health(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if written records have health checks that will not run, for example because the feature is turned off."""
    written = [each.new.manifest for each in evidence.changes if each.new]
    for text in await find_health_warnings(evidence.reader.client, written):
        yield Concern(text)


async def managed_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the change edits or deletes a record that a source, GitOps tool or update key may write again.

    A sync does not write its records again, but reports the edit at each run until its directory has the edit too.
    """
    for old in (each.old for each in evidence.changes):
        if old and old.owner and old.derivation is None:
            yield Concern(describe_override(str(old), old.owner))
    synced: dict[tuple[ObjectKey, str], list[Record]] = defaultdict(list)
    for change in (
        each for effect in evidence.having(Fate.KEPT) if not effect.is_from_directory for each in effect.changes
    ):
        mark = read_mark(change.old.meta.annotations) if change.old else None
        if change.old and mark and _departs_from(mark, change):
            synced[mark.directory, mark.state_id].append(change.old)
    for (directory, state_id), records in synced.items():
        if await _is_released(evidence.reader, directory.namespace, state_id):
            continue
        problem = f"the directory {short_name(directory)} in Git has {format_list(records, MAX_LISTED)}"
        yield Concern(f"{problem}; its sync keeps this change, so make it there too")


async def _is_released(reader: Reader, namespace: str, state_id: str) -> bool:
    """The annotations stay when a SyncState is deleted."""
    with suppress(Forbidden):
        return all(each["spec"]["id"] != state_id for each in await reader.list_objects(SYNC_STATES, namespace))
    return False


def _departs_from(mark: SyncMark, change: Change) -> bool:
    """An edit that restores what the sync has written, such as the undo of an earlier edit, needs no commit."""
    if change.new is None or change.old is None:
        return True
    return change.new.format_lines() != change.old.format_lines() and digest_written(change.new) != mark.written


async def rejected_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Report the RecordSets that the manager is predicted to reject, for example for lack of a grant.

    If the change writes such a RecordSet, the change is rejected. Any other such RecordSet gives only a warning.
    """
    if evidence.prediction.is_denied:
        yield Concern("no permission to check grants and conflicts with other namespaces", is_about_review=True)
    written = {each.new.key for each in evidence.changes if each.new}
    for key, rejection in evidence.prediction.rejections.items():
        yield Concern(rejection, Severity.REJECTION if key in written else Severity.WARNING, key)


def describe_override(subject: str, owner: Owner) -> str:
    """Return the warning for editing an object that `owner`, such as a GitOps tool, manages and may change back."""
    return f"{subject} is managed by {owner.name}, which may undo this change; {owner.hint}"
