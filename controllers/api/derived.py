"""Recognize derived records, and decide which tenant a RecordSet belongs to.

A derived record is a RecordSet that a controller writes because of another Zone, called the source Zone. The derived
record keeps the tenant of the original. Controllers store such RecordSets in one of two namespaces:

- In the namespace of the Zone that publishes the record, if that Zone requests the record. Suppose that `shop` has
  `www` in the Zone `dns/public`, and the Zone `dns/internal` includes that Zone. The copy of `www` is stored in `dns`,
  so the copy needs no grant. A label on the copy names `shop` as the tenant.
- In the tenant's namespace, if the source Zone requests the record. Suppose that `shop` sets `spec.delegation` in its
  Zone for lab.example.com. The NS RecordSet for `lab` in example.com is stored in `shop`, so it needs a grant.

A tenant can put any label on the RecordSets in its own namespace. Use the functions of this module instead of reading
the labels directly, because the functions also check where a RecordSet is stored.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL, OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import DNSSEC_LABEL, GROUP
from controllers.api.include import INCLUDE_MANAGER, INCLUDED_FROM_ANNOTATION
from lib.zonemodel.records import RecordType

if TYPE_CHECKING:  # Building the model would slow the start of `dns-api record list`.
    from controllers.api.record_set import RecordSet

TENANT_LABEL: Final = f"{GROUP}/tenant"
"""The label of a derived record that names its tenant."""
DERIVED_FROM_ANNOTATION: Final = f"{GROUP}/derived-from"
"""The annotation of a derived record that names its source Zone."""
AUTOMATIC_ANNOTATION: Final = f"{GROUP}/for-automatic-record"
"""The annotation of a stand-in that exists only for an ACME challenge or a source. It never adopts existing records."""
EXPORT_MARK: Final = "derived by dns-api from "
"""The start of the comment that marks a derived record in an exported zone file."""
SOURCE_MARK: Final = f"{EXPORT_MARK}a source"
"""The start of the comment that marks the record of a source, such as an Ingress, in an exported zone file."""


@dataclass(frozen=True, slots=True)
class Derivation:
    """One kind of derived record, such as the copies in a view or automatic PTR records.

    Attributes:
        manager: The field manager that writes the RecordSets.
        label: The name and value of the label that marks the RecordSets.
        is_stored_with_zone: Whether the RecordSets are in the namespace of the Zone that publishes them. If not, they
            are in the tenant's namespace.
        types: The record types that the RecordSets can have, or None for any type.
        source_annotation: The annotation that names the Zone from which a RecordSet was derived, if there is one.
        origin: A phrase for messages that says where a record comes from. `{zone}` is replaced by the source Zone.
        hint: The advice for a user who tries to edit such a record.
        gives_way: Whether such a record is only a default, which any other record set replaces without a conflict. The
            record does not make its tenant the holder of the hostname, and dynamic updates do not see it. The change
            guard does not count it, because the guard of the source Zone counts the original.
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
        """Return the name of the source Zone from a derived RecordSet's annotations, or None if they name none."""
        return annotations.get(self.source_annotation) if self.source_annotation else None

    def describe_origin(self, namespace: str, annotations: Mapping[str, str]) -> str:
        """Return a phrase for messages that says where a derived RecordSet comes from, such as `Zone dns/public`."""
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
    """Return the kind of derived record that a RecordSet is, or None if the RecordSet is not derived.

    `is_local` says whether the RecordSet is in the namespace of its Zone. A label counts only if the namespace and the
    record type fit that kind of derived record, because a tenant can set any label.
    """
    for derivation in DERIVATIONS:
        name, value = derivation.label
        if labels.get(name) != value:
            continue
        is_in_place = is_local or not derivation.is_stored_with_zone
        if is_in_place and (derivation.types is None or record_type in derivation.types):
            return derivation
    return None


def derivation_of(claim: RecordSet) -> Derivation | None:
    """Return the kind of derived record that a RecordSet is, or None if the RecordSet is not derived."""
    labels = claim.meta.labels
    return find_derivation(labels, claim.spec.type, is_local=_is_local(claim)) if labels else None


