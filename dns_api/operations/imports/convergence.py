"""The changes that make a zone equal to an imported one. Nothing here prints or writes."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

from controllers.api.condition import Reason
from controllers.api.derived import EXPORT_MARK
from controllers.api.include import overrides
from controllers.providers.cloudflare.codec import comparable_tags
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.shared.source_zone import SkippedRecordSet, SkipReason
from dns_api.operations.change.records import Change
from dns_api.operations.imports.importer import ZoneImport
from dns_api.operations.imports.pruning import (
    PrunedShare,
    PruningRefusedError,
    find_extra,
    find_pruning_obstacle,
    list_prunable,
    list_unplaced,
    without_counterparts,
)
from dns_api.operations.input.routing import members_of, routing_of
from dns_api.operations.read.digests import canonical_alias, canonical_values
from dns_api.operations.read.glue import Glue
from dns_api.operations.read.store import ObjectStatus, Record
from dns_api.operations.records.editor import ZoneEditor, options_for_numeric_ttl, options_without_alias
from dns_api.operations.zones.writers import Origin, SetName, Writer
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from lib.zonemodel.zonefile.codec import single_line

_DERIVED: Final = Writer(Origin.OTHER_WRITER, "another Zone")


@dataclass
class Convergence:
    """The changes to the RecordSets of a zone.

    Attributes:
        unchanged: The importing namespace's RecordSets that already are equal to the source.
        skipped: The source's record sets that cannot be written.
        left_alone: The source's record sets that someone else publishes, so that the import stores nothing for them.
        fallbacks: The source's record sets that are stored, but wait for a source such as an Ingress to give up the name.
        extra: The RecordSets that are not in the source, and that pruning would delete.
        pruned: How much of the namespace's records the changes delete.
    """

    changes: list[Change] = field(default_factory=list)
    unchanged: list[Record] = field(default_factory=list)
    skipped: list[SkippedRecordSet] = field(default_factory=list)
    left_alone: dict[SetName, Writer] = field(default_factory=dict)
    fallbacks: list[Record] = field(default_factory=list)
    extra: list[Record] = field(default_factory=list)
    pruned: PrunedShare = field(default_factory=PrunedShare)

    @cached_property
    def unchanged_names(self) -> frozenset[str]:
        """The names at which the source has record sets that the zone has already, whoever publishes them."""
        return frozenset(each.fqdn for each in self.unchanged).union(name for name, _ in self.left_alone)


def plan_records(
    source: ZoneImport,
    editor: ZoneEditor,
    *,
    prune: bool,
    is_own_listing: bool = False,
    unwanted: Sequence[Record] = (),
) -> Convergence:
    """Plan an import. It changes only the RecordSets of the editor's namespace that nothing else manages.

    `is_own_listing` says that the source is the provider's listing of this zone. That has the records of Ingresses only
    because we publish them, so they get no fallback. `unwanted` are RecordSets to delete without pruning.

    Raises PruningRefusedError.
    """
    doubt, unplaced = find_pruning_obstacle(source), list_unplaced(source)
    if prune and doubt:
        raise PruningRefusedError(doubt, source)
    extra = [] if doubt else find_extra(source, editor)
    pruned = {each.key: each for each in (extra if prune else unwanted)}

    plan = Convergence(extra=[] if prune else extra)
    disabled = _pair_disabled(source, editor)
    leaving = {*pruned, *(old.key for _, old in disabled if old)}
    for new, old in _pair_with_served(source, editor):
        if _is_derived_here(new, editor):
            plan.left_alone[new.fqdn, new.type] = _DERIVED
        elif not is_own_listing and _needs_fallback(editor, new):
            _plan_fallback(plan, editor, new, source, unplaced)
        elif old and is_equal(old, new) and not (editor.is_own(old) and _lacks_adoption(old, new)):
            _plan_equal(plan, editor, old, new)
        elif obstacle := find_obstacle(editor, new, leaving) or (
            old and _find_unread_value(old, new, source, unplaced)
        ):
            plan.skipped.append(SkippedRecordSet(new.name, new.type, *obstacle))
        else:
            fields = _merge_fields(editor.find(new.name, new.type) or old, new)
            plan.changes.append(editor.put(new.name, new.type, fields).with_comment(_imported_comment(new)))
    _plan_disabled(plan, editor, disabled)
    deleted = without_counterparts(list(pruned.values()), ((each.name, each.type) for each in plan.skipped))
    plan.changes += map(editor.remove, deleted)
    plan.pruned = PrunedShare(len(deleted), len(list_prunable(editor)))
    return plan


def _plan_equal(plan: Convergence, editor: ZoneEditor, old: Record, new: Record) -> None:
    if editor.is_own(old):
        _plan_comment(plan, old, _imported_comment(new))
    elif old.meta.uid:  # The addresses of name servers have no RecordSet, and stay with the ZoneClass.
        plan.left_alone[new.fqdn, new.type] = Writer(Origin.OTHER_WRITER, _name_holder(old))


def _pair_disabled(source: ZoneImport, editor: ZoneEditor) -> list[tuple[Record, Record | None]]:
    """Return each disabled record of the source with the namespace's RecordSet that is to hold it, if there is one."""
    records = [Record(each, source.domain) for each in source.record_sets]
    served = {(each.name, each.type) for each in records if not each.disabled}
    pairs = []
    for new in (each for each in records if each.disabled):
        own = [each for each in editor.records_at(new.name) if each.type is new.type and editor.is_own(each)]
        # A fragment does not say which values are to be served, so it takes none offline.
        if source.is_fragment or (new.name, new.type) in served:
            own = [each for each in own if each.disabled]
        # A served RecordSet comes first, and then the disabled one that has these values already.
        pairs.append(
            (
                new,
                min(
                    own, key=lambda each: (each.disabled, canonical_values(each) != canonical_values(new)), default=None
                ),
            )
        )
    return pairs


