"""Conversion of Zone and RecordSet manifests to zone data."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import groupby
from typing import Final

from pydantic import ValidationError

from controllers.api.derived import EXPORT_MARK, SOURCE_MARK, find_derivation, has_endpoint_label
from controllers.api.endpoint_group import source_endpoint
from controllers.api.group import DESCRIPTION, GROUP, HOSTED_ZONES, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.move import place_name
from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.server_group import PRIVATE_GROUP
from controllers.api.traits import traits_of
from controllers.providers.cloudflare.live_zone import AUTO_TTL_S, Settings
from controllers.providers.hosted.config import CONTROLLER_NAME
from controllers.providers.hosted.parameters import ZoneHeader
from dns_api.operations.change.builder import ApexError, head_from_parameters, head_from_server_names
from dns_api.operations.imports.formats import cloudflare
from dns_api.operations.read.conditions import find_condition, is_current, is_waiting_fallback
from dns_api.operations.read.held import is_held_deletion
from dns_api.operations.read.objects import at_active_place
from dns_api.operations.read.published import assemble_zone
from dns_api.operations.read.store import Record
from lib.base.field import Field
from lib.base.text import pluralize
from lib.kube.objects import ReadOnlyManifest
from lib.zonemodel.hosted_zone import HostedRecordSet, HostedZoneSpec, Transfer
from lib.zonemodel.name import APEX, Fqdn, to_wire, validate_domain_name
from lib.zonemodel.records import RecordType
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.snapshot import Snapshot, rrsets
from lib.zonemodel.zonefile.budget import DISABLED_PREFIX
from lib.zonemodel.zonefile.codec import format_zone_file, single_line, with_comment

_KINDS: Final = frozenset({ZONES.kind, RECORD_SETS.kind, ZONE_CLASSES.kind, HOSTED_ZONES.kind})
_UNKNOWN_PROVIDER: Final = {"name": "unknown", "version": "v1"}
_INCOMPLETE: Final = "a zone file needs its values and its TTL"
_WORD: Final = re.compile(r"[A-Za-z0-9_.*/\\-]+")


class ZoneExportError(ValueError):
    """Manifests that do not form a valid zone. The message has one error per line."""


@dataclass(frozen=True, slots=True)
class ExportOptions:
    """The Zone to export, with optional name server and serial overrides.

    `unmanaged` has the hand-made record sets that only the zone's provider has, or is None if they are unknown.
    `of_others` has those of other writers. `is_stored` says that the manifests come from the API server, so that their
    status describes them.
    """

    zone_name: str | None = None
    namespace: str | None = None
    server_names: tuple[str, ...] = ()
    serial: int | None = None
    aliases: bool = True
    unmanaged: Sequence[str] | None = None
    of_others: Sequence[str] = ()
    is_stored: bool = False


@dataclass(frozen=True, slots=True)
class ZoneExport:
    """An exported zone, with a message for each skipped object.

    Attributes:
        aliases: The ALIAS lines for the zone file.
        omitted: Comment lines for the record sets that are disabled, wait for a source, or consist only of a routing policy.
        has_settings: Whether comments have Cloudflare's settings, which every line of a record set needs.
        notice: A warning that the provider has, or may have, further records. The file starts with it too.
    """

    zone: ZoneData
    skipped: tuple[str, ...]
    aliases: tuple[str, ...] = ()
    omitted: tuple[str, ...] = ()
    has_settings: bool = False
    notice: str = ""

    @property
    def alias_warning(self) -> str:
        """A warning if the file has aliases, which are not standard, or else an empty string."""
        if self.aliases:
            return "`dns-api zone import` reads the ALIAS lines, but most name servers cannot load them"
        if any((each.owner, each.rdtype) == (self.zone.origin, RecordType.CNAME.code) for each in self.zone.rrsets):
            return (
                "`dns-api zone import` and Cloudflare read CNAMEs at the apex, but most name servers cannot load them"
            )
        return ""

    def format_file(self) -> str:
        records = format_zone_file(self.zone, repeats_comments=self.has_settings)
        heading = f"; {self.notice}\n" if self.notice else ""
        return heading + records + "".join(f"{line}\n" for line in (*self.aliases, *self.omitted))


def export_zone(manifests: Sequence[ReadOnlyManifest], options: ExportOptions, now_s: int) -> ZoneExport:
    """Export the selected Zone. Raises ZoneExportError.

    `now_s` is used as the serial if neither the options nor a HostedZone provide one.
    """
    try:
        return _export(manifests, options, now_s)
    except ValidationError:
        if not options.is_stored:
            raise
        # A RecordSet is malformed despite its status. The admission rules name it.
        return _export(manifests, replace(options, is_stored=False), now_s)


def _export(manifests: Sequence[ReadOnlyManifest], options: ExportOptions, now_s: int) -> ZoneExport:
    zone = _select_zone(manifests, options)
    domain = Fqdn(_text(zone, "spec.domainName"))
    if problem := validate_domain_name(domain):
        raise ZoneExportError(f"{_label(zone)}: spec.domainName {domain!r} {problem}")
    # A manifest from a file can lack what an export does not need, so it is not parsed as a Zone.
    if "secondary" in zone["spec"] or zone["spec"].get("catalog"):
        return _export_published(manifests, zone, options)
    header = _find_header(manifests, zone, domain, options)
    skipped = []
    members: list[ReadOnlyManifest] = []
    aliases: list[ReadOnlyManifest] = []
    for manifest in manifests:
        if _belongs_to_zone(manifest, zone) and (_is_disabled(manifest) or is_waiting_fallback(manifest)):
            continue
        if reason := _skip_reason(manifest, zone, options):
            skipped.append(reason)
        elif _belongs_to_zone(manifest, zone):
            (aliases if _alias_target(manifest) else members).append(manifest)
    # The values of a RecordSet with routing are exported, but the file must not pass for a complete copy.
    skipped += (
        f"{_label(each)}: a zone file cannot express its routing" for each in (*members, *aliases) if _is_routed(each)
    )
    records = []
    for record in _to_records(members, zone, domain, is_stored=options.is_stored):
        if _has_values_and_ttl(record):
            records.append(record)
        else:
            skipped.append(f"{_label(record.manifest)}: {_INCOMPLETE}")
    record_sets = tuple(map(_to_record_set, records))
    comments = {(to_wire(each.fqdn), each.type.code): (_comment_with_settings(each),) for each in records}
    snapshot = Snapshot(
        domain,
        _serial(manifests, zone, options, now_s),
        header.soa,
        header.name_servers,
        header.transfer,
        "",
        {"": record_sets},
    )
    data = ZoneData(to_wire(domain), tuple(rrsets(snapshot)), comments=comments)
    of_zone = [each for each in manifests if _belongs_to_zone(each, zone)]
    omitted = _format_disabled(of_zone, zone, domain, options, skipped)
    omitted += _format_omitted(each for each in of_zone if not _is_disabled(each))
    return ZoneExport(
        data,
        tuple(skipped),
        tuple(_format_aliases(aliases)),
        (*omitted, *(f"; not managed by dns-api: {each}" for each in (*(options.unmanaged or ()), *options.of_others))),
        has_settings=any(map(_has_settings, records)),
        notice=_describe_unmanaged(zone, options.unmanaged),
    )


def _describe_unmanaged(zone: ReadOnlyManifest, unmanaged: Sequence[str] | None) -> str:
    if unmanaged:
        return f"this file lacks {pluralize(len(unmanaged), 'record set')} that only the provider has"
    with suppress(ValueError):
        zone = at_active_place(zone)
    if unmanaged is None and not traits_of(_text(zone, "spec.provider.name")).has_only_declared_records:
        return "this file has only the records that dns-api manages; the provider may have others"
    return ""


def _format_disabled(
    members: Iterable[ReadOnlyManifest],
    zone: ReadOnlyManifest,
    domain: Fqdn,
    options: ExportOptions,
    skipped: list[str],
) -> list[str]:
    """Return the comment lines from which an import restores disabled record sets. Append any loss to `skipped`."""
    disabled = [each for each in members if _is_disabled(each) and not _text(each, "metadata.deletionTimestamp")]
    disabled.sort(key=lambda each: (_name_and_type(each), _key(each)[0] != _key(zone)[0], _key(each)))
    lines: list[str] = []
    for _, same in groupby(disabled, _name_and_type):
        # Disabled RecordSets can share a name and type. An import would merge their values, so it reads only the first.
        for index, manifest in enumerate(same):
            try:
                records = _format_record_set(manifest, zone, domain, options)
            except ZoneExportError as error:
                skipped += str(error).splitlines()
                records = [_name_and_type(manifest)]
            if _is_routed(manifest) and not _has_only_routing(manifest):
                skipped.append(f"{_label(manifest)}: a zone file cannot express its routing")
            lines += (("; also disabled: " if index else DISABLED_PREFIX) + each for each in records)
    return lines


def format_lines(record: Record, zone: ReadOnlyManifest) -> list[str]:
    """Return the lines with which a zone file declares a stored RecordSet. Raises ZoneExportError."""
    lines = _format_record_set(record.manifest, zone, record.domain, ExportOptions(is_stored=True))
    return [DISABLED_PREFIX + each for each in lines] if record.disabled else lines


def _format_record_set(
    manifest: ReadOnlyManifest, zone: ReadOnlyManifest, domain: Fqdn, options: ExportOptions
) -> list[str]:
    """Return the lines that one RecordSet would have if it were served. Raises ZoneExportError."""
    if _alias_target(manifest):
        return list(_format_aliases([manifest]))
    if _has_only_routing(manifest):
        raise ZoneExportError(f"{_label(manifest)}: a zone file cannot express its routing between aliases")
    (record,) = _to_records([manifest], zone, domain, is_stored=options.is_stored)
    if not _has_values_and_ttl(record):
        raise ZoneExportError(f"{_label(manifest)}: {_INCOMPLETE}")
    rrset = RRset(to_wire(record.fqdn), record.type.code, record.ttl or AUTO_TTL_S, tuple(record.rdatas))
    comments = {(rrset.owner, rrset.rdtype): (_comment_with_settings(record),)}
    text = format_zone_file(ZoneData(to_wire(domain), (rrset,), comments=comments), repeats_comments=True)
    _origin, *lines = text.splitlines()
    return lines


def _has_values_and_ttl(record: Record) -> bool:
    """A third-party Provider can make both fields optional."""
    return bool(record.rdatas and (record.ttl or record.has_automatic_ttl))


def _name_and_type(manifest: ReadOnlyManifest) -> str:
    return single_line(f"{_text(manifest, 'spec.name')} {_text(manifest, 'spec.type')}")


def _format_omitted(members: Iterable[ReadOnlyManifest]) -> Iterator[str]:
    for manifest in members:
        subject = _name_and_type(manifest)
        if is_waiting_fallback(manifest):
            yield f"; fallback for a source: {subject}"
        elif _has_only_routing(manifest):
            yield f"; routing not exported: {subject}"


def _to_record_set(record: Record) -> HostedRecordSet:
    return HostedRecordSet.model_validate(record.manifest["spec"] | {"ttl": record.ttl or AUTO_TTL_S})


def _has_settings(record: Record) -> bool:
    return bool(traits_of(record.provider_name).has_proxy)


def _comment_with_settings(record: Record) -> str:
    """Return a record's comment, followed by the settings that the record has at Cloudflare."""
    comment = _comment(record.manifest)
    if not _has_settings(record):
        return cloudflare.format_comment(Settings(comment=comment))  # A comment can look like a setting.
    settings = Settings(
        auto_ttl=record.has_automatic_ttl,
        proxied=record.is_proxied if record.type in PROXIABLE_TYPES else None,
        tags=tuple(record.options.get("tags") or ()),
        comment=comment,
        others=("cf-flatten-cname",) if record.observed.flattened else (),
    )
    return cloudflare.format_comment(settings)


