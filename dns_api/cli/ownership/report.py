"""Consistency findings, output formatting and progress display for `dns-api ownership`."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import typer

from dns_api.cli.flags import OutputFormat
from dns_api.cli.result import finish
from dns_api.operations.change.result import Deed, Result, Status, Verb, done
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.table import TableWriter
from lib.base.text import pluralize
from lib.zonemodel.name import Fqdn
from ownership.entry import Entry
from ownership.legacy import LegacyMarker, MigrationPlan, MigrationResult, RestoreResult, fits_zone, name_markers
from ownership.member import MemberType
from ownership.naming import Layout, OwnerID, is_portable_owner_id, quote
from ownership.release import ReleasePlan, ReleaseResult
from ownership.state import Ambiguity, OwnerState, ZoneState


@dataclass(frozen=True, slots=True)
class OwnershipFinding:
    """A problem in a zone's ownership records. `ambiguous` means that ownership cannot be determined."""

    ambiguous: bool
    reason: str
    owner: OwnerID | None
    detail: str


def format_owner(owner: OwnerID | None) -> str:
    if owner is None:
        return "(unknown)"
    return owner or "(legacy)"


def format_state(state: ZoneState) -> list[str]:
    """Format the table of owners, followed by any ambiguities."""
    rows: list[tuple[str, ...]] = [("OWNER", "REVISION", "ENTRIES", "PAGES", "SUPERSEDED", "DIGEST")]
    for (owner, layout), each in state.snapshots.items():
        label = format_owner(owner) + (" (extended)" if layout is Layout.EXTENDED else "")
        manifest = each.chain.selected.manifest
        counts = (
            str(number)
            for number in (manifest.revision, manifest.entries, len(manifest.pages), len(each.chain.predecessors))
        )
        rows.append((label, *counts, each.chain.selected.digest[:12]))
    lines = TableWriter().format_rows(rows) if len(rows) > 1 else [f"{state.zone}: {_describe_no_snapshots(state)}"]
    return [*lines, *(format_ambiguity(ambiguity) for ambiguity in state.ambiguities)]


def _describe_no_snapshots(state: ZoneState) -> str:
    return "no readable ownership snapshots" if state.ambiguities else "no ownership snapshots"


def format_entries(entries: Iterable[Entry]) -> list[str]:
    rows = [("NAME", "TYPE", "OWNER", "TARGET")]
    rows += [
        (each["name"], each["type"] or "-", format_owner(each["owner"]), each["target"] or "")
        for each in map(entry_to_json, entries)
    ]
    return TableWriter().format_rows(rows) if len(rows) > 1 else []


def format_markers(markers: Iterable[LegacyMarker]) -> list[str]:
    rows = []
    for marker in markers:
        entry = marker.entry
        if isinstance(entry, Entry):
            rows.append(
                (
                    "marker",
                    marker.record.name,
                    format_owner(entry.owner),
                    f"{entry.type} {entry.marker.member.text}",
                )
            )
        else:
            rows.append(("ambiguous", marker.record.name, format_owner(entry.owner), entry.reason))
    return TableWriter().format_rows(rows)


def format_ambiguity(ambiguity: Ambiguity) -> str:
    return f"ambiguous: {ambiguity}"


def format_finding(finding: OwnershipFinding) -> str:
    return f"{'ambiguous' if finding.ambiguous else 'note'}: {finding.reason}: owner {format_owner(finding.owner)}: {finding.detail}"


def state_to_json(state: ZoneState, entries: Sequence[Entry], markers: Sequence[LegacyMarker] | None) -> dict[str, Any]:
    """Convert a zone's state to JSON. The `markers` key is omitted if markers were not read."""
    document: dict[str, Any] = {
        "zone": state.zone,
        "mayDelete": state.may_delete,
        "owners": [_owner_to_json(owner, each) for (owner, _), each in state.snapshots.items()],
        "entries": [entry_to_json(entry) for entry in entries],
        "faults": [{"reason": each.reason, "owner": each.owner, "detail": each.detail} for each in state.ambiguities],
    }
    if markers is not None:
        document["markers"] = [marker_to_json(marker) for marker in markers]
    return document


def entry_to_json(entry: Entry) -> dict[str, Any]:
    if not entry.is_exact:
        return {"name": entry.fqdn, "type": None, "owner": entry.owner, "target": None, "metadata": {}}
    member = entry.marker.member
    return {
        "name": entry.fqdn,
        "type": member.type,
        "owner": entry.owner,
        "target": member.text,
        "metadata": dict(entry.marker.metadata),
    }


def marker_to_json(marker: LegacyMarker) -> dict[str, Any]:
    found: dict[str, Any] = {"at": marker.record.name, "owner": marker.owner}
    if isinstance(marker.entry, Entry):
        return found | {"entry": entry_to_json(marker.entry)}
    return found | {"unclear": marker.entry.reason}


