"""The audit of all zones: what each record set may know about the others, and how its owner can repair it. No I/O."""

import shlex
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple, override

from controllers.audit.advice import advise_ending_chain, advise_missing_target
from lib.kube.objects import ObjectKey
from lib.zonemodel.audit import (
    HOST_TYPES,
    UNKNOWN_VALUE,
    Cause,
    CheckedRecord,
    ChildZone,
    DeadEnd,
    Problem,
    Scope,
    check_record,
    target_of,
)
from lib.zonemodel.chain import ChainEnd, Outcome, ZoneContent
from lib.zonemodel.name import ancestors
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import format_rdata

MAX_NAMES_PER_RECORD: Final = 128
"""The most names that the check of one record set visits. What lies beyond is unknown."""
_LABELS_PER_VISIT: Final = 8
"""A name with more labels counts as several, because each of its ancestors is examined."""
_MAX_COMMAND_CHARS: Final = 700
"""Leaves room for the rest of an Event's message."""


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditedRecord(CheckedRecord):
    """A published RecordSet.

    Attributes:
        rdatas: The wire format of `values`, for the types whose text form does not determine it.
        dismissed: The causes that are not reported.
        managed_by: What would undo a record command, if anything.
        is_partial: Whether the user knows the record from a ZoneUnit, and cannot read or change its RecordSet.
        reported: What the manager has found. It counts if a user's own check meets names that it cannot look up.
    """

    owner: ObjectKey
    rdatas: tuple[bytes, ...] = ()
    dismissed: frozenset[str] = frozenset()
    managed_by: str = ""
    is_partial: bool = False
    reported: tuple[Problem, ...] = field(default=(), compare=False)


@dataclass(frozen=True, slots=True)
class AuditedZone:
    """A Zone.

    Attributes:
        view: Equal for the zones of one provider that the same clients see. It is the zone's `Servers`, if known.
        is_hosted: Whether the zones of the view are all that its name servers have.
        is_complete: Whether the zone has no other records than the audited ones and the addresses of `name_servers`.
        is_restricted: Whether the zone may have RecordSets that the user is not allowed to read.
        are_children_known: Whether all Zones below it are audited too.
        is_deleted: Whether the change that is being previewed deletes the zone.
        included: The Zone whose records it also publishes.
        uses_resolver: Whether the zone's clients see the same outside names as the resolver.
        key_tags: The tags of the zone's DNSSEC keys, or None if they are unknown.
        ds: The DS records that are known to be right.
    """

    key: ObjectKey
    domain: str
    records: Sequence[AuditedRecord] = ()
    view: Hashable = ""
    is_hosted: bool = True
    is_complete: bool = True
    is_restricted: bool = False
    are_children_known: bool = True
    is_deleted: bool = False
    included: ObjectKey | None = None
    uses_resolver: bool = True
    name_servers: tuple[str, ...] = ()
    key_tags: frozenset[str] | None = None
    ds: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class AuditFinding:
    """A problem of a RecordSet. `command` is the one in `problem.fix` that changes the record at fault, if any."""

    zone: ObjectKey
    record: AuditedRecord
    problem: Problem
    command: str = ""

    @property
    def is_dismissed(self) -> bool:
        return self.problem.cause in self.record.dismissed

    @override
    def __str__(self) -> str:
        return f"{self.record.name} {self.record.type}: {self.problem.message}; {self.problem.fix}"


class Lookup(NamedTuple):
    """A question for the resolver."""

    name: str
    type: str


type Answers = Callable[[str, Lookup], ChainEnd | None]
"""A function that returns the answer to a namespace's lookup, or None if it is unknown."""


def no_answers(_namespace: str, _lookup: Lookup) -> None:
    """Replace a resolver that is not enabled."""


class Impact(NamedTuple):
    """A name whose answers may have changed, alone or with all names below it."""

    name: str
    is_subtree: bool