def _plan_disabled(plan: Convergence, editor: ZoneEditor, pairs: Sequence[tuple[Record, Record | None]]) -> None:
    """Plan the source's disabled records, after the served ones."""
    written = {each.record.key for each in plan.changes}
    for new, old in pairs:
        comment = _imported_comment(new)
        if old and old.key in written:  # It is enabled, because the source also has served values.
            old = None
        disabled = [each for each in editor.records_at(new.name) if each.disabled and each.key not in written]
        if old is None and any(_has_same_answer(each, new) for each in disabled):
            continue  # Another namespace or a tool keeps these values.
        if old is None:
            created = editor.build(new.name, new.type, _merge_fields(None, new), taken=written)
            plan.changes.append(Change(None, created).with_comment(comment))
        elif old.disabled and is_equal(old, new):
            _plan_comment(plan, old, comment)
        elif is_equal(old, new):
            plan.changes.append(editor.switch(old, True).with_comment(comment))
        elif _breaks_routing(old, new):
            plan.skipped.append(SkippedRecordSet(new.name, new.type, *_routing_obstacle(old)))
        else:
            fields = _merge_fields(old, new) | {"adoption": None}
            plan.changes.append(editor.update(old, fields).with_comment(comment))


def _has_same_answer(old: Record, new: Record) -> bool:
    return (old.type, canonical_alias(old), canonical_values(old)) == (
        new.type,
        canonical_alias(new),
        canonical_values(new),
    )


def _plan_comment(plan: Convergence, old: Record, comment: str | None) -> None:
    """Plan a RecordSet that already has the source's records."""
    if comment is None or comment == single_line(old.comment):
        plan.unchanged.append(old)
    else:
        plan.changes.append(Change(old, old.with_comment(comment)))


def _lacks_adoption(old: Record, new: Record) -> bool:
    """Return whether the provider refuses a RecordSet because it has the very records that the import adopts."""
    return old.reason == Reason.PROVIDER_CONFLICT and new.adoption not in (None, old.adoption)


def _find_own(editor: ZoneEditor, new: Record) -> Record | None:
    return next((each for each in editor.records_at(new.name) if each.type is new.type and editor.is_own(each)), None)


def _needs_fallback(editor: ZoneEditor, new: Record) -> bool:
    """Return whether a source such as an Ingress has the name, and gives or once gave the same answer as `new`."""
    held, own = editor.find_source_record(new.name, new.type), _find_own(editor, new)
    if held is None or not editor.may_hold_beside(held):
        return False
    if own and own.status is ObjectStatus.LIVE:  # Such as an AAAA record beside the A record of an Ingress.
        return False
    return _has_same_answer(held, new) or (own is not None and own.is_fallback)


def _plan_fallback(
    plan: Convergence, editor: ZoneEditor, new: Record, source: ZoneImport, unplaced: Sequence[SkippedRecordSet]
) -> None:
    own, comment = _find_own(editor, new), _imported_comment(new)
    if own and (obstacle := _find_unread_value(own, new, source, unplaced)):
        plan.skipped.append(SkippedRecordSet(new.name, new.type, *obstacle))
        return
    plan.fallbacks.append(new)
    if own and own.is_fallback and not own.disabled and is_equal(own, new):
        _plan_comment(plan, own, comment)
        return
    # The records at the provider are those of the source, so there is nothing to adopt.
    fields = {name: value for name, value in _merge_fields(own, new).items() if own or name != "adoption"}
    change = editor.update(own, fields) if own else Change(None, editor.build(new.name, new.type, fields))
    plan.changes.append(replace(change, new=change.record.as_fallback()).with_comment(comment))


def _imported_comment(record: Record) -> str | None:
    """Return None to keep the existing comment. Most formats have no comments, so a source without one removes none."""
    return record.comment if record.comment and not record.comment.startswith(EXPORT_MARK) else None


def _is_derived_here(record: Record, editor: ZoneEditor) -> bool:
    """Return whether an export has marked a record as derived, and the importing zone derives it too.

    A copy of such a record would hide every later change of the original.
    """
    return record.comment.startswith(EXPORT_MARK) and editor.derives(record)