def _owner_to_json(owner: OwnerID, state: OwnerState) -> dict[str, Any]:
    selected = state.chain.selected
    return {
        "owner": owner,
        **({"extended": True} if state.layout is Layout.EXTENDED else {}),
        "revision": selected.manifest.revision,
        "digest": selected.digest,
        "entries": selected.manifest.entries,
        "pages": list(selected.manifest.pages),
        "superseded": [each.manifest.revision for each in state.chain.predecessors],
    }


SUPERSEDED: Final = "Superseded"
NOT_MIGRATED: Final = "NotMigrated"
UNCLEAR_MARKER: Final = "UnclearMarker"
UNCLEAR_ENTRY: Final = "UnclearEntry"
OUTSIDE_ZONE: Final = "OutsideZone"
INCOMPATIBLE: Final = "Incompatible"
SHARED: Final = "Shared"


def collect_findings(state: ZoneState, markers: Iterable[LegacyMarker]) -> Iterator[OwnershipFinding]:
    """Yield all findings for a zone, ambiguities first."""
    for ambiguity in state.ambiguities:
        yield OwnershipFinding(True, ambiguity.reason, ambiguity.owner, ambiguity.detail)
    marker_entries = []
    for marker in (*markers, *name_markers(state)):
        if isinstance(marker.entry, Entry):
            marker_entries.append(marker.entry)
        else:
            yield OwnershipFinding(True, UNCLEAR_MARKER, marker.owner, f"{marker.record.name}: {marker.entry.reason}")
    for entry in sorted((*marker_entries, *state.exact_entries)):
        member = entry.marker.member
        if not member.is_valid:
            detail = f"the entry for {entry.fqdn} {entry.type} has an invalid target {quote(member.target)}"
            yield OwnershipFinding(True, UNCLEAR_ENTRY, entry.owner, detail)
    for (owner, _), each in state.snapshots.items():
        if each.chain.predecessors:
            revisions = ", ".join(str(encoded.manifest.revision) for encoded in each.chain.predecessors)
            yield OwnershipFinding(False, SUPERSEDED, owner, f"revisions awaiting cleanup: {revisions}")
        for entry in each.snapshot.entries:
            if not fits_zone(Fqdn(entry.name), state.zone):
                yield OwnershipFinding(
                    False, OUTSIDE_ZONE, owner, f"the marker name for {entry.fqdn} is too long or outside {state.zone}"
                )
    for entry in sorted(marker_entries):
        yield OwnershipFinding(
            False, NOT_MIGRATED, entry.owner, f"{entry.name} is a legacy marker for type {entry.type}"
        )
    yield from _find_shared(state)
    yield from _find_incompatible(state)
    yield from _find_wildcard_texts(state)


def _find_incompatible(state: ZoneState) -> Iterator[OwnershipFinding]:
    for owner in state.owners:
        if not is_portable_owner_id(owner):
            detail = "dnsweaver rejects this owner ID; rename it with `dns-api ownership release --to`"
            yield OwnershipFinding(False, INCOMPATIBLE, owner, detail)
        elif state.needs_split(owner):
            detail = "some entries are in the wrong snapshot for dnsweaver; move them with `dns-api ownership migrate`"
            yield OwnershipFinding(False, INCOMPATIBLE, owner, detail)


def _find_wildcard_texts(state: ZoneState) -> Iterator[OwnershipFinding]:
    """Find the wildcard TXT records that answer a query for a marker, or for the catalog below the apex."""
    entries = state.exact_entries
    queried = {state.zone, *(entry.fqdn for entry in entries if entry.layout is Layout.STANDARD)}
    for fqdn, owner in sorted({(entry.fqdn, entry.owner) for entry in entries if entry.type is MemberType.TXT}):
        if fqdn.startswith("*.") and fqdn.removeprefix("*.") in queried:
            detail = f"the TXT record {fqdn} stops a dnsweaver that uses DNS UPDATE; replace it with exact names"
            yield OwnershipFinding(False, INCOMPATIBLE, owner, detail)


def _find_shared(state: ZoneState) -> Iterator[OwnershipFinding]:
    owners: dict[tuple[Fqdn, MemberType], set[OwnerID]] = defaultdict(set)
    for entry in state.exact_entries:
        owners[entry.fqdn, entry.type].add(entry.owner)
    for (fqdn, kind), found in sorted(owners.items()):
        if len(found) > 1:
            first, *others = sorted(found)
            yield OwnershipFinding(
                False, SHARED, first, f"{fqdn} {kind} is also owned by {', '.join(map(format_owner, others))}"
            )


EXIT_AMBIGUOUS: Final = 1