@dataclass(slots=True)
class CheckResult:
    """The findings for one RecordSet, including dismissed ones, and the names and lookups that they depend on.

    Attributes:
        is_conclusive: False if the check has needed a name or a child zone about which it knows nothing.
        restricted: Those of these names that are in a zone which the user can read only in part.
    """

    findings: list[AuditFinding] = field(default_factory=list)
    names: set[str] = field(default_factory=set)
    lookups: set[Lookup] = field(default_factory=set)
    is_conclusive: bool = True
    restricted: tuple[str, ...] = ()


@dataclass(slots=True)
class _IndexedZone:
    zone: AuditedZone
    content: ZoneContent
    records: dict[ObjectKey, AuditedRecord] = field(default_factory=dict)
    cnames: dict[str, AuditedRecord] = field(default_factory=dict)


class Directory:
    """An index of zones and their records. Changing or checking one record does not depend on the size of a zone."""

    def __init__(self, zones: Iterable[AuditedZone] = ()) -> None:
        self._zones: dict[ObjectKey, _IndexedZone] = {}
        self._by_domain: dict[str, dict[ObjectKey, _IndexedZone]] = {}
        self._homes: dict[ObjectKey, _IndexedZone] = {}
        for zone in zones:
            self.add_zone(zone)

    def zone(self, key: ObjectKey) -> AuditedZone | None:
        return self._zones[key].zone if key in self._zones else None

    def content(self, key: ObjectKey) -> ZoneContent:
        return self._zones[key].content

    def find_cname(self, zone: ObjectKey, name: str) -> AuditedRecord | None:
        return self._zones[zone].cnames.get(name)

    def zones_at(self, domain: str) -> list[AuditedZone]:
        return [each.zone for each in self._by_domain.get(domain, {}).values()]

    def add_zone(self, zone: AuditedZone) -> None:
        """Add a zone that is not in the directory, with its `records`."""
        content = ZoneContent(zone.domain, is_complete=zone.is_complete)
        if not zone.is_deleted:
            content.add(zone.domain, "SOA")
        for server in filter(content.enclosing, zone.name_servers if zone.is_hosted else ()):
            content.add(server, "A")
        self._zones[zone.key] = self._by_domain.setdefault(zone.domain, {})[zone.key] = _IndexedZone(zone, content)
        for record in zone.records:
            self.put(zone.key, record)

    def remove_zone(self, key: ObjectKey) -> list[ObjectKey]:
        """Remove a zone with its records, and return their keys."""
        indexed = self._zones.pop(key)
        del self._by_domain[indexed.zone.domain][key]
        if not self._by_domain[indexed.zone.domain]:
            del self._by_domain[indexed.zone.domain]
        for record_key in indexed.records:
            del self._homes[record_key]
        return list(indexed.records)

    def put(self, zone: ObjectKey, record: AuditedRecord) -> list[Impact]:
        """Add or replace a record of a zone in the directory. Returns nothing if it is unchanged."""
        home = self._zones[zone]
        old = home.records.get(record.owner)
        if old == record:
            return []
        impacts = self.remove(record.owner)
        self._homes[record.owner], home.records[record.owner] = home, record
        if record.type == "CNAME":
            home.cnames[record.name] = record
        return impacts + _impacts(record.name, home.content.add(*record.entry))

    def remove(self, key: ObjectKey) -> list[Impact]:
        home = self._homes.pop(key, None)
        if home is None:
            return []
        record = home.records.pop(key)
        if home.cnames.get(record.name) is record:
            del home.cnames[record.name]
        return _impacts(record.name, home.content.remove(*record.entry))

    def check(
        self, key: ObjectKey, answers: Answers = no_answers, *, guesses: bool = False, across_tenants: bool = False
    ) -> CheckResult:
        """Check one RecordSet.

        Args:
            guesses: Also report likely typos.
            across_tenants: Use the zones of all namespaces and providers. The result must not reach the record's owner.
        """
        result, home = CheckResult(), self._homes.get(key)
        if home is None:
            return result
        record = home.records[key]
        scope = _TenantScope(self, home.zone, key.namespace, answers, result, across_tenants=across_tenants)
        for problem in check_record(record, scope, () if guesses else (Cause.LIKELY_TYPO,)):
            fix, command = _advise(_Edit(home.zone.key, record, problem.remove, problem.add), problem, scope)
            result.findings.append(AuditFinding(home.zone.key, record, replace(problem, fix=fix), command))
        if not result.is_conclusive and not across_tenants:
            causes = {each.problem.cause for each in result.findings}
            others = (each for each in record.reported if each.cause not in causes)
            result.findings += (AuditFinding(home.zone.key, record, each) for each in others)
        return result

    def check_discreetly(self, key: ObjectKey, answers: Answers) -> list[Problem]:
        """Return the problems of a RecordSet in the directory, worded for someone who can read no other object."""
        home = self._homes[key]
        scope = _TenantScope(self, home.zone, key.namespace, answers, CheckResult(), across_tenants=False)
        scope.names_other_records = scope.names_other_zones = False
        return check_record(home.records[key], scope, (Cause.LIKELY_TYPO,))


