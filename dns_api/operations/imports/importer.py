"""Conversion of zone data to manifests. Records are validated with the admission rules, and every skip is reported."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from typing import Any, Final, override

import dns.name
import dns.rdatatype
import yaml

from controllers.api.derived import EXPORT_MARK, SOURCE_MARK
from controllers.api.group import DESCRIPTION
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.provider import parse_provider
from controllers.audit.records import record_set_warnings
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.core.webhook.claims import validate_record_set
from controllers.providers.registration import ProviderRegistration
from controllers.providers.shared.record_style import AliasRequest, UnsupportedAliasError, ZoneIdRequiredError
from controllers.providers.shared.source_zone import (
    ADDRESS_TYPES,
    Alias,
    RoutedSet,
    SetKey,
    SkippedRecordSet,
    SkipReason,
    SourceZone,
    type_name,
)
from dns_api.operations.change.admission import SharedNameRules, to_unit_item
from dns_api.operations.change.builder import (
    Apex,
    ImportTarget,
    ZoneImportError,
    build_record_set,
    build_zone_manifests,
    read_apex,
)
from dns_api.operations.change.occlusion import describe_barrier, index_zone_data
from dns_api.operations.change.rejection import explain_cause
from dns_api.operations.imports.lost_dots import find_lost_dots, find_meant_sets
from dns_api.operations.input.routing import routing_of
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.objects import at_active_place
from dns_api.operations.read.providers import find_registration
from dns_api.operations.read.store import Record
from dns_api.operations.zones.writers import Origin, SetName, Writer, describe_by_writer, find_writers
from lib.base.field import FieldError
from lib.base.text import pluralize
from lib.kube.objects import Manifest
from lib.zonemodel import rdtype
from lib.zonemodel.name import APEX, Fqdn, OwnerName, owner_fqdn, validate_domain_name
from lib.zonemodel.records import RecordType, decode_rrset
from lib.zonemodel.records.model import name_text
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import single_line

_SIGNER_TYPES: Final = frozenset(map(dns.rdatatype.from_text, ("RRSIG", "NSEC", "NSEC3", "NSEC3PARAM")))
_BIND_SIGNING_STATE: Final = 65534
_APEX_SIGNER_TYPES: Final = frozenset(
    {rdtype.DNSKEY, rdtype.CDS, rdtype.CDNSKEY, dns.rdatatype.ZONEMD, _BIND_SIGNING_STATE}
)
"""The types that belong to the signer in a signed zone, and are ordinary data otherwise."""
_PLACEHOLDER_SERVER: Final = "localhost"
_EXPORTED_SOURCE: Final = Writer(
    Origin.OTHER_WRITER, "a source of the exported zone", f'to import such a record, remove its comment "{SOURCE_MARK}"'
)


@dataclass(frozen=True, slots=True)
class ChangedRecordSet:
    """A record set that was adjusted to fit the provider."""

    name: str
    type: str
    detail: str


@dataclass(frozen=True, slots=True)
class RecordWarning:
    record: Record
    text: str

    @override
    def __str__(self) -> str:
        return f"{self.record}: {self.text}"


@dataclass(frozen=True, slots=True)
class ZoneImport:
    """The result of an import. `over_limit` counts valid record sets that were omitted because of the limit.

    `signer_sets` are the names and types that were left out because signing generates them. For `assumptions` and
    `gap`, see `SourceZone`. `left_alone` has the record sets of other writers and of ownership tracking. Leaving those
    out loses nothing, so they do not count as skipped. `meant_sets` are the names and types that the source would have
    if its owner names had not lost their trailing dot. `record_warnings` are those of the `warnings` that admission
    repeats in the same words.
    """

    domain: Fqdn
    zone_manifests: tuple[Manifest, ...]
    record_sets: tuple[Manifest, ...]
    apex: Apex
    skipped: tuple[SkippedRecordSet, ...]
    changed: tuple[ChangedRecordSet, ...]
    warnings: tuple[str, ...]
    over_limit: int
    gap: str
    assumptions: tuple[str, ...] = ()
    signer_sets: frozenset[tuple[str, str]] = frozenset()
    is_fragment: bool = False
    left_alone: Mapping[SetName, Writer] = field(default_factory=dict)
    meant_sets: frozenset[tuple[str, str]] = frozenset()
    record_warnings: tuple[RecordWarning, ...] = ()

    @property
    def manifests(self) -> tuple[Manifest, ...]:
        """All manifests, in apply order. Those of a fragment must not replace the existing Zone."""
        return self.record_sets if self.is_fragment else self.zone_manifests + self.record_sets

    @property
    def relative_warnings(self) -> list[str]:
        """The warnings about records, with relative names. Admission uses that form if the Zone does not exist yet."""
        return [f"{each.record.name} {each.record.type}: {each.text}" for each in self.record_warnings]

    @property
    def is_exact(self) -> bool:
        """Whether no record set was skipped or changed, and nothing was guessed."""
        return not (self.skipped or self.changed or self.assumptions)


def zone_domain(zone: SourceZone) -> Fqdn:
    """Return the zone's domain name. Raises ZoneImportError if it is not a valid `spec.domainName`."""
    domain = name_text(zone.origin)
    if problem := validate_domain_name(domain):
        raise ZoneImportError(f"cannot import zone {domain}: spec.domainName {problem}")
    return Fqdn(domain)