def print_migration(
    migration: MigrationPlan,
    state: ZoneState | None,
    result: MigrationResult | None,
    output: OutputFormat,
    *,
    splits: bool,
) -> None:
    """Print a migration, as a dry run if `result` is None. Raises typer.Exit if it is ambiguous or incomplete.

    `splits` says that entries move from one of the owner's snapshots to the other.
    """
    ambiguities = state.ambiguities if state is not None else ()
    incomplete_reason = result.incomplete_reason if result is not None else ""
    document = {
        "dryRun": result is None,
        "moved": [marker_to_json(each) for each in migration.moved],
        "unclear": [marker_to_json(each) for each in migration.ambiguous],
        "kept": [marker_to_json(each) for each in migration.kept],
        "deleted": result.deleted if result is not None else 0,
        "left": incomplete_reason or None,
    }
    if output is OutputFormat.TABLE:
        print_lines(format_markers((*migration.moved, *migration.ambiguous)))
    print_lines(_advise(migration.ambiguous), err=True)
    kept = (
        f"note: {each.record.name} stays a marker, because dnsweaver's snapshot cannot hold it"
        for each in migration.kept
    )
    print_lines(kept, err=True)
    moved = f"{pluralize(len(migration.moved), 'marker')} into the snapshot"
    deeds = [Deed(Verb.MOVE, moved)] if migration.moved else []
    if splits:
        deeds.append(Deed(Verb.MOVE, "the entries that were in the wrong snapshot for dnsweaver"))
    problems = [incomplete_reason, *map(format_ambiguity, ambiguities), _describe_skipped(migration.ambiguous)]
    _finish(done(deeds, is_dry_run=result is None), problems, output, document)


def print_restoration(result: RestoreResult, output: OutputFormat, *, dry_run: bool) -> None:
    entries = [entry_to_json(entry) for entry in result.entries]
    document = {"dryRun": dry_run, "restored": entries, "left": result.incomplete_reason or None}
    if output is OutputFormat.TABLE:
        print_lines(format_entries(result.entries))
    deeds = [Deed(Verb.RESTORE, pluralize(len(entries), "marker"))] if entries else []
    _finish(done(deeds, is_dry_run=dry_run), [result.incomplete_reason], output, document)


def print_release(result: ReleaseResult, to: OwnerID | None, output: OutputFormat, *, dry_run: bool) -> None:
    plan = result.plan
    document = {
        "dryRun": dry_run,
        "entries": [entry_to_json(entry) for entry in plan.entries],
        "markers": [marker_to_json(each) for each in plan.markers],
        "unclear": [marker_to_json(each) for each in plan.ambiguous],
        "to": to,
        "deleted": result.deleted,
        "left": result.incomplete_reason or None,
    }
    if output is OutputFormat.TABLE:
        print_lines([*format_entries(plan.entries), *format_markers((*plan.markers, *plan.ambiguous))])
    print_lines(_advise(plan.ambiguous), err=True)
    if to is not None and plan.whole_names:
        note = "note: an unversioned marker lists no records, so dns-api changes only those that the new owner adopts"
        print_lines([note], err=True)
    unmatched = [f"no entry of this owner matches {each}" for each in plan.unmatched]
    problems = [result.incomplete_reason, *unmatched, _describe_skipped(plan.ambiguous)]
    released = done(_describe_release(plan, to), is_dry_run=dry_run, notes=["DNS records are unchanged"])
    _finish(released, problems, output, document)


def _finish(result: Result, problems: Iterable[str], output: OutputFormat, document: Mapping[str, object]) -> None:
    """Print the result of a command that writes. Any of the `problems` that is not empty makes it exit with 1."""
    if leftovers := [CommandError(each) for each in problems if each]:
        status = Status.PLANNED if result.status is Status.PLANNED else Status.REJECTED
        result = replace(result, status=status, leftovers=leftovers, error=CommandError("the change is incomplete"))
    finish(result, output, document=document)


def _describe_skipped(markers: Sequence[LegacyMarker]) -> str:
    return f"{pluralize(len(markers), 'marker')} skipped as ambiguous" if markers else ""


def _advise(skipped: Sequence[LegacyMarker]) -> Iterator[str]:
    if any(each.covers_whole_name for each in skipped):
        yield "note: to remove or transfer an unversioned marker, run `dns-api ownership release --name NAME` without --type"
    if not all(each.covers_whole_name for each in skipped):
        yield "note: correct or delete malformed markers at the DNS service"


def _describe_release(plan: ReleasePlan, to: OwnerID | None) -> list[Deed]:
    if not plan.entries and not plan.markers:
        return []
    subject = f"{pluralize(len(plan.entries), 'entry', 'entries')} and {pluralize(len(plan.markers), 'marker')}"
    return [Deed(Verb.RELEASE, subject) if to is None else Deed(Verb.TRANSFER, f"{subject} to {format_owner(to)}")]


def format_summary(state: ZoneState, results: Sequence[OwnershipFinding]) -> str:
    counts = Counter(entry.owner for entry in state.exact_entries)
    owners = ", ".join(
        f"{format_owner(owner)} with {pluralize(counts[owner], 'entry', 'entries')}" for owner in state.owners
    )
    ambiguous = sum(finding.ambiguous for finding in results)
    notes = pluralize(len(results) - ambiguous, "note")
    return f"{state.zone}: {owners or _describe_no_snapshots(state)}; {ambiguous} ambiguous, {notes}"


def print_lines(lines: Iterable[str], *, err: bool = False) -> None:
    """Print lines with control characters escaped, because zone data is untrusted."""
    for line in lines:
        typer.echo(escape_line(line), err=err)