def _impacts(name: str, subtree: str | None) -> list[Impact]:
    return [Impact(name, is_subtree=False) if subtree is None else Impact(subtree, is_subtree=True)]


class _TenantScope(Scope):
    """The record's zone, the zones of its own namespace in the same view, and the resolver's answers for it."""

    names_other_zones = True

    def __init__(
        self,
        directory: Directory,
        home: AuditedZone,
        namespace: str,
        answers: Answers,
        result: CheckResult,
        *,
        across_tenants: bool,
    ) -> None:
        super().__init__(directory.content(home.key))
        self._directory, self._home, self._namespace = directory, home, namespace
        self._answers, self._result, self._across_tenants = answers, result, across_tenants
        self._visits = 0
        # In a zone that another namespace owns, the next record of a chain can be anyone's.
        self.names_other_records = across_tenants or namespace == home.key.namespace

    def _is_visible(self, zone: AuditedZone) -> bool:
        return self._across_tenants or zone.key == self._home.key or zone.key.namespace == self._namespace

    def _zones_in_view(self, domain: str) -> list[AuditedZone]:
        if domain == self._home.domain:
            return [self._home]
        return [each for each in self._directory.zones_at(domain) if each.view == self._home.view]

    def _locate(self, name: str) -> tuple[AuditedZone | None, bool]:
        """Return the closest visible zone that encloses a name, and whether it is the one that answers for it."""
        is_closest = True
        for domain in (name, *ancestors(name)):
            zones = self._zones_in_view(domain)
            if len(zones) == 1 and self._is_visible(zones[0]):
                return zones[0], is_closest
            is_closest = is_closest and not zones
        return None, False

    def _locate_in_other_view(self, name: str, parent: AuditedZone | None) -> AuditedZone | None:
        """Return the zone below `parent` that clients reach for a name, if only one public Zone has that domain."""
        for domain in (name, *ancestors(name)):
            if parent is not None and domain == parent.domain:
                break
            if public := [each for each in self._directory.zones_at(domain) if each.uses_resolver]:
                return public[0] if len(public) == 1 else None
        return None

    @override
    def find_zone(self, name: str) -> ZoneContent | None:
        self._visits += 1 + name.count(".") // _LABELS_PER_VISIT
        if self._visits > MAX_NAMES_PER_RECORD:
            return None
        self._result.names.add(name)
        zone, is_closest = self._locate(name)
        may_be_elsewhere = self._across_tenants and (
            zone is None or self._directory.content(zone.key).is_delegated(name)
        )
        if may_be_elsewhere and (other := self._locate_in_other_view(name, zone)):
            zone, is_closest = other, True
        if zone is None or not is_closest:
            return None
        content = self._directory.content(zone.key)
        self._result.names.add(content.wildcard_for(name) or name)
        return content

    @override
    def ask_resolver(self, name: str, record_type: str) -> ChainEnd | None:
        answer = self._find_outside(name, record_type)
        if answer is None:
            self._result.is_conclusive = False
            zone, _ = self._locate(name)
            if zone is not None and zone.is_restricted:
                self._result.restricted += (name,)
        return answer

    def _find_outside(self, name: str, record_type: str) -> ChainEnd | None:
        if not self._home.uses_resolver or self._visits > MAX_NAMES_PER_RECORD:
            return None
        zone, is_closest = self._locate(name)
        if zone is not None:
            content = self._directory.content(zone.key)
            if is_closest and content.is_complete and not content.is_delegated(name):
                return None
            # A private zone, or one that is not delegated yet, looks empty to the resolver.
            apex = self._look_up(zone.domain, "NS")
            if apex is None or set(zone.name_servers).isdisjoint(apex.node.get("NS", ())):
                return None
        return self._look_up(name, record_type)

    def _look_up(self, name: str, record_type: str) -> ChainEnd | None:
        self._result.lookups.add(Lookup(name, record_type))
        return self._answers(self._namespace, Lookup(name, record_type))

    def find_referrer(self, dead_end: DeadEnd) -> _Edit | None:
        """Return the removal of the CNAME that points to a dead end, if the record's owner may know it."""
        zone, _ = self._locate(dead_end.referrer)
        record = self._directory.find_cname(zone.key, dead_end.referrer) if zone else None
        return _Edit(zone.key, record, record.values) if zone and record else None

    def advise_creation(self, dead_end: DeadEnd) -> str:
        """Say how to create the missing name. Returns an empty string if no visible zone can have it."""
        zone, _ = self._locate(dead_end.domain)
        if zone is None or zone.domain != dead_end.domain or zone.is_deleted or "`" in dead_end.name:
            return ""
        namespace = self._namespace if zone.key == self._home.key else zone.key.namespace
        missing = AuditedRecord(dead_end.name, "A", owner=ObjectKey(namespace, ""))
        return f"create it with `{format_command('add', zone.key, missing, 'ADDRESS')}`"

    @override
    def find_child(self, name: str, servers: Collection[str], *, with_keys: bool) -> ChildZone | None:
        # Name servers identify a zone at another provider. They do not identify a view, because views often share them.
        zones = self._zones_in_view(name)
        if not self._home.are_children_known:
            self._result.is_conclusive = False
        if not _served_by(zones, servers):  # While a zone moves, two providers have it.
            zones = self._zones_at_other_providers(name, servers) or zones
        child = None
        if len(zones) == 1 and self._is_visible(zone := zones[0]):
            title = f"Zone {zone.key}" if self.names_other_zones else f"the zone {name}"
            child = ChildZone(title, zone.name_servers, zone.key_tags, zone.ds)
        elif zones:
            child = ChildZone(f"the zone {name}")
        if not with_keys or (child is not None and child.key_tags is not None):
            return child
        answer = self.ask_resolver(name, "DNSKEY")
        if answer is None or answer.outcome is not Outcome.EXISTS or answer.starts_with_cname:
            return child
        ds = tuple(answer.node.get("DS", ()))
        return ChildZone(f"the zone {name}", key_tags=frozenset(each.split()[0] for each in ds), ds=ds)

    def _zones_at_other_providers(self, name: str, servers: Collection[str]) -> list[AuditedZone]:
        zones = filter(self._is_visible, self._directory.zones_at(name))
        others = (each for each in zones if not (each.is_hosted and self._home.is_hosted) and each.uses_resolver)
        return _served_by(others, servers)

    @override
    def lacks_zone(self, name: str, servers: Collection[str]) -> bool:
        serving = _served_by(self._zones_in_view(name), servers) or self._zones_at_other_providers(name, servers)
        if serving and all(each.is_deleted for each in serving):
            return True
        leads_here = self._home.is_hosted and set(servers).issubset(self._home.name_servers)
        if not leads_here or not self._home.are_children_known:
            return False
        return not self._zones_in_view(name) and not self._zones_at_other_providers(name, servers)