def import_zone(zone: ZoneData | SourceZone, target: ImportTarget, limit: int | None = None) -> ZoneImport:
    """Convert a zone to manifests, with at most `limit` RecordSets in file order.

    Raises ZoneImportError if the domain name is invalid or the requested ZoneClass cannot be built.
    """
    source = SourceZone.from_zone(zone) if isinstance(zone, ZoneData) else zone
    result = _Importer(source, target).run(limit)
    return _with_disabled(result, source.disabled, target, limit) if source.disabled else result


def _with_disabled(result: ZoneImport, source: SourceZone, target: ImportTarget, limit: int | None) -> ZoneImport:
    """Add a source's disabled record sets. They hold no names, so each type is converted alone and conflicts with none."""
    types = sorted({each.rdtype for each in source.rrsets})
    parts = [
        replace(source, aliases=[], rrsets=[each for each in source.rrsets if each.rdtype == code]) for code in types
    ]
    manifests, skipped, changed = list(result.record_sets), list(result.skipped), list(result.changed)
    served_names = {each["metadata"]["name"] for each in manifests}
    for part in (*parts, replace(source, rrsets=[])):
        converted = _Importer(part, target).run(None)
        skipped += (each for each in converted.skipped if each not in source.skipped)  # The reader has reported those.
        changed += converted.changed
        for manifest in converted.record_sets:
            if manifest["metadata"]["name"] in served_names:
                manifest["metadata"]["name"] += "-disabled"
            manifests.append(Record(manifest, result.domain).with_disabled(True).manifest)
    imported = tuple(manifests[:limit])
    over_limit = result.over_limit + len(manifests) - len(imported)
    return replace(result, record_sets=imported, skipped=tuple(skipped), changed=tuple(changed), over_limit=over_limit)


def _external_provider() -> ProviderRegistration:
    from controllers.providers.external.registration import EXTERNAL  # Slow to import, and rarely needed.

    return EXTERNAL


@cache
def _load_contract(name: str, version: str) -> Contract:
    """Compiling a contract costs as much as converting a small zone, and one command can convert hundreds."""
    provider = find_registration(name) or _external_provider()
    ref = ProviderRef(name=name, version=version)
    contract = ContractCache().resolve(parse_provider(provider.provider_manifest()), ref)
    if not isinstance(contract, Contract):
        raise ZoneImportError(contract.message)
    return contract


