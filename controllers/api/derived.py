"""Derived records, which a controller writes for what a source Zone has accepted, and whose record a RecordSet is.

A derived record is an ordinary RecordSet that keeps the *tenant* of its source. Where it is stored decides who consents:

- In the Zone's namespace, if that Zone asks for the records. They need no grant, and a label names their tenant.
- In the tenant's namespace, if the source asks. The Zone's grants then apply.

Tenants can write any label in their own namespace, so only the functions here may interpret these labels.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL, OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import DNSSEC_LABEL, GROUP
from controllers.api.include import INCLUDE_MANAGER, INCLUDED_FROM_ANNOTATION
from zonemodel.records import RecordType

if TYPE_CHECKING:  # Building the model would slow the start of `dns-api record list`.
    from controllers.api.record_set import RecordSet

TENANT_LABEL: Final = f"{GROUP}/tenant"
"""The label of a derived record that names the namespace whose record it is."""
DERIVED_FROM_ANNOTATION: Final = f"{GROUP}/derived-from"
"""The annotation of a derived record that names its source Zone."""
EXPORT_MARK: Final = "derived by dns-api from "
"""The start of a derived record's comment in a zone file."""


@dataclass(frozen=True, slots=True)
class Derivation:
    """One kind of derived record.

    Attributes:
        manager: The field manager of its RecordSets.
        label: The name and value of the label that marks them.
        is_stored_with_zone: Whether they are in the Zone's namespace, as opposed to the tenant's.
        types: Their record types, or None for any.
        source_annotation: The annotation that names their source Zone, if they have one.
        origin: Where they come from, for people. `{zone}` stands for the source Zone.
        hint: How to change one.
        gives_way: Whether they only fill a gap. Any other record set displaces one, without a conflict. They claim no
            hostname, dynamic updates do not see them, and the change guard leaves them to the guard of their source.
    """

    manager: str
    label: tuple[str, str]
    is_stored_with_zone: bool
    types: frozenset[RecordType] | None = None
    source_annotation: str | None = None
    origin: str = "Zone {zone}"
    hint: str = "change that Zone instead"
    gives_way: bool = False

    def find_source(self, annotations: Mapping[str, str]) -> str | None:
        """Return the name of the Zone that the RecordSet with these annotations comes from, if it records one."""
        return annotations.get(self.source_annotation) if self.source_annotation else None

    def describe_origin(self, namespace: str, annotations: Mapping[str, str]) -> str:
        """Return where the RecordSet with this namespace and these annotations comes from."""
        return self.origin.format(zone=f"{namespace}/{self.find_source(annotations) or ''}")


INCLUDED: Final = Derivation(
    INCLUDE_MANAGER,
    (MANAGED_BY_LABEL, INCLUDE_MANAGER),
    is_stored_with_zone=True,
    source_annotation=INCLUDED_FROM_ANNOTATION,
    hint="change it in that Zone, or override it by setting a record in this one",
)
WILDCARD: Final = Derivation(
    "dns-api-wildcard",
    (MANAGED_BY_LABEL, "dns-api-wildcard"),
    is_stored_with_zone=True,
    source_annotation=DERIVED_FROM_ANNOTATION,
    origin="a wildcard of Zone {zone}",
    hint="change the wildcard, or override it by setting a record at this name",
    gives_way=True,
)
REVERSE: Final = Derivation(
    "dns-api-reverse",
    (MANAGED_BY_LABEL, "dns-api-reverse"),
    is_stored_with_zone=True,
    types=frozenset({RecordType.PTR}),
    source_annotation=DERIVED_FROM_ANNOTATION,
    origin="an address in Zone {zone}",
    hint="change the address record, or override it by setting a PTR record",
    gives_way=True,
)
CHILD_DS: Final = Derivation(
    "dns-api-dnssec",
    (DNSSEC_LABEL, "ds"),
    is_stored_with_zone=False,
    types=frozenset({RecordType.DS}),
    source_annotation=DERIVED_FROM_ANNOTATION,
    origin="the delegation of Zone {zone}",
    hint="change the child zone instead",
)
DELEGATION: Final = Derivation(
    "dns-api-delegation",
    (MANAGED_BY_LABEL, "dns-api-delegation"),
    is_stored_with_zone=False,
    types=frozenset({RecordType.NS, RecordType.A, RecordType.AAAA}),
    source_annotation=DERIVED_FROM_ANNOTATION,
    origin="the delegation of Zone {zone}",
    hint="change the child zone instead",
)
DELEGATION_PREFIX: Final = "dns-api-delegation-"
"""The start of the object names of generated NS, glue and DS RecordSets."""
DERIVATIONS: Final = (INCLUDED, WILDCARD, REVERSE, CHILD_DS, DELEGATION)