def _served_by(zones: Iterable[AuditedZone], servers: Collection[str]) -> list[AuditedZone]:
    return [each for each in zones if not set(each.name_servers).isdisjoint(servers)]


def audit(zones: Sequence[AuditedZone], answers: Answers = no_answers) -> list[AuditFinding]:
    """Return the findings for all records, including the dismissed ones."""
    directory = Directory(zones)
    keys = (record.owner for zone in zones for record in zone.records)
    return [finding for key in keys for finding in directory.check(key, answers).findings]


def audit_change(
    before: Sequence[AuditedZone],
    after: Sequence[AuditedZone],
    deleted: Collection[ObjectKey] = (),
    on_restricted: Callable[[str], object] = lambda _: None,
) -> tuple[list[AuditFinding], list[AuditFinding]]:
    """Return the findings for the records that a change writes, and the new findings for the others.

    The zones in `deleted` are in `after`, without records. The second list is for the author of the change, who has
    read all these zones, so it crosses namespaces. `on_restricted` gets each target of a written record that could not
    be checked, because the author may not read all of its zone.
    """
    old = {record.owner: record for zone in before for record in zone.records}
    kept = {record.owner: record for zone in after for record in zone.records}
    directory = _index_after_change(before, after, deleted, kept)
    written, broken = list[AuditFinding](), list[AuditFinding]()
    for key, record in kept.items():
        if old.get(key) != record:
            result = directory.check(key, guesses=True)
            written += result.findings
            for name in result.restricted:
                on_restricted(name)
        else:
            broken += directory.check(key, across_tenants=True).findings
    if broken:
        previous = Directory(before)
        vacated = {record.name for key, record in old.items() if key not in kept}
        broken = [_as_loss(each, vacated) for each in broken if not _was_found(each, previous)]
    return [each for each in written if not each.is_dismissed], [each for each in broken if not each.is_dismissed]