class _Importer:
    def __init__(self, source: SourceZone, target: ImportTarget) -> None:
        self._source = source
        self._target = target
        self._domain = zone_domain(source)
        self._data = ZoneData(source.origin, tuple(source.rrsets))
        self._occlusion = index_zone_data(self._data)
        self._skipped = list(source.skipped)
        self._warnings = list(source.warnings)
        self._assumptions = list(source.assumptions)
        self._changed: list[ChangedRecordSet] = []
        provider = find_registration(target.provider.name)
        if provider is None:
            self._warnings.append(f"{target.provider.name} is not built in, so its own rules are not checked")
        self._provider = provider or _external_provider()
        self._style = self._provider.records
        ref = target.provider if provider else self._provider.binding.provider
        self._contract = _load_contract(ref.name, ref.version)
        self._same_provider = target.provider.name == source.provider
        self._adopted_id = target.adopted_id or (source.zone_id if self._same_provider else None)
        self._adopts = bool(self._adopted_id or self._provider.finds_zones_by_domain)
        # The records that are adopted are those of the source, so converting one would change it at the provider.
        self._is_in_place = self._same_provider and self._adopts
        if self._is_in_place and source.zone_id:
            self._assumptions = [f"{each} (the existing records stay as they are)" for each in self._assumptions]
        self._left_alone = self._find_left_alone()
        self._apex = self._read_apex()
        self._zone_manifests = self._build_zone_manifests()

    @cached_property
    def _existing_ttls(self) -> set[tuple[str, str, int | None]]:
        return {(each.name, each.type, each.ttl) for each in self._target.records or ()}

    def _find_left_alone(self) -> dict[SetName, Writer]:
        """Return the record sets that get no RecordSet because of who writes them.

        A copy at another provider needs the records of other writers too. The lines of a fragment are the user's choice.
        """
        source, target = self._source, self._target
        in_source = find_writers(source, target.records, target.owner_id)
        left = {key: writer for key, writer in in_source.items() if writer.origin is Origin.BOOKKEEPING}
        if not self._adopts or source.is_fragment:
            return left
        if target.listing is not None:
            at_provider = find_writers(target.listing, target.records, target.owner_id)
        else:  # The source may be a listing or an export of the same zone, unless it names another provider.
            at_provider = in_source if source.provider in (None, target.provider.name) else {}
        others = {key: each for key, each in at_provider.items() if each.origin is Origin.OTHER_WRITER}
        others = {key: writer for key, writer in others.items() if key in in_source}
        if target.owner_id is None:  # Any of the owners may be the installation that the manifests are for.
            for text, _ in describe_by_writer({key: each for key, each in others.items() if each.owner_id}):
                self._warnings.append(f"{text}; apply their manifests only to the installation that has this ID")
            others = {key: each for key, each in others.items() if not each.owner_id}
        return left | others

    def _is_left_alone(self, owner: str, kind: str) -> bool:
        return (owner_fqdn(OwnerName(owner), self._domain), kind) in self._left_alone

    def _read_apex(self) -> Apex:
        apex = read_apex(self._data).with_name_servers(self._target.name_servers)
        if self._target.with_class and not apex.parameters["nameServers"]:
            self._warnings.append(
                f"the source has no apex NS records, so the ZoneClass names {_PLACEHOLDER_SERVER}; set --name-server"
            )
            return Apex(apex.serial, {**apex.parameters, "nameServers": [{"name": _PLACEHOLDER_SERVER}]})
        return apex

    def _build_zone_manifests(self) -> tuple[Manifest, ...]:
        manifests = tuple(build_zone_manifests(self._domain, self._apex, self._target))
        if self._target.adopted_id and not self._provider.record_adoption:
            raise ZoneImportError(f"{self._target.provider.name} cannot adopt the records of a file; omit --adopt-zone")
        if self._target.adopted_id and self._provider.finds_zones_by_domain:
            raise ZoneImportError(f"{self._target.provider.name} finds a zone by its domain; omit --adopt-zone")
        if self._adopted_id and self._provider.zone_adoption_key:
            manifests[-1]["spec"]["adoption"] = {self._provider.zone_adoption_key: self._adopted_id}
        return manifests

    def run(self, limit: int | None) -> ZoneImport:
        source = self._source
        rrsets, signatures = _split_signer_data(self._data)
        if signatures:
            self._warnings.append(
                "signatures are not imported; use `dns-api dnssec import`, or remove the parent's DS records before you switch"
            )
        converted = [*map(self._convert_rrset, rrsets), *map(self._convert_alias, source.aliases)]
        converted += map(self._convert_routed, source.routed)
        importable = self._drop_conflicts([each for each in converted if each], self._zone_manifests[-1])
        # The readable values of a record set with an unreadable line would replace all of the values that are served.
        skipped = {(each.name, each.type) for each in self._skipped}
        importable = [each for each in importable if (each["spec"]["name"], each["spec"]["type"]) not in skipped]
        imported = importable[:limit]
        record_warnings = tuple(
            RecordWarning(Record(each, self._domain), text)
            for each in imported
            for text in record_set_warnings(each, self._domain)
        )
        self._warnings += map(str, record_warnings)
        keys = {(each["spec"]["name"], each["spec"]["type"]) for each in imported}
        return ZoneImport(
            self._domain,
            self._zone_manifests,
            tuple(imported),
            self._apex,
            tuple(each for each in dict.fromkeys(self._skipped) if not self._is_left_alone(each.name, each.type)),
            tuple(each for each in dict.fromkeys(self._changed) if (each.name, each.type) in keys),
            tuple(dict.fromkeys(self._warnings)),
            len(importable) - len(imported),
            source.gap,
            tuple(dict.fromkeys([*self._assumptions, *find_lost_dots(source)])),
            frozenset((source.relative(each.owner), type_name(each.rdtype)) for each in signatures),
            source.is_fragment,
            self._left_alone,
            find_meant_sets(source),
            record_warnings,
        )

    def _skip(self, owner: str, kind: str, reason: SkipReason, detail: str) -> None:
        self._skipped.append(SkippedRecordSet(owner, kind, reason, detail))

    def _convert_rrset(self, rrset: RRset) -> Manifest | None:
        owner, kind = self._source.relative(rrset.owner), RecordType.from_code(rrset.rdtype)
        if owner == APEX and rrset.rdtype in (rdtype.SOA, rdtype.NS):
            return None
        if kind is None:
            detail = "the type is obsolete, or is generated when a zone is signed"
            self._skip(owner, type_name(rrset.rdtype), SkipReason.TYPE, detail)
            return None
        try:
            body = decode_rrset(kind, rrset.rdatas)
        except ValueError as error:
            self._skip(owner, kind, SkipReason.VALUE, str(error))
            return None
        return self._admit(rrset, kind, {"ttl": rrset.ttl_s, **body}, kind)

    def _convert_alias(self, alias: Alias) -> Manifest | None:
        if alias.type not in ADDRESS_TYPES:
            return self._copy_target(alias)
        owner = self._source.relative(alias.owner)
        zone = at_active_place(self._target.zone.manifest) if self._target.zone else self._zone_manifests[-1]
        if self._adopted_id:
            zone = {**zone, "spec": {**zone["spec"], **self._zone_manifests[-1]["spec"]}}
        try:
            fields = self._style.build_alias(AliasRequest(alias.type, alias.target, alias.ttl_s, zone, alias.settings))
        except UnsupportedAliasError as error:
            reason = SkipReason.ZONE_ID if isinstance(error, ZoneIdRequiredError) else SkipReason.ALIAS
            self._skip(owner, alias.type, reason, str(error))
            return None
        kind = RecordType(fields.pop("type"))
        if kind is not alias.type and owner != APEX:
            self._changed.append(ChangedRecordSet(owner, kind, f"the alias becomes a {kind}"))
        kept = fields.get("options", {}).get("alias", {})
        if dropped := [name for name, value in alias.settings.items() if value is True and name not in kept]:
            self._warnings.append(f"{owner} {kind}: alias settings not imported: {', '.join(dropped)}")
        # A source that stores an alias as a flattened CNAME has its settings there.
        key = alias.owner, alias.type
        source_type = (
            alias.type if key in self._source.comments or key in self._source.provider_fields else RecordType.CNAME
        )
        return self._admit(RRset(alias.owner, alias.type.code, 0, ()), kind, fields, source_type)

    def _convert_routed(self, routed: RoutedSet) -> Manifest | None:
        return self._admit(RRset(routed.owner, routed.type.code, 0, ()), routed.type, routed.spec_fields, routed.type)

    def _copy_target(self, alias: Alias) -> Manifest | None:
        """Replace an alias of a type other than A and AAAA with the records that it stands for."""
        owner = self._source.relative(alias.owner)
        if self._is_in_place:
            detail = f"only A and AAAA aliases can be managed; this one stays as it is, and follows {alias.target}"
            self._skip(owner, alias.type, SkipReason.ALIAS, detail)
            return None
        for each in self._source.rrsets:
            if each.rdtype == alias.type.code and name_text(each.owner) == alias.target:
                self._changed.append(ChangedRecordSet(owner, alias.type, f"the alias becomes a copy of {alias.target}"))
                return self._convert_rrset(RRset(alias.owner, each.rdtype, each.ttl_s, each.rdatas))
        self._skip(
            owner, alias.type, SkipReason.ALIAS, f"the zone has no {alias.type} records at {alias.target} to copy"
        )
        return None

    def _admit(
        self, rrset: RRset, kind: RecordType, fields: Mapping[str, Any], source_type: RecordType
    ) -> Manifest | None:
        """Build a RecordSet, unless admission would reject it. The source has its settings under `source_type`."""
        owner, target = self._source.relative(rrset.owner), self._target
        if self._is_left_alone(owner, type_name(rrset.rdtype)):
            return None
        comment = single_line(self._source.comments.get((rrset.owner, source_type), ""))
        if SOURCE_MARK in comment:  # A copy would keep the source from getting its name, and outlive the source.
            self._left_alone[owner_fqdn(owner, self._domain), kind] = _EXPORTED_SOURCE
            return None
        fields = self._adapt(owner, kind, fields, (rrset.owner, source_type))
        manifest = build_record_set(owner, kind, fields, target.zone_name, target.namespace, target.provider)
        if comment:
            manifest["metadata"]["annotations"] = {DESCRIPTION: comment}
        name = owner_fqdn(owner, self._domain)
        if barrier := self._occlusion.find_hiding(name, kind):
            self._skip(owner, kind, SkipReason.OCCLUDED, describe_barrier(barrier, name))
        elif errors := validate_record_set(manifest, None, self._contract, self._domain):
            reason = _skip_reason(errors[0], owner, kind) if rrset.rdatas else SkipReason.ALIAS
            if routing_of(fields):
                reason = SkipReason.ROUTING
            _, detail = explain_cause(errors[0].field, errors[0].message, Record(manifest, self._domain))
            self._skip(owner, kind, reason, detail)
        elif self._is_in_place and (error := self._style.find_error(to_unit_item(manifest), self._domain)):
            self._skip(owner, kind, SkipReason.ROUTING if routing_of(fields) else SkipReason.VALUE, f"spec.{error}")
        else:
            return manifest
        return None

    def _adapt(self, owner: OwnerName, kind: RecordType, fields: Mapping[str, Any], key: SetKey) -> dict[str, Any]:
        """Add the source's settings if they are meant for this provider, and otherwise report their loss."""
        adapted, specific = dict(fields), self._source.provider_fields.get(key, {})
        if self._same_provider:
            adapted |= specific
        elif options := specific.get("options"):
            if options.get("proxied"):
                self._changed.append(ChangedRecordSet(owner, kind, "no longer proxied, so the origin becomes public"))
            if dropped := ", ".join(sorted(options.keys() - {"ttl", "proxied"})):
                self._assumptions.append(f"{owner} {kind}: options of {self._source.provider} not imported: {dropped}")
        if self._adopts and self._provider.record_adoption:
            adapted["adoption"] = dict(self._provider.record_adoption)

        ttl_s, style = adapted.get("ttl"), self._style
        if ttl_s is None:
            return adapted
        if ttl_s == style.automatic_ttl_s:
            return adapted | {"ttl": None, "options": {**adapted.get("options", {}), **style.automatic_ttl_options}}
        if self._is_in_place:  # Admission decides whether the record is managed with this TTL, or is skipped.
            return adapted
        allowed_s = min(max(ttl_s, style.min_ttl_s), style.max_ttl_s)
        # Some plans allow a lower TTL. A record that has it already keeps it, as when its export is imported again.
        if allowed_s == ttl_s or (owner, kind, ttl_s) in self._existing_ttls:
            return adapted
        self._changed.append(ChangedRecordSet(owner, kind, f"TTL {ttl_s} becomes {allowed_s}"))
        return adapted | {"ttl": allowed_s}

    def _drop_conflicts(self, manifests: Sequence[Manifest], zone: Manifest) -> list[Manifest]:
        """Apply the rules for record sets that share a name. Delegations win and CNAMEs lose."""
        rules = SharedNameRules(self._contract, zone)
        by_name: dict[str, list[Manifest]] = {}
        for manifest in sorted(manifests, key=lambda each: {"NS": -1, "CNAME": 1}.get(each["spec"]["type"], 0)):
            spec = manifest["spec"]
            others = by_name.setdefault(spec["name"], [])
            if manifest in others:  # A and AAAA aliases can become the same CNAME.
                continue
            for other in others:
                if error := rules.find_conflict(manifest, other):
                    detail = f"conflicts with {other['spec']['type']}: {error}"
                    self._skip(spec["name"], spec["type"], SkipReason.CONFLICT, detail)
                    break
            else:
                others.append(manifest)
        return [each for each in manifests if any(each is kept for kept in by_name[each["spec"]["name"]])]


