"""CustomResourceDefinitions generated from the pydantic types."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from controllers.api.group import IMMUTABLE_MESSAGE, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.provider import ProviderSpec
from controllers.api.record_set import RecordSetSpec, RecordSetStatus
from controllers.api.record_withdrawal import (
    RECORD_WITHDRAWAL_WAIVERS,
    RECORD_WITHDRAWALS,
    RecordWithdrawalSpec,
    RecordWithdrawalStatus,
    RecordWithdrawalWaiverSpec,
    RecordWithdrawalWaiverStatus,
)
from controllers.api.schema import structural_schema
from controllers.api.sync_state import SYNC_STATES, SyncStateSpec
from controllers.api.update_key import UPDATE_KEYS, UpdateKeySpec, UpdateKeyStatus
from controllers.api.zone import ZoneSpec, ZoneStatus
from controllers.api.zone_class import ZoneClassSpec, ZoneClassStatus
from controllers.api.zone_history import ZONE_HISTORIES, ZoneHistorySpec
from controllers.api.zone_unit import ZoneUnitSpec, ZoneUnitStatus
from lib.base.model import Model
from lib.kube.objects import ResourceRef


@dataclass(frozen=True, slots=True)
class PrinterColumn:
    """An additional printer column. `wide` columns appear only with `-o wide`."""

    name: str
    path: str
    type: str = "string"
    wide: bool = False


@dataclass(frozen=True, slots=True)
class KindDefinition:
    """The inputs needed to generate the CRD of one kind.

    Attributes:
        strict: Whether the CRD's schema enforces all constraints on the spec. If not, the admission webhook enforces
            them, and reports all errors at once.
        immutable: The spec fields that cannot be changed, by dotted path.
        movable: The immutable fields that an entry of `spec.moves` overrides. The error message for an edit of such a
            field suggests a move.
        atomic: `spec` or `status`, if only one controller writes that section. `metadata.managedFields` then has one
            entry for the section, instead of one for every field and list item.
    """

    ref: ResourceRef
    description: str
    spec: type[Model]
    status: type[Model] | None
    columns: tuple[PrinterColumn, ...]
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ("dns",)
    strict: bool = True
    immutable: tuple[str, ...] = ()
    movable: tuple[str, ...] = ()
    atomic: tuple[str, ...] = ()
    selectable: tuple[str, ...] = ()
    """The spec fields that a field selector can name, by dotted path."""


def condition_column(kind: str) -> PrinterColumn:
    """Return a printer column that shows the status of a condition type."""
    return PrinterColumn(kind, f'.status.conditions[?(@.type=="{kind}")].status')


ACCEPTED, PROGRAMMED = condition_column("Accepted"), condition_column("Programmed")
# This JSONPath selects the conditions that are not True. A printer column shows only the first match, so a failing
# Accepted condition takes precedence over Programmed, which comes later in the list.
NOT_TRUE = '.status.conditions[?(@.status!="True")]'
AGE = PrinterColumn("Age", ".metadata.creationTimestamp", "date")
STATUS_COLUMNS = (
    PrinterColumn("Reason", f"{NOT_TRUE}.reason"),
    AGE,
    PrinterColumn("Message", f"{NOT_TRUE}.message", wide=True),
)
PROVIDER = PrinterColumn("Provider", ".spec.provider.name")
_MOVE_MESSAGE = "is immutable; to move the zone, add an entry to spec.moves or run `dns-api zone move ZONE`"

KINDS = (
    KindDefinition(
        PROVIDERS,
        "Provider describes a DNS provider: its versions, payload schemas and validation rules.",
        ProviderSpec,
        None,
        (PrinterColumn("Display", ".spec.display.name"), PrinterColumn("Versions", ".spec.versions[*].name"), AGE),
    ),
    KindDefinition(
        ZONE_CLASSES,
        "ZoneClass selects and configures the provider for a set of Zones, and controls which namespaces may use it.",
        ZoneClassSpec,
        ZoneClassStatus,
        (PROVIDER, PrinterColumn("Controller", ".spec.controllerName", wide=True), ACCEPTED, *STATUS_COLUMNS),
        strict=False,
        immutable=("provider", "controllerName"),
    ),
    KindDefinition(
        ZONES,
        "Zone declares a DNS zone.",
        ZoneSpec,
        ZoneStatus,
        (
            PrinterColumn("Domain", ".spec.domainName"),
            PrinterColumn("Provider", ".status.servedBy.provider"),
            PrinterColumn("Move", ".status.move.phase", wide=True),
            ACCEPTED,
            PROGRAMMED,
            *STATUS_COLUMNS,
        ),
        strict=False,
        immutable=("domainName", "zoneClassRef", "provider"),
        movable=("zoneClassRef", "provider"),
        selectable=("domainName", "catalog"),
    ),
    KindDefinition(
        RECORD_SETS,
        "RecordSet declares the DNS records of one name and type in a Zone.",
        RecordSetSpec,
        RecordSetStatus,
        (
            PrinterColumn("Zone", ".spec.zoneRef.name"),
            PrinterColumn("Type", ".spec.type"),
            PrinterColumn("Record", ".spec.name"),
            ACCEPTED,
            PROGRAMMED,
            *STATUS_COLUMNS,
        ),
        short_names=("rrset",),
        strict=False,
        immutable=("zoneRef", "provider", "type", "name"),
        atomic=("status",),
        selectable=("zoneRef.name", "type", "name"),
    ),
    KindDefinition(
        ZONE_UNITS,
        "ZoneUnit combines a Zone and its accepted RecordSets into the desired state for a provider, "
        "and records the provider's results. Only controllers write it.",
        ZoneUnitSpec,
        ZoneUnitStatus,
        (
            PrinterColumn("Domain", ".spec.zone.domainName"),
            PrinterColumn("Provider", ".spec.provider.name"),
            PrinterColumn("Part", ".spec.part", "integer"),
            PROGRAMMED,
            *STATUS_COLUMNS,
        ),
        immutable=("zone.ref", "zone.domainName", "provider.name", "part"),
        selectable=("zone.ref.name",),
    ),
    KindDefinition(
        RECORD_WITHDRAWALS,
        "RecordWithdrawal verifies that a name no longer resolves to an IP address, so that the address can be released.",
        RecordWithdrawalSpec,
        RecordWithdrawalStatus,
        (
            PrinterColumn("Zone", ".spec.zoneRef.name"),
            PrinterColumn("Record", ".spec.name"),
            PrinterColumn("Address", ".spec.address"),
            ACCEPTED,
            condition_column("Withdrawn"),
            condition_column("Ready"),
            *STATUS_COLUMNS,
        ),
        short_names=("rwd",),
        strict=False,
        immutable=("zoneRef", "provider", "name", "address"),
        selectable=("zoneRef.name",),
    ),
    KindDefinition(
        RECORD_WITHDRAWAL_WAIVERS,
        "RecordWithdrawalWaiver lets an operator release an IP address before its RecordWithdrawal is verified.",
        RecordWithdrawalWaiverSpec,
        RecordWithdrawalWaiverStatus,
        (
            PrinterColumn("Claim", ".spec.claimRef.name"),
            PrinterColumn("Address", ".spec.address"),
            PrinterColumn("Why", ".spec.reason", wide=True),
            ACCEPTED,
            *STATUS_COLUMNS,
        ),
        short_names=("rww",),
        strict=False,
        immutable=("claimRef", "specDigest", "address", "reason", "reservationRef"),
    ),
    KindDefinition(
        ZONE_HISTORIES,
        "ZoneHistory stores the recent changes to a Zone's records, for `dns-api zone history`. Only the manager writes it.",
        ZoneHistorySpec,
        None,
        (PrinterColumn("Revision", ".spec.revision", "integer"), PrinterColumn("Changed", ".spec.time"), AGE),
        categories=(),
    ),
    KindDefinition(
        SYNC_STATES,
        "SyncState stores what a directory declared at its last `dns-api sync`. Deleting it releases the records, which stay.",
        SyncStateSpec,
        None,
        (PrinterColumn("Directory", ".spec.name"), PrinterColumn("Zone", ".spec.zoneRef.name"), AGE),
        categories=(),
    ),
    KindDefinition(
        UPDATE_KEYS,
        "UpdateKey lets the holder of a TSIG key change records with dynamic updates (RFC 2136). The TSIG name is NAME.NAMESPACE.",
        UpdateKeySpec,
        UpdateKeyStatus,
        (PrinterColumn("Zone", ".spec.zoneRef.name"), ACCEPTED, *STATUS_COLUMNS),
        selectable=("zoneRef.name",),
    ),
)


def custom_resource_definitions() -> Iterator[dict[str, Any]]:
    """Yield the CustomResourceDefinition of every core kind, as apiextensions.k8s.io/v1 objects."""
    return (build_crd(kind) for kind in KINDS)


def build_crd(kind: KindDefinition) -> dict[str, Any]:
    ref = kind.ref
    names: dict[str, Any] = {
        "kind": ref.kind,
        "listKind": f"{ref.kind}List",
        "plural": ref.plural,
        "singular": ref.kind.lower(),
    }
    if kind.short_names:
        names["shortNames"] = list(kind.short_names)
    if kind.categories:
        names["categories"] = list(kind.categories)
    version: dict[str, Any] = {
        "name": ref.version,
        "served": True,
        "storage": True,
        "schema": {"openAPIV3Schema": _root_schema(kind)},
        "additionalPrinterColumns": [_printer_column(column) for column in kind.columns],
    }
    if kind.selectable:
        version["selectableFields"] = [{"jsonPath": f".spec.{path}"} for path in kind.selectable]
    if kind.status is not None:
        version["subresources"] = {"status": {}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{ref.plural}.{ref.group}"},
        "spec": {
            "group": ref.group,
            "names": names,
            "scope": "Namespaced" if ref.namespaced else "Cluster",
            "versions": [version],
        },
    }


def _root_schema(kind: KindDefinition) -> dict[str, Any]:
    spec = structural_schema(kind.spec, strict=kind.strict)
    spec["description"] = f"Desired state of the {kind.ref.kind}."
    for path in kind.immutable:
        _make_immutable(spec, path.split("."), _MOVE_MESSAGE if path in kind.movable else IMMUTABLE_MESSAGE)
    properties: dict[str, Any] = {
        "apiVersion": {"type": "string", "description": "Group and version of the object."},
        "kind": {"type": "string", "description": "Kind of the object."},
        "metadata": {"type": "object"},
        "spec": spec,
    }
    if kind.status is not None:
        properties["status"] = structural_schema(kind.status, strict=True)
        properties["status"]["description"] = f"Observed state of the {kind.ref.kind}. Written by controllers."
        if "conditions" in kind.status.model_fields and kind.ref != ZONE_UNITS:
            # Deployment tools that use kstatus treat an object without a status as healthy. With this default, a new
            # object has an outdated generation instead, and counts as in progress until a controller writes its status.
            properties["status"]["default"] = {"observedGeneration": 0}
    for name in kind.atomic:
        properties[name]["x-kubernetes-map-type"] = "atomic"
    return {"type": "object", "description": kind.description, "required": ["spec"], "properties": properties}


def _make_immutable(schema: dict[str, Any], path: list[str], message: str) -> None:
    *parents, name = path
    for parent in parents:
        schema = schema["properties"][parent]
    field = schema["properties"][name]
    field.setdefault("x-kubernetes-validations", []).append({"rule": "self == oldSelf", "message": message})
    if name not in schema.get("required", ()):
        schema.setdefault("x-kubernetes-validations", []).append(
            {"rule": f"has(self.{name}) == has(oldSelf.{name})", "message": f"{name} {message}"}
        )


def _printer_column(column: PrinterColumn) -> dict[str, Any]:
    out: dict[str, Any] = {"name": column.name, "type": column.type, "jsonPath": column.path}
    if column.wide:
        out["priority"] = 1
    return out