def find_derivation(labels: Mapping[str, str], record_type: str, *, is_local: bool) -> Derivation | None:
    """Return how a RecordSet was derived, or None if it was not. `is_local` means that it is in its Zone's namespace."""
    for derivation in DERIVATIONS:
        name, value = derivation.label
        if labels.get(name) != value:
            continue
        is_in_place = is_local or not derivation.is_stored_with_zone
        if is_in_place and (derivation.types is None or record_type in derivation.types):
            return derivation
    return None


def derivation_of(claim: RecordSet) -> Derivation | None:
    """Return how a RecordSet was derived, or None if it was not."""
    return find_derivation(claim.meta.labels, claim.spec.type, is_local=_is_local(claim))


def is_generated_delegation(record_set_name: str, claim: RecordSet | None) -> bool:
    """Return whether an NS item was generated for a child Zone. `claim` is its RecordSet, unless that is missing."""
    if claim is None:
        return record_set_name.startswith(DELEGATION_PREFIX)
    return derivation_of(claim) is DELEGATION


def gives_way(claim: RecordSet | None) -> bool:
    """Return whether a RecordSet is a derived record that any other displaces. See `Derivation.gives_way`."""
    derivation = derivation_of(claim) if claim is not None else None
    return derivation is not None and derivation.gives_way


def has_endpoint_label(labels: Mapping[str, str]) -> bool:
    """Return whether a RecordSet is labeled as generated for a source, such as an Ingress."""
    return labels.get(MANAGED_BY_LABEL) == ENDPOINT_MANAGER


def has_source_beside_it(namespace: str, labels: Mapping[str, str]) -> bool:
    """Return whether a RecordSet was generated for a source, such as an Ingress, in its own namespace.

    A hand-written RecordSet cannot pass for one. Admission refuses to add these labels later, and the endpoint
    controller deletes a RecordSet that is created with them and has no source.
    """
    is_managed = has_endpoint_label(labels) and bool(labels.get(OWNER_NAME_LABEL))
    return is_managed and labels.get(OWNER_NAMESPACE_LABEL) == namespace


def source_of(claim: RecordSet) -> str | None:
    """Return the name of the Zone that a derived record comes from, if it records one."""
    derivation = derivation_of(claim)
    return derivation.find_source(claim.meta.annotations) if derivation else None


def included_from(claim: RecordSet | None) -> str | None:
    """Return the name of the Zone from which a RecordSet was copied into a view, or None if it is no such copy."""
    # A tenant can name any source on the other derived records, which are stored in its own namespace.
    if claim is None or derivation_of(claim) is not INCLUDED:
        return None
    return source_of(claim)


def tenant_of(claim: RecordSet, endpoint_namespaces: Collection[str] = ()) -> str:
    """Return the namespace whose record a RecordSet is. Every rule, budget and message must use this.

    The result is stored in the ZoneUnit, as `UnitRecordSet.tenant`. The RecordSets in `endpoint_namespaces` are
    generated for the endpoints of other namespaces.
    """
    meta = claim.meta
    # Whoever can write to the Zone's namespace already has every privilege in the zone. For those that reach beyond it,
    # see `UnitRecordSet.proven_tenant`.
    if TENANT_LABEL in meta.labels and _is_local(claim) and derivation_of(claim) is not None:
        return meta.labels[TENANT_LABEL] or meta.namespace
    if meta.namespace in endpoint_namespaces:
        return meta.labels.get(OWNER_NAMESPACE_LABEL) or meta.namespace
    return meta.namespace


def possible_tenants(claim: RecordSet) -> set[str]:
    """Return a RecordSet's namespace and any that it claims to act for. Use this only where a forgery gains nothing."""
    return {claim.meta.namespace, tenant_of(claim, (claim.meta.namespace,))}


def _is_local(claim: RecordSet) -> bool:
    return (claim.spec.zone_ref.namespace or claim.meta.namespace) == claim.meta.namespace


def is_for_source(claim: RecordSet) -> bool:
    """Return whether the endpoint controller manages a RecordSet."""
    return OWNER_NAME_LABEL in claim.meta.labels