def _split_signer_data(zone: ZoneData) -> tuple[list[RRset], list[RRset]]:
    """Return the record sets that people maintain, and those that were generated by signing the zone."""
    is_signed = any(each.rdtype == rdtype.RRSIG for each in zone.rrsets)
    data, generated = [], []
    for rrset in zone.rrsets:
        is_apex_state = is_signed and rrset.owner == zone.origin and rrset.rdtype in _APEX_SIGNER_TYPES
        if rrset.rdtype in _SIGNER_TYPES or is_apex_state:
            generated.append(rrset)
        else:
            data.append(rrset)
    return data, generated


def _skip_reason(field_error: FieldError, owner: OwnerName, record_type: RecordType) -> SkipReason:
    if field_error.field != "spec.name":
        return {"spec.type": SkipReason.TYPE, "spec.ttl": SkipReason.TTL}.get(field_error.field, SkipReason.VALUE)
    if record_type is RecordType.CNAME and owner == APEX:
        return SkipReason.APEX_CNAME
    if record_type is RecordType.NS and (owner == "*" or owner.startswith("*.")):
        return SkipReason.WILDCARD_DELEGATION
    return SkipReason.NAME


def format_problems(result: ZoneImport) -> Iterator[str]:
    """Yield one line per warning and per skipped or changed record set."""
    yield from (f"warning: {each}" for each in (*result.assumptions, *result.warnings))
    yield from (f"skipped: {each.name} {each.type}: {each.reason}; {each.detail}" for each in result.skipped)
    yield from (f"changed: {text}" for text in _describe_changed(result))
    yield from _describe_left_alone(result)