def _format_aliases(aliases: Sequence[ReadOnlyManifest]) -> Iterator[str]:
    """Yield `NAME TTL IN ALIAS TARGET [KEY=VALUE ...]`. A TTL of 0 means that the alias has none of its own."""
    types: dict[tuple[str, str], list[str]] = {}
    for manifest in aliases:
        spec = manifest["spec"]
        settings = dict(spec["options"]["alias"])
        target = settings.pop("dnsName").removesuffix(".")
        pairs = [(name, str(value).lower() if isinstance(value, bool) else value) for name, value in settings.items()]
        words = [
            spec.get("name"),
            spec.get("type"),
            spec.get("ttl", 0),
            target,
            *(each for pair in pairs for each in pair),
        ]
        if not all(each == "@" or _WORD.fullmatch(str(each)) for each in words):
            raise ZoneExportError(
                f"{_label(manifest)}: the alias has a name or setting that a zone file cannot contain"
            )
        line = f"{spec['name']} {spec.get('ttl', 0)} IN ALIAS {target}."
        line += "".join(f" {name}={value}" for name, value in sorted(pairs))
        types.setdefault((line, _comment(manifest)), []).append(spec["type"])
    for (line, comment), kinds in sorted(types.items()):
        # Like other tools, we read a plain ALIAS as both A and AAAA.
        yield with_comment(f"{line} type={kinds[0]}" if len(kinds) == 1 else line, comment)