def is_generated_delegation(record_set_name: str, claim: RecordSet | None) -> bool:
    """Return whether an NS item belongs to an automatic delegation, as opposed to being written by hand.

    `claim` is the item's RecordSet. If that RecordSet is not available, the prefix of its object name decides.
    """
    if claim is None:
        return record_set_name.startswith(DELEGATION_PREFIX)
    return derivation_of(claim) is DELEGATION


def gives_way(claim: RecordSet | None) -> bool:
    """Return whether a RecordSet is a derived record that any other record set replaces without a conflict.

    An automatic PTR record is an example. See `Derivation.gives_way`.
    """
    derivation = derivation_of(claim) if claim is not None else None
    return derivation is not None and derivation.gives_way


def has_endpoint_label(labels: Mapping[str, str]) -> bool:
    """Return whether a RecordSet is labeled as generated for a source, such as an Ingress."""
    return labels.get(MANAGED_BY_LABEL) == ENDPOINT_MANAGER


def competes_with(own: RecordType, of_source: RecordType) -> bool:
    """Return whether a record set excludes that of a source at the same name, or would send clients elsewhere."""
    both = {own, of_source}
    return own is of_source or RecordType.CNAME in both or both == {RecordType.A, RecordType.AAAA}


def has_source_beside_it(namespace: str, labels: Mapping[str, str]) -> bool:
    """Return whether a RecordSet was generated for a source, such as an Ingress, in the RecordSet's own namespace.

    A tenant cannot pass off a hand-written RecordSet as such. Admission rejects an update that adds the labels, and the
    endpoint controller deletes a RecordSet that is created with the labels but has no source.
    """
    is_managed = has_endpoint_label(labels) and bool(labels.get(OWNER_NAME_LABEL))
    return is_managed and labels.get(OWNER_NAMESPACE_LABEL) == namespace


def source_of(claim: RecordSet) -> str | None:
    """Return the name of the Zone from which a RecordSet was derived, or None if it is not derived or names no Zone."""
    derivation = derivation_of(claim)
    return derivation.find_source(claim.meta.annotations) if derivation else None


def included_from(claim: RecordSet | None) -> str | None:
    """Return the name of the Zone from which a RecordSet was copied into a view, or None if it is no such copy."""
    # Check the kind of derived record first. The RecordSets of a delegation are stored in the tenant's namespace, so a
    # tenant could name any Zone as their source.
    if claim is None or derivation_of(claim) is not INCLUDED:
        return None
    return source_of(claim)


def tenant_of(claim: RecordSet, endpoint_namespaces: Collection[str] = ()) -> str:
    """Return the tenant of a RecordSet, which is the namespace that its records belong to.

    The tenant is usually the RecordSet's own namespace. But a controller can write a RecordSet in one namespace on
    behalf of another, and then names the tenant in a label. Every rule, quota and message must therefore use this
    function. The core controller stores the result in the ZoneUnit, as `UnitRecordSet.tenant`.

    `endpoint_namespaces` are the namespaces in which the endpoint controller writes RecordSets for the sources of other
    namespaces.
    """
    meta = claim.meta
    # Trust the tenant label only in the Zone's own namespace. A user who can write there already controls the whole
    # zone, and gains nothing by a false label. For privileges outside the zone, see `UnitRecordSet.proven_tenant`.
    if TENANT_LABEL in meta.labels and _is_local(claim) and derivation_of(claim) is not None:
        return meta.labels[TENANT_LABEL] or meta.namespace
    if meta.namespace in endpoint_namespaces:
        return meta.labels.get(OWNER_NAMESPACE_LABEL) or meta.namespace
    return meta.namespace


def possible_tenants(claim: RecordSet) -> set[str]:
    """Return a RecordSet's namespace, and the tenant that its labels name.

    The labels may be forged. Use the result only where a false tenant gives the author no advantage, as in evictions.
    """
    return {claim.meta.namespace, tenant_of(claim, (claim.meta.namespace,))}


def _is_local(claim: RecordSet) -> bool:
    return (claim.spec.zone_ref.namespace or claim.meta.namespace) == claim.meta.namespace


def is_for_source(claim: RecordSet) -> bool:
    """Return whether the endpoint controller manages a RecordSet."""
    return OWNER_NAME_LABEL in claim.meta.labels
