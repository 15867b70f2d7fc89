"""Conversion of Zone and RecordSet manifests to zone data."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.derived import EXPORT_MARK, find_derivation
from controllers.api.group import DESCRIPTION, GROUP, HOSTED_ZONES, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.move import place_name
from controllers.api.server_group import PRIVATE_GROUP
from controllers.providers.hosted.config import CONTROLLER_NAME
from controllers.providers.hosted.parameters import ZoneHeader
from kube.objects import ReadOnlyManifest
from operations.change.builder import ApexError, head_from_parameters, head_from_server_names
from operations.read.objects import at_active_place
from operations.read.published import assemble_zone
from zonemodel.field import Field, FieldError, require_integer, require_string
from zonemodel.hosted_zone import HostedRecordSet, HostedZoneSpec, Transfer
from zonemodel.name import Fqdn, OwnerName, owner_fqdn, to_wire, validate_domain_name, validate_name_length
from zonemodel.records import MAX_TTL_S, RecordType, validate_body, validate_owner_field, validate_type
from zonemodel.records.model import CoreValidation, ToggleState
from zonemodel.rrset import ZoneData
from zonemodel.snapshot import Snapshot, rrsets
from zonemodel.zonefile.codec import format_zone_file, single_line, with_comment

_KINDS: Final = frozenset({ZONES.kind, RECORD_SETS.kind, ZONE_CLASSES.kind, HOSTED_ZONES.kind})
ALIAS_WARNING: Final = "`dns-api zone import` reads the ALIAS lines, but most name servers cannot load them"
_WORD: Final = re.compile(r"[A-Za-z0-9_.*/\\-]+")


class ZoneExportError(ValueError):
    """Manifests that do not form a valid zone. The message has one error per line."""


@dataclass(frozen=True, slots=True)
class ExportOptions:
    """The Zone to export, with optional name server and serial overrides."""

    zone_name: str | None = None
    namespace: str | None = None
    server_names: tuple[str, ...] = ()
    serial: int | None = None
    aliases: bool = True


@dataclass(frozen=True, slots=True)
class ZoneExport:
    """An exported zone, with a message for each skipped object. `aliases` and `disabled` are lines for the zone file."""

    zone: ZoneData
    record_sets: int
    skipped: tuple[str, ...]
    aliases: tuple[str, ...] = ()
    disabled: tuple[str, ...] = ()

    def format_file(self) -> str:
        return format_zone_file(self.zone) + "".join(f"{line}\n" for line in (*self.aliases, *self.disabled))


def export_zone(manifests: Sequence[ReadOnlyManifest], options: ExportOptions, now_s: int) -> ZoneExport:
    """Export the selected Zone. Raises ZoneExportError.

    `now_s` is used as the serial if neither the options nor a HostedZone provide one.
    """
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
    disabled = []
    for manifest in manifests:
        if _belongs_to_zone(manifest, zone) and Field("", manifest).at("spec.disabled").value is True:
            disabled.append(single_line(f"; disabled: {_text(manifest, 'spec.name')} {_text(manifest, 'spec.type')}"))
        elif reason := _skip_reason(manifest, zone, options):
            skipped.append(reason)
        elif _belongs_to_zone(manifest, zone):
            (aliases if _alias_target(manifest) else members).append(manifest)
    # The values of a RecordSet with routing are exported, but the file must not pass for a complete copy.
    skipped += (
        f"{_label(each)}: a zone file cannot express its routing" for each in (*members, *aliases) if _is_routed(each)
    )
    record_sets = _record_sets(members, domain)
    comments = {
        (to_wire(owner_fqdn(OwnerName(parsed.name), domain)), parsed.type.code): (_comment(manifest),)
        for manifest, parsed in zip(members, record_sets, strict=True)
    }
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
    return ZoneExport(
        data, len(record_sets) + len(aliases), tuple(skipped), tuple(_format_aliases(aliases)), tuple(disabled)
    )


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
    comment = annotations.get(DESCRIPTION, "")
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
    return ZoneExport(data, len(data.rrsets), ())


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


def _record_sets(members: Sequence[ReadOnlyManifest], domain: Fqdn) -> tuple[HostedRecordSet, ...]:
    """Validate and convert RecordSet manifests. Raises ZoneExportError."""
    errors = [
        f"{_label(member)}: {field_error}"
        for member in members
        for field_error in _validate_spec(Field("", member).child("spec"), domain)
    ]
    if errors:
        raise ZoneExportError("\n".join(errors))
    by_name: dict[str, list[ReadOnlyManifest]] = {}
    for member in members:
        siblings = by_name.setdefault(_text(member, "spec.name"), [])
        if (other := next((claim for claim in siblings if _conflicts(claim, member)), None)) is not None:
            detail = f"{_text(other, 'spec.type')} and {_text(member, 'spec.type')} at {_text(member, 'spec.name')}"
            raise ZoneExportError(f"{_label(other)} and {_label(member)} conflict: {detail}")
        siblings.append(member)
    return tuple(HostedRecordSet.model_validate(member["spec"]) for member in members)


def _conflicts(one: ReadOnlyManifest, other: ReadOnlyManifest) -> bool:
    """Return whether two RecordSets at the same name have the same type or include a CNAME."""
    types = _text(one, "spec.type"), _text(other, "spec.type")
    return types[0] == types[1] or RecordType.CNAME in types


def _validate_spec(spec: Field, domain: Fqdn) -> Iterator[FieldError]:
    """Apply the admission rules, except the TXT character check, which some Providers disable."""
    name, kind = spec.child("name"), spec.child("type")
    yield from require_string(name, "a name relative to the zone")
    yield from validate_owner_field(name)
    yield from validate_type(kind)
    yield from require_integer(spec.child("ttl"), 1, MAX_TTL_S)
    yield from validate_body(spec, _validation_toggle)
    if name.text and (problem := validate_name_length(OwnerName(name.text), domain)):
        yield name.error(f"a name that fits in the zone; {problem}")


def _validation_toggle(validation: CoreValidation) -> ToggleState:
    return ToggleState.OFF if validation is CoreValidation.FORBID_TXT_NON_PRINTABLE_ASCII else ToggleState.ON


def _skip_reason(manifest: ReadOnlyManifest, zone: ReadOnlyManifest, options: ExportOptions) -> str | None:
    """Return the reason to report for skipping an object, if any."""
    kind = str(manifest.get("kind"))
    if kind not in _KINDS:
        return f"{_label(manifest)}: this kind cannot be exported"
    if kind != RECORD_SETS.kind:
        return None
    if not _belongs_to_zone(manifest, zone):
        return f"{_label(manifest)}: belongs to the Zone {_text(manifest, 'spec.zoneRef.name')}"
    if _text(manifest, "metadata.deletionTimestamp"):
        return f"{_label(manifest)}: is being deleted"
    has_values = any(Field("", manifest).child("spec").child(each).present for each in ("a", "aaaa", "cname"))
    if _is_routed(manifest) and not has_values and not _alias_target(manifest):
        return f"{_label(manifest)}: a zone file cannot express its routing between aliases"
    if (target := _alias_target(manifest)) and not options.aliases:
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