def _is_routed(manifest: ReadOnlyManifest) -> bool:
    return Field("", manifest).at("spec.options.routing").present


def _has_only_routing(manifest: ReadOnlyManifest) -> bool:
    """Return whether all members of a RecordSet's routing policy are aliases, so that the RecordSet has no values."""
    if not _is_routed(manifest) or _alias_target(manifest):
        return False
    return not any(Field("", manifest).child("spec").child(each).present for each in ("a", "aaaa", "cname"))


def _is_disabled(manifest: ReadOnlyManifest) -> bool:
    return Field("", manifest).at("spec.disabled").value is True


def _alias_target(manifest: ReadOnlyManifest) -> str:
    return _text(manifest, "spec.options.alias.dnsName")


def _comment(manifest: ReadOnlyManifest) -> str:
    """Return the comment of a record. That of a derived one tells an import that it is not the zone's own."""
    metadata = Field("", manifest).child("metadata")
    labels, annotations = (_text_map(metadata.child(each)) for each in ("labels", "annotations"))
    namespace = _text(manifest, "metadata.namespace")
    is_local = _text(manifest, "spec.zoneRef.namespace") in ("", namespace)
    if derivation := find_derivation(labels, _text(manifest, "spec.type"), is_local=is_local):
        return EXPORT_MARK + derivation.describe_origin(namespace, annotations)
    if has_endpoint_label(labels):
        return f"{SOURCE_MARK} in namespace {source_endpoint(labels, annotations).namespace or namespace}"
    comment = annotations.get(DESCRIPTION) or _text(manifest, "spec.options.comment")
    return "" if comment.startswith(EXPORT_MARK) else comment


