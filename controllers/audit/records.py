"""Conversion of Zones and RecordSets to the audit's input, and the check of one RecordSet on its own."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from controllers.api.condition import ConditionType, is_condition_true
from controllers.api.derived import derivation_of
from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.group import DISMISS_ANNOTATION
from controllers.api.meta import as_mapping
from controllers.api.proxy import is_proxied, is_unproxied_tunnel, read_proxy_decision
from controllers.api.server_group import group_of_zone
from controllers.api.traits import traits_of
from controllers.api.transfer_limit import find_transfer_problem
from controllers.api.zone import Zone
from controllers.api.zone_tree import Servers
from controllers.audit.findings import AuditedRecord, AuditedZone
from lib.base.field import Field
from lib.kube.objects import ObjectKey
from lib.zonemodel.audit import CHECKED_TYPES, MAX_CHECKED_VALUES, Problem, Scope, check_record, format_value
from lib.zonemodel.chain import ZoneContent
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP
from lib.zonemodel.name import APEX, Fqdn, OwnerName, owner_fqdn, to_wire
from lib.zonemodel.records import RecordBodies, RecordType, encode_bodies, parse_bodies
from lib.zonemodel.records.model import name_text

if TYPE_CHECKING:  # Building the model would slow the record commands.
    from controllers.api.record_set import RecordSet

"""The causes, separated by commas, that are not reported for a RecordSet."""
_NOTHING: Final = frozenset[str]()


def is_audited(zone: Zone) -> bool:
    """Return whether a Zone speaks for its domain. Anyone can create one that is then rejected."""
    is_accepted = is_condition_true(zone.status.conditions, ConditionType.ACCEPTED)
    return not zone.deleting and (is_accepted or bool(zone.status.name_servers))


def read_zone(zone: Zone, server_group: str | None = None) -> AuditedZone:
    """Return a Zone without its records. `server_group` replaces the one in its status."""
    spec, group = zone.spec, group_of_zone(zone) if server_group is None else server_group
    view = Servers.of_zone(zone, group)
    is_declared = (
        traits_of(spec.provider.name).has_only_declared_records and spec.secondary is None and not spec.catalog
    )
    servers = tuple(each.rstrip(".").lower() for each in zone.status.name_servers)
    dnssec = Field("", zone.status.provider.data if zone.status.provider else None).child("dnssec")
    key_tags = frozenset(str(key.child("tag").value) for key in dnssec.child("keys").items())
    return AuditedZone(
        zone.key,
        spec.domain_name,
        view=view,
        is_hosted=view.is_hosted,
        is_complete=is_declared and bool(servers),
        included=ObjectKey(zone.key.namespace, spec.include.name) if spec.include else None,
        uses_resolver=group == DEFAULT_SERVER_GROUP,
        name_servers=servers,
        key_tags=key_tags if is_declared and servers else None,
        ds=tuple(each.text for each in reversed(list(dnssec.child("ds").items())) if each.text),
    )


def read_record_set(claim: RecordSet, domain: str) -> AuditedRecord:
    """Convert a parsed RecordSet."""
    spec, meta = claim.spec, claim.meta
    record = _read(claim.key, domain, OwnerName(spec.name), spec.type, spec, spec.options)
    derivation = derivation_of(claim) if meta.labels else None
    if derivation is not None:
        managed_by = derivation.describe_origin(meta.namespace, meta.annotations)
    else:
        managed_by = meta.labels.get(MANAGED_BY_LABEL, "")
    return _with_metadata(record, meta.annotations, managed_by)


def read_manifest(manifest: Mapping[str, Any], domain: str, managed_by: str = "") -> AuditedRecord:
    """Convert a valid RecordSet. This parses only the bodies that the audit reads."""
    spec, metadata = manifest["spec"], manifest.get("metadata") or {}
    kind, bodies = RecordType(spec["type"]), None
    if kind in CHECKED_TYPES:
        with suppress(ValueError):
            bodies = parse_bodies(spec)
    key = ObjectKey(metadata.get("namespace") or "", metadata.get("name") or "")
    record = _read(key, domain, spec["name"], kind, bodies, spec.get("options"))
    return _with_metadata(record, metadata.get("annotations") or {}, managed_by)


def parse_dismissed(annotations: Mapping[str, str]) -> frozenset[str]:
    text = annotations.get(DISMISS_ANNOTATION, "")[:1024]
    return frozenset(text.replace(",", " ").split()) if text else _NOTHING


def _with_metadata(record: AuditedRecord, annotations: Mapping[str, str], managed_by: str) -> AuditedRecord:
    dismissed = parse_dismissed(annotations)
    if not dismissed and not managed_by:
        return record
    return replace(record, dismissed=dismissed, managed_by=ascii(managed_by[:200])[1:-1])


def _read(
    key: ObjectKey, domain: str, name: OwnerName, kind: RecordType, bodies: RecordBodies | None, options: object
) -> AuditedRecord:
    rdatas: tuple[bytes, ...] = ()
    if bodies is not None and kind in CHECKED_TYPES:
        with suppress(ValueError):  # An alias has no body.
            # One more than is checked shows that the list is incomplete.
            rdatas = encode_bodies(bodies, kind)[: MAX_CHECKED_VALUES + 1]
    values, alias = tuple(format_value(kind, kind.code, each) for each in rdatas), ""
    settings = Field("", options)
    if options:
        alias = _normalize(settings.at("alias.dnsName").text)
    if options and settings.child("routing").present:
        # Each client gets only some of the values, so the rules for a whole record set do not apply.
        values = tuple(dict.fromkeys((*values, *_routed_targets(settings)))) if kind is RecordType.CNAME else ()
    is_flattened = kind is RecordType.CNAME and (name == APEX or settings.child("proxied").value is True)
    if is_flattened and len(values) == 1:
        alias = values[0]
    fqdn = owner_fqdn(name, Fqdn(domain)) if domain else name
    kept = rdatas if values and kind in ("TXT", "CAA") else ()
    return AuditedRecord(fqdn, kind, values, alias, owner=key, rdatas=kept)


def _routed_targets(options: Field) -> Iterator[str]:
    routing = options.child("routing")
    for policy in sorted(routing.names()):
        for member in list(routing.child(policy).items())[:MAX_CHECKED_VALUES]:
            if target := _normalize(member.text or member.child("value").text):
                yield target


def _normalize(name: str | None) -> str:
    """Return a name from a provider's options in the audit's form, or an empty string if it is invalid."""
    with suppress(ValueError):
        return name_text(to_wire(name)) if name else ""
    return ""


def check_alone(record: AuditedRecord, domain: str) -> list[Problem]:
    """Return the problems that show without knowing any other record."""
    zone = ZoneContent(domain, is_complete=False)
    zone.add(*record.entry)
    return check_record(record, Scope(zone), record.dismissed)


def record_set_warnings(manifest: Mapping[str, Any], domain: str | None) -> list[str]:
    """Return a few warnings at most for a valid RecordSet. `domain` is None if its Zone does not exist."""
    try:
        record = read_manifest(manifest, domain or "")
        if not domain:  # Its name is relative, so it must not be compared with targets.
            record = replace(record, name=f"{record.name}.")
        warnings = [f"{each.message}; {each.advice}" for each in check_alone(record, domain or "")]
        return [*warnings, *_transfer_warnings(manifest["spec"]), *_tunnel_warnings(manifest)]
    except Exception as error:  # noqa: BLE001 - a defect in the audit must not block an edit
        return [describe_failure(error)]


def _transfer_warnings(spec: Mapping[str, Any]) -> Iterator[str]:
    provider = (spec.get("provider") or {}).get("name", "")
    with suppress(ValueError):  # A Provider can turn off the validation of a body.
        bodies = parse_bodies(spec)
        if problem := find_transfer_problem(provider, RecordType(spec["type"]), bodies, spec.get("options")):
            yield f"the record set {problem.clause}; {problem.owner_fix}"


def _tunnel_warnings(manifest: Mapping[str, Any]) -> Iterator[str]:
    spec = manifest["spec"]
    if spec["type"] != RecordType.CNAME or spec.get("disabled"):
        return
    fields = Field("spec", spec)
    target, provider = fields.at("cname.target").text or "", fields.at("provider.name").text or ""
    decision = read_proxy_decision(as_mapping(Field("", manifest).at("status.provider.data").value))
    if is_unproxied_tunnel(target, provider, is_proxied=is_proxied(spec.get("options"), decision)):
        fix = "turn the proxy on" if traits_of(provider).has_proxy else "use the application's address in this zone"
        yield f"the target is a Cloudflare Tunnel, which works only if Cloudflare proxies the record; {fix}"


def describe_failure(error: Exception) -> str:
    """Return the warning that replaces the audit's findings. It omits the error's text, which can quote other records."""
    return f"the audit failed with {type(error).__name__}, so this change was not checked; please report this as a bug"