def _index_after_change(
    before: Sequence[AuditedZone],
    after: Sequence[AuditedZone],
    deleted: Collection[ObjectKey],
    kept: Collection[ObjectKey],
) -> Directory:
    """What a change deletes is known to be gone, even from a zone that can have records without a RecordSet."""
    directory = Directory(
        replace(each, is_complete=True, is_deleted=True) if each.key in deleted else each for each in after
    )
    for zone in before:
        if directory.zone(zone.key) is not None:
            directory.content(zone.key).vacated = frozenset(
                each.name for each in zone.records if each.owner not in kept
            )
    return directory


def _as_loss(finding: AuditFinding, vacated: Collection[str]) -> AuditFinding:
    """Reword a finding whose target the change removes. The usual advice would be to create that very target."""
    record, problem = finding.record, finding.problem
    if problem.dead_end is None or problem.dead_end.name not in vacated or problem.cause is Cause.LOOP:
        return finding
    name, command = problem.dead_end.name, ""
    if name not in record.targets:
        message, fix = f"it leads to {name}, which would be gone", f"first change the record that points at {name}"
    elif record.managed_by:
        message, fix = f"it would lose its target {name}", f"it is managed by {record.managed_by}, so change it there"
    else:
        command = _Edit(finding.zone, record, problem.remove).command
        message, fix = f"it would lose its target {name}", f"first point it elsewhere, or remove it with `{command}`"
    return replace(finding, problem=replace(problem, message=message, fix=fix), command=command)


def _was_found(finding: AuditFinding, previous: Directory) -> bool:
    earlier = previous.check(finding.record.owner, across_tenants=True).findings
    return any(
        (each.problem.cause, each.problem.remove) == (finding.problem.cause, finding.problem.remove) for each in earlier
    )


@dataclass(frozen=True, slots=True)
class _Edit:
    """The replacement of some of a record set's values."""

    zone: ObjectKey
    record: AuditedRecord
    remove: tuple[str, ...]
    add: tuple[str, ...] = ()

    @property
    def command(self) -> str:
        command = " && ".join(_build_commands(self))
        if len(command) > _MAX_COMMAND_CHARS or "`" in command:  # Backticks delimit the command in messages.
            return format_command("set", self.zone, self.record, "<values>")
        return command