def _text_map(field: Field) -> dict[str, str]:
    entries = field.value if isinstance(field.value, Mapping) else {}
    return {name: value for name, value in entries.items() if isinstance(value, str)}


def _export_published(
    manifests: Sequence[ReadOnlyManifest], zone: ReadOnlyManifest, options: ExportOptions
) -> ZoneExport:
    """Export a secondary or catalog zone, whose records are only in its HostedZones."""
    if options.server_names or options.serial is not None:
        raise ZoneExportError(f"{_label(zone)} is exported as it is served; omit --name-server and --serial")
    manifest = _find(manifests, HOSTED_ZONES.kind, _place_key(zone))
    if manifest is None:
        raise ZoneExportError(f"{_label(zone)} has no RecordSets of its own, and its HostedZone is not available")
    try:
        data = assemble_zone(manifest, [each for each in manifests if _is_kind(each, HOSTED_ZONES.kind)])
    except ValueError as error:
        raise ZoneExportError(f"{_label(manifest)}: {error}") from error
    return ZoneExport(data, ())


def _select_zone(manifests: Sequence[ReadOnlyManifest], options: ExportOptions) -> ReadOnlyManifest:
    zones = [each for each in manifests if _is_kind(each, ZONES.kind)]
    found = [
        each
        for each in zones
        if options.zone_name in {None, _text(each, "metadata.name")}
        and options.namespace in {None, _text(each, "metadata.namespace")}
    ]
    if len(found) == 1:
        return found[0]
    names = ", ".join(sorted(_label(each) for each in zones)) or "none"
    expected = "one Zone" if options.zone_name is None else f"the Zone {options.zone_name}"
    raise ZoneExportError(
        f"expected {expected}, but the manifests contain: {names}; select one with --zone and --namespace"
    )