def list_warnings(result: ZoneImport) -> list[str]:
    """Return the problems other than skipped record sets, for a page that has a heading for warnings."""
    return [*result.assumptions, *result.warnings, *_describe_changed(result), *_describe_left_alone(result)]


def _describe_changed(result: ZoneImport) -> Iterator[str]:
    return (f"{changed.name} {changed.type}: {changed.detail}" for changed in result.changed)


def _describe_left_alone(result: ZoneImport) -> Iterator[str]:
    for text, writer in describe_by_writer(result.left_alone):
        yield f"left alone: {text}" + (f"; {escape_line(writer.takeover)}" if writer.takeover else "")


def format_derived_warning(result: ZoneImport) -> Iterator[str]:
    """Warn about derived records that become manifests. Only the API server knows whether their zone derives them."""
    comments = (each["metadata"].get("annotations", {}).get(DESCRIPTION, "") for each in result.record_sets)
    if count := sum(each.startswith(EXPORT_MARK) for each in comments):
        yield (
            f"warning: the source marks {pluralize(count, 'record set')} as derived, and manifests do not follow their "
            "origin; to import into a zone that derives them, use --apply"
        )


def format_summary(result: ZoneImport, verb: str, removed_values: int = 0) -> Iterator[str]:
    """Yield the totals. `verb` says what happened to the record sets, such as "converted"."""
    removed = f", {pluralize(removed_values, 'value')} removed" if removed_values else ""
    yield f"{result.domain}: {pluralize(len(result.record_sets), 'record set')} {verb}{removed}"
    if result.skipped:
        yield f"skipped: {pluralize(len(result.skipped), 'record set')}"
        for reason, count in sorted(Counter(each.reason for each in result.skipped).items()):
            yield f"  {count:>7,}  {reason}"
    if result.changed:
        yield f"changed: {pluralize(len(result.changed), 'record set')}"
    if result.over_limit:
        yield f"omitted because of --limit: {pluralize(result.over_limit, 'record set')}"


def format_apex(result: ZoneImport, zone_class: NamespacedRef) -> Iterator[str]:
    """Format the SOA and apex NS records as ZoneClass parameters. Only name the ZoneClass if the manifests include it."""
    if not result.apex.parameters["nameServers"]:
        return
    serial = "" if result.apex.serial is None else f" (serial {result.apex.serial})"
    yield f"The SOA and NS records of {result.domain}{serial} are configured in ZoneClass {zone_class.name}."
    if any(each["kind"] == "ZoneClass" for each in result.zone_manifests):
        return
    yield "Equivalent parameters for the hosted provider:"
    text = yaml.safe_dump({"parameters": dict(result.apex.parameters)}, sort_keys=False)
    yield from (f"  {line}" for line in text.splitlines())


def format_header_comment(result: ZoneImport, source: str, zone_class: NamespacedRef) -> str:
    lines = [
        f"Zone {result.domain}, converted from {source}.",
        "",
        *format_summary(result, "converted"),
        "",
        *format_apex(result, zone_class),
    ]
    return "".join(f"# {line}".rstrip() + "\n" for line in lines)