def _advise(edit: _Edit, problem: Problem, scope: _TenantScope) -> tuple[str, str]:
    """Return the fix with its commands, and the command that changes the record at fault."""
    if not problem.remove:
        return problem.fix, ""
    dead_end = problem.dead_end
    # A record that merely leads to a broken CNAME is right, so the advice is about that CNAME.
    referrer = scope.find_referrer(dead_end) if dead_end else None
    culprit = referrer or edit
    if manager := culprit.record.managed_by:
        subject = "the record" if culprit.record is edit.record else f"the CNAME record of {culprit.record.name}"
        return f"{problem.advice}; {subject} is managed by {manager}, so change it there", ""
    if problem.cause is Cause.LOOP and referrer is not None:
        command = format_command("set", referrer.zone, replace(referrer.record, type="A"), "ADDRESS")
        return advise_ending_chain(f"`{command}`"), command
    if dead_end is None or problem.cause is Cause.LOOP:
        return f"{problem.fix}: `{edit.command}`", edit.command
    return _advise_dead_end(culprit, dead_end, scope)


def _advise_dead_end(removal: _Edit, dead_end: DeadEnd, scope: _TenantScope) -> tuple[str, str]:
    value, command, correction = removal.remove[0], removal.command, None
    if dead_end.similar and target_of(value) == dead_end.name:  # Otherwise, a DNAME or an alias lies between.
        command = replace(removal, add=(value.removesuffix(dead_end.name) + dead_end.similar,)).command
        correction = dead_end.similar, f"run `{command}`"
    kind = "alias" if removal.record.alias else removal.record.type
    last_resort = f"remove the {kind} record with `{removal.command}`"
    return advise_missing_target(correction, scope.advise_creation(dead_end), last_resort), command


def _build_commands(edit: _Edit) -> Iterator[str]:
    zone, record = edit.zone, edit.record
    added = [_format_argument(record, each) for each in edit.add]
    if record.alias:
        is_flattened = record.type == "CNAME"
        named = record if is_flattened else replace(record, type="ALIAS")
        yield format_command("set" if added else "delete", zone, named, *added)
        return
    if set(edit.remove).issuperset(record.values):
        yield format_command("set" if added else "delete", zone, record, *added)
        return
    if record.type == "CNAME":  # It has several values only with routing.
        yield format_command("set", zone, record, "<target>", "--routing", "off")
        return
    if added:  # The order keeps the record set from being empty.
        yield format_command("add", zone, record, *added)
    yield format_command("delete", zone, record, *(_format_argument(record, each) for each in edit.remove))


def format_command(verb: str, zone: ObjectKey, record: AuditedRecord, *arguments: str) -> str:
    """Return a `dns-api record` command for a record. The `arguments` are already quoted for a shell."""
    scope = ["--zone", str(zone)]
    if record.owner.namespace != zone.namespace:
        scope += ["-n", record.owner.namespace]
    return " ".join(["dns-api record", verb, shlex.quote(record.name), record.type, *arguments, *scope])


def _format_argument(record: AuditedRecord, value: str) -> str:
    if value in record.values and record.rdatas:
        return shlex.quote(format_rdata(RecordType(record.type).code, record.rdatas[record.values.index(value)]))
    if value == UNKNOWN_VALUE or not (value.isascii() and value.isprintable()):
        return "<value>"  # A shell rejects this, so it cannot be published by accident.
    if record.type == "CAA":
        flags, tag, text = value.split(" ", 2)
        return "<value>" if {'"', "\\"}.intersection(text) else shlex.quote(f'{flags} {tag} "{text}"')
    ends_with_name = bool(record.alias) or record.type in ("CNAME", *HOST_TYPES)
    return shlex.quote(f"{value}." if ends_with_name else value)