def _find_header(
    manifests: Sequence[ReadOnlyManifest], zone: ReadOnlyManifest, domain: Fqdn, options: ExportOptions
) -> ZoneHeader:
    try:
        if options.server_names:
            return head_from_server_names(options.server_names, domain)
        hosted = _find_hosted_zone(manifests, zone)
        if hosted is not None and hosted.soa is not None and hosted.name_servers:
            return ZoneHeader(domain, hosted.soa, hosted.name_servers, hosted.transfer or Transfer())
        zone_class = _find(manifests, ZONE_CLASSES.kind, _class_key(zone)) or {}
        if _text(zone_class, "spec.controllerName") == CONTROLLER_NAME:
            return head_from_parameters(zone_class["spec"].get("parameters") or {}, domain)
        names = [str(each.value) for each in Field("", zone).at("status.nameServers").items()]
        if names:
            return head_from_server_names(names, domain)
        if _text(zone, "status.provider.data.zoneType") == PRIVATE_GROUP:
            return head_from_server_names(["ns.invalid"], domain)  # It has none, but a zone file needs one.
    except ApexError as error:
        raise ZoneExportError(f"{_label(zone)}: {error}") from error
    raise ZoneExportError(
        f"{_label(zone)}: no name servers found; add its ZoneClass to the manifests or use --name-server"
    )


def _find_hosted_zone(manifests: Sequence[ReadOnlyManifest], zone: ReadOnlyManifest) -> HostedZoneSpec | None:
    found = _find(manifests, HOSTED_ZONES.kind, _place_key(zone))
    return None if found is None else HostedZoneSpec.model_validate(found["spec"])


def _serial(manifests: Sequence[ReadOnlyManifest], zone: ReadOnlyManifest, options: ExportOptions, now_s: int) -> int:
    if options.serial is not None:
        return options.serial
    hosted = _find_hosted_zone(manifests, zone)
    return now_s % 2**32 if hosted is None or hosted.serial is None else hosted.serial


def _to_records(
    members: Sequence[ReadOnlyManifest], zone: ReadOnlyManifest, domain: Fqdn, *, is_stored: bool
) -> list[Record]:
    """Return the RecordSets, which must pass the admission rules. Raises ZoneExportError.

    Those rules take longer to load than an export takes. They are skipped if the controller has accepted every RecordSet.
    """
    with suppress(ValueError):
        zone = at_active_place(zone)
    # A manifest from a file can lack what an export does not need.
    provider = zone["spec"].get("provider") or _UNKNOWN_PROVIDER
    records = [Record({**each, "spec": {"provider": provider, **each["spec"]}}, domain) for each in members]
    if not (is_stored and all(map(_is_accepted, members))):
        from dns_api.operations.imports.export_checks import find_problems

        if problems := find_problems(records, provider, domain, _label):
            raise ZoneExportError("\n".join(problems))
    return records