def _pair_with_served(source: ZoneImport, editor: ZoneEditor) -> Iterator[tuple[Record, Record | None]]:
    """Yield each record of the source with the one that is served, unless that is included and will be overridden."""
    records = [Record(each, source.domain) for each in source.record_sets if not each["spec"].get("disabled")]
    pairs = [(new, editor.find_published(new.name, new.type)) for new in records]
    changed_types: dict[str, list[RecordType]] = {}
    for new, old in pairs:
        if not _is_derived_here(new, editor) and (old is None or not is_equal(old, new)):
            changed_types.setdefault(new.name, []).append(new.type)
    for new, old in pairs:
        is_overridden = any(overrides(kind, new.type) for kind in changed_types.get(new.name, ()))
        if old and old.is_included and is_overridden:
            yield new, None
        else:
            yield new, old


def _find_unread_value(
    old: Record, new: Record, source: ZoneImport, unplaced: Sequence[SkippedRecordSet]
) -> tuple[SkipReason, str] | None:
    """Return an obstacle if a value that `new` lacks may be on one of the `unplaced` lines, or under a wrong name.

    That is likely if such a line has the same name, or if the record set only loses values.
    """
    before, after = canonical_values(old), canonical_values(new)
    if before - after and (new.name, new.type) in source.meant_sets:
        return SkipReason.UNREADABLE, f"a value that it lacks may be in {new.fqdn}, which has lost its trailing dot"
    for line in unplaced if before - after else ():
        if line.name == new.name or after < before:
            return SkipReason.UNREADABLE, f"a value that it lacks may be in the unreadable {line.name} {line.type}"
    return None


def is_equal(old: Record, new: Record) -> bool:
    """Compare the records without regard to order and case, and the provider options that the source sets."""
    has_options = _comparable_options(new).items() <= _comparable_options(old).items()
    return has_options and (old.ttl, canonical_alias(old), canonical_values(old)) == (
        new.ttl,
        canonical_alias(new),
        canonical_values(new),
    )


def _comparable_options(record: Record) -> dict[str, object]:
    options = options_without_alias(record)
    if isinstance(options.get("tags"), list):  # The order and spelling of Cloudflare's tags have no meaning.
        options["tags"] = comparable_tags(map(str, options["tags"]))
    return options


def find_obstacle(
    editor: ZoneEditor, new: Record, pruned: Collection[ObjectKey], *, keeps_routing: bool = True
) -> tuple[SkipReason, str] | None:
    """Return why `new` cannot be written. Without `keeps_routing`, it replaces any routing policy."""
    holder = editor.find(new.name, new.type)
    if holder and not editor.is_own(holder):
        return SkipReason.UNMANAGED, _describe_holder(holder)
    if holder and keeps_routing and _breaks_routing(holder, new):
        return _routing_obstacle(holder)
    for other in editor.excluded_by(new.name, new.type):
        if not editor.is_own(other):
            return SkipReason.CONFLICT, _describe_holder(other)
        if other.key not in pruned:
            return SkipReason.CONFLICT, f"{other} exists; delete it first"
    return None


def _routing_obstacle(holder: Record) -> tuple[SkipReason, str]:
    return SkipReason.CONFLICT, f"{holder} has a routing policy that the source lacks; edit the record yourself"


def _breaks_routing(old: Record, new: Record) -> bool:
    """Return whether the routing of `old` cannot be kept. Members list its values, and an alias has none to check."""
    routing = routing_of(old.manifest["spec"])
    if not routing or routing_of(new.manifest["spec"]):
        return False
    return bool(members_of(routing) or new.alias)


def _name_holder(record: Record) -> str:
    return record.owner.name if record.owner else f"namespace {record.key.namespace}"


def _describe_holder(record: Record) -> str:
    if record.owner:
        return f"{record} is managed by {record.owner.name}"
    return f"{record} belongs to namespace {record.key.namespace}"


def _merge_fields(old: Record | None, new: Record) -> dict[str, object]:
    """Return the spec fields to write. Options that the source does not set are kept."""
    spec = new.manifest["spec"]
    options = options_for_numeric_ttl(old) if new.ttl else options_without_alias(old)
    fields = {name: value for name, value in spec.items() if name not in ("zoneRef", "provider")}
    if old and old.disabled:  # The source serves it.
        fields = {"disabled": None, "adoption": None} | fields
    return fields | {"options": (options | spec.get("options", {})) or None}


def format_header(header: ZoneHeader) -> list[str]:
    """Return the SOA record, without its serial, and the apex NS records as lines like those of `Record`."""
    domain, soa = header.domain_name, header.soa
    timers = f"{soa.refresh} {soa.retry} {soa.expire} {soa.minimum}"
    ns_ttl_s = soa.ttl if soa.ns_ttl is None else soa.ns_ttl
    servers = sorted(f"{domain} {ns_ttl_s} NS {each.name}." for each in header.name_servers)
    return [f"{domain} {soa.ttl} SOA {soa.mname}. {soa.rname}. SERIAL {timers}", *servers]


def format_glue(glue: Glue, records: Sequence[Record]) -> Iterator[str]:
    """Yield the lines of the glue that none of `records` replaces."""
    replaced = {(each.name, each.type) for each in records if not each.disabled}
    for key, record in glue.items():
        if key not in replaced:
            yield from record.format_lines()