def _is_accepted(manifest: ReadOnlyManifest) -> bool:
    condition = find_condition(manifest, "Accepted")
    return condition is not None and condition.get("status") == "True" and is_current(manifest, condition)


def _skip_reason(manifest: ReadOnlyManifest, zone: ReadOnlyManifest, options: ExportOptions) -> str | None:
    """Return the reason to report for skipping an object, if any."""
    kind = str(manifest.get("kind"))
    if kind not in _KINDS:
        return f"{_label(manifest)}: this kind cannot be exported"
    if kind != RECORD_SETS.kind:
        return None
    if not _belongs_to_zone(manifest, zone):
        return f"{_label(manifest)}: belongs to the Zone {_text(manifest, 'spec.zoneRef.name')}"
    if _text(manifest, "metadata.deletionTimestamp") and not is_held_deletion(manifest):  # That one is still served.
        return f"{_label(manifest)}: is being deleted"
    if _has_only_routing(manifest):
        return f"{_label(manifest)}: a zone file cannot express its routing between aliases"
    # Cloudflare's form of an alias is a CNAME at the apex.
    flattened_target = _text(manifest, "spec.cname.target") if _text(manifest, "spec.name") == APEX else ""
    if (target := _alias_target(manifest) or flattened_target) and not options.aliases:
        return f"{_label(manifest)}: a standard zone file cannot express its alias to {target}"
    for each in Field("", manifest).at("status.conditions").items():
        if each.child("type").text == "Accepted" and each.child("status").text == "False":
            return f"{_label(manifest)}: not accepted, {each.child('reason').text}"
    return None


def _belongs_to_zone(manifest: ReadOnlyManifest, zone: ReadOnlyManifest) -> bool:
    if not _is_kind(manifest, RECORD_SETS.kind):
        return False
    namespace = _text(manifest, "spec.zoneRef.namespace") or _text(manifest, "metadata.namespace")
    return (namespace, _text(manifest, "spec.zoneRef.name")) == _key(zone)


def _find(manifests: Iterable[ReadOnlyManifest], kind: str, key: tuple[str, str]) -> ReadOnlyManifest | None:
    return next((manifest for manifest in manifests if _is_kind(manifest, kind) and _key(manifest) == key), None)


def _is_kind(manifest: ReadOnlyManifest, kind: str) -> bool:
    group = str(manifest.get("apiVersion")).partition("/")[0]
    return manifest.get("kind") == kind and (group == GROUP or group.endswith(f".{GROUP}"))


def _place_key(zone: ReadOnlyManifest) -> tuple[str, str]:
    namespace, name = _key(zone)
    return namespace, place_name(name, Field("", zone).at("status.move.place").integer)


def _class_key(zone: ReadOnlyManifest) -> tuple[str, str]:
    try:
        zone = at_active_place(zone)
    except ValueError as error:
        raise ZoneExportError(f"{_label(zone)} has spec.moves, but is malformed; use --name-server") from error
    namespace = _text(zone, "spec.zoneClassRef.namespace") or _text(zone, "metadata.namespace")
    return namespace, _text(zone, "spec.zoneClassRef.name")


def _key(manifest: ReadOnlyManifest) -> tuple[str, str]:
    return _text(manifest, "metadata.namespace"), _text(manifest, "metadata.name")


def _label(manifest: ReadOnlyManifest) -> str:
    namespace, name = _key(manifest)
    return f"{manifest.get('kind')} {namespace}/{name}" if namespace else f"{manifest.get('kind')} {name}"


def _text(manifest: ReadOnlyManifest, path: str) -> str:
    """Return the string at a dotted path, or an empty string."""
    return Field("", manifest).at(path).text or ""
