"""Cases that produce each condition reason set by the core controller or the hosted provider."""

from dataclasses import replace

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import FALLBACK_ANNOTATION, NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from tests.product.claim import ZONE, ZONE_CLASS, claim, zone_class
from tests.product.contract.fake_provider import (
    IDENTITY,
    UNREACHABLE,
    FakeProvider,
    payload,
    texts_of_one_version,
    version,
)
from tests.product.contract.reason_case import WWW, reason_case
from tests.product.contract.zone_units import item, zone_unit_manifest
from tests.product.harness import Harness, Object
from tests.support.objects import CONTROLLER, new_namespace, zone

CONFLICTING = claim("www", "A", "192.0.2.2")
TOO_LONG = replace(WWW, owner=".".join(["x" * 60] * 4))
NEVER = [{"rule": "self.metadata.name == ''", "message": "No."}]


async def published(harness: Harness) -> None:
    await harness.set_up(WWW)


async def no_class(harness: Harness) -> None:
    await harness.apply(zone(harness.domain))
    await harness.apply(WWW.manifest())


async def no_zone(harness: Harness) -> None:
    await harness.apply(WWW.manifest())


async def name_does_not_fit(harness: Harness) -> None:
    """Create the RecordSet before its Zone, so admission cannot check the full name's length."""
    await harness.apply(TOO_LONG.manifest(name=WWW.name))
    await harness.set_up()


async def class_deleted(harness: Harness) -> None:
    await published(harness)
    await harness.delete(ZONE_CLASSES, ZONE_CLASS)


async def class_with_foreign_provider(harness: Harness) -> None:
    """Create a ZoneClass that names the hosted controller but a different Provider."""
    other = FakeProvider(harness)
    await other.install()
    await other.apply_class(controllerName=CONTROLLER)


async def class_with_a_server_twice(harness: Harness) -> None:
    servers = [{"name": "ns1.example.net"}] * 2
    await harness.apply(zone_class(nameServers=servers))


async def class_of_another_namespace(harness: Harness) -> None:
    neighbor = replace(harness, namespace=f"{harness.namespace}-beside")
    await _create_namespace(neighbor)
    await neighbor.apply(zone_class())
    manifest = zone(harness.domain)
    manifest["spec"]["zoneClassRef"]["namespace"] = neighbor.namespace
    await harness.apply(manifest)
    await harness.apply(WWW.manifest())


async def rejected_class(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.install()
    await other.apply_class()
    await other.set_class_status("False", "DeniedByPolicy")
    await other.apply_zone()
    await other.apply_record_set(WWW)


async def pending_class(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.install()
    await other.apply_class()
    await other.set_class_status("Unknown", "IdentityNotResolved")
    await other.apply_zone()
    await other.apply_record_set(WWW)


async def zone_of_another_provider(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.install()
    await harness.apply(zone_class())
    await other.apply_zone()


async def record_set_of_another_provider(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.install()
    await harness.set_up()
    await other.apply_record_set(WWW)


async def identity_becomes_required(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.set_up()
    await other.install(version(identity=IDENTITY))


async def provider_deleted(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.set_up()
    await other.uninstall()


async def type_support_removed(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.set_up(WWW)
    await other.install(version(recordSet={"supportedTypes": ["TXT"]}))


async def zones_get_a_rule(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.set_up()
    await other.install(version(zone={"validationRules": NEVER}))


async def record_sets_get_a_rule(harness: Harness) -> None:
    other = FakeProvider(harness)
    await other.set_up(WWW)
    await other.install(version(recordSet={"supportedTypes": ["A"], "validationRules": NEVER}))


async def zone_cannot_be_converted(harness: Harness) -> None:
    await _adopt_a_zone(harness, {"cel": "{'adoption': {'mode': self.adoption.mode}}"})


async def zone_is_not_converted_now(harness: Harness) -> None:
    await _adopt_a_zone(harness, {"webhook": UNREACHABLE})


async def record_set_cannot_be_converted(harness: Harness) -> None:
    await _set_options(harness, {"cel": "{'options': {'mode': self.options.mode}}"})


async def record_set_is_not_converted_now(harness: Harness) -> None:
    await _set_options(harness, {"webhook": UNREACHABLE})


async def zone_unit_domain_mismatch(harness: Harness) -> None:
    await _create_zone_unit(harness, zone_unit_manifest(harness.namespace, domain="elsewhere.test"))
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))


async def zone_unit_part_missing(harness: Harness) -> None:
    await _create_zone_unit(harness, zone_unit_manifest(harness.namespace, domain=harness.domain, parts=[1]))
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))


async def owner_not_restored(harness: Harness) -> None:
    await _create_zone_unit(
        harness, zone_unit_manifest(harness.namespace, item(harness.namespace, "lost"), domain=harness.domain)
    )
    await harness.apply(zone_class())
    await harness.apply(zone(harness.domain))
    await harness.until_programmed(ZONES, ZONE)
    await harness.apply(WWW.manifest())


async def provider_status_missing(harness: Harness) -> None:
    await FakeProvider(harness).set_up(WWW)


async def record_set_restored_without_grant(harness: Harness) -> None:
    """Restore a ZoneUnit with an item that was never served and that the Zone no longer allows."""
    neighbor = replace(harness, namespace=f"{harness.namespace}-beside")
    await _create_namespace(neighbor)
    manifest = WWW.manifest()
    manifest["spec"]["zoneRef"]["namespace"] = neighbor.namespace
    await harness.apply(manifest)
    await _create_zone_unit(
        neighbor,
        zone_unit_manifest(
            neighbor.namespace, {**item(harness.namespace, WWW.name), "allowed": False}, domain=harness.domain
        ),
    )
    await neighbor.apply(zone_class())
    await neighbor.apply(zone(harness.domain))


async def namespace_not_allowed(harness: Harness) -> None:
    neighbor = replace(harness, namespace=f"{harness.namespace}-beside")
    await _create_namespace(neighbor)
    await neighbor.apply(zone_class())
    grant = {
        "namespaces": {"selector": {"matchLabels": {"kubernetes.io/metadata.name": harness.namespace}}},
        "records": [{"name": {"pattern": ".*"}, "types": ["A"]}],
    }
    open_zone = zone(harness.domain)
    open_zone["spec"]["allowedRecordSets"] = [grant]
    await neighbor.apply(open_zone)
    manifest = WWW.manifest()
    manifest["spec"]["zoneRef"]["namespace"] = neighbor.namespace
    await harness.apply(manifest)
    await harness.until_programmed(RECORD_SETS, WWW.name)
    await neighbor.apply(zone(harness.domain))


async def zone_unit_full(harness: Harness) -> None:
    """Grow the only item of a part until it and the provider's state exceed the size limit of an object."""
    other = FakeProvider(harness)
    contract = {"supportedTypes": ["TXT"], "schemas": {"options": payload(blob={"type": "string"})}}
    await other.install(version(recordSet=contract, zoneUnit={"parts": True}))
    await other.apply_class()
    await other.set_class_status()
    await other.apply_zone()
    await other.apply_record_set(claim("www", "TXT", "text"), options={"blob": "x"})
    await harness.until_exists(ZONE_UNITS, ZONE, lambda unit: len(unit["spec"].get("recordSets", ())) == 1)
    await other.write_state({"blob": "x" * 600_000})
    await other.apply_record_set(claim("www", "TXT", "text"), options={"blob": "x" * 1_000_000})


async def record_set_conflict(harness: Harness) -> None:
    await harness.set_up(WWW)
    await harness.apply(CONFLICTING.manifest(name="contender"))


async def fallback_waits_for_a_source(harness: Harness) -> None:
    await harness.set_up()
    spec = {"hostnames": [f"www.{harness.domain}"], "targets": [{"type": "IPAddress", "value": "192.0.2.77"}]}
    ref = ENDPOINT_RECORD_SETS
    metadata = {"namespace": harness.namespace, "name": "source"}
    await harness.client.create(
        ref, {"apiVersion": ref.api_version, "kind": ref.kind, "metadata": metadata, "spec": spec}
    )
    await harness.until_exists(ref, "source", lambda obj: obj.get("status", {}).get("state") == "Live")
    fallback = WWW.manifest()
    fallback["metadata"]["annotations"] = {FALLBACK_ANNOTATION: "true"}
    await harness.apply(fallback)


async def domain_conflict(harness: Harness) -> None:
    await harness.set_up()
    await harness.apply(zone(harness.domain, name="second"))
    await harness.apply(WWW.manifest(zone="second"))


async def server_without_address(harness: Harness) -> None:
    await harness.apply(zone_class(nameServers=[{"name": f"ns1.{harness.domain}"}]))
    await harness.apply(zone(harness.domain))
    await harness.apply(WWW.manifest())


async def servers_are_too_few(harness: Harness) -> None:
    await harness.apply(zone_class(minReadyServers=2))
    await harness.apply(zone(harness.domain))
    await harness.apply(WWW.manifest())


async def zone_waits_for_its_records(harness: Harness) -> None:
    await harness.set_up(WWW)
    await harness.delete(ZONES, ZONE)
    await harness.apply(claim("late", "A", "192.0.2.7").manifest())


CORE_CASES = [
    reason_case(
        published,
        "ZoneClass Accepted=True Accepted",
        "Zone Accepted=True Accepted",
        "Zone Programmed=True Programmed",
        "RecordSet Accepted=True Accepted",
        "RecordSet Programmed=True Programmed",
    ),
    reason_case(
        no_class, "Zone Accepted=Unknown ZoneClassNotResolved", "RecordSet Accepted=Unknown ZoneClassNotResolved"
    ),
    reason_case(no_zone, "RecordSet Accepted=Unknown ZoneNotResolved"),
    reason_case(name_does_not_fit, "RecordSet Accepted=False InvalidZoneRef"),
    reason_case(class_deleted, "Zone Accepted=Unknown ZoneClassNotResolved", "Zone Programmed=Unknown Reconciling"),
    reason_case(class_with_foreign_provider, "ZoneClass Accepted=False InvalidProvider"),
    reason_case(class_with_a_server_twice, "ZoneClass Accepted=False InvalidParameters"),
    reason_case(
        class_of_another_namespace,
        "Zone Accepted=False NotAllowedByZoneClass",
        "RecordSet Accepted=False ZoneNotAccepted",
    ),
    reason_case(rejected_class, "Zone Accepted=False ZoneClassNotAccepted", "RecordSet Accepted=False ZoneNotAccepted"),
    reason_case(
        pending_class, "Zone Accepted=Unknown IdentityNotResolved", "RecordSet Accepted=Unknown IdentityNotResolved"
    ),
    reason_case(zone_of_another_provider, "Zone Accepted=False ProviderMismatch"),
    reason_case(record_set_of_another_provider, "RecordSet Accepted=False ProviderMismatch"),
    reason_case(identity_becomes_required, "Zone Accepted=False InvalidIdentityRef"),
    reason_case(provider_deleted, "Zone Accepted=False InvalidProvider"),
    reason_case(type_support_removed, "RecordSet Accepted=False InvalidProvider"),
    reason_case(zones_get_a_rule, "Zone Accepted=False InvalidProviderPayload"),
    reason_case(record_sets_get_a_rule, "RecordSet Accepted=False InvalidProviderPayload"),
    reason_case(zone_cannot_be_converted, "Zone Accepted=False ProviderConversionFailed"),
    reason_case(
        zone_is_not_converted_now,
        "Zone Accepted=Unknown ProviderConversionUnavailable",
        "RecordSet Accepted=Unknown ProviderConversionUnavailable",
    ),
    reason_case(record_set_cannot_be_converted, "RecordSet Accepted=False ProviderConversionFailed"),
    reason_case(record_set_is_not_converted_now, "RecordSet Accepted=Unknown ProviderConversionUnavailable"),
    reason_case(zone_unit_domain_mismatch, "Zone Accepted=False ManagedResourceMismatch"),
    reason_case(zone_unit_part_missing, "Zone Accepted=Unknown OwnerStateNotResolved"),
    reason_case(owner_not_restored, "RecordSet Accepted=Unknown OwnerStateNotResolved"),
    reason_case(
        provider_status_missing,
        "Zone Accepted=Unknown Reconciling",
        "Zone Programmed=Unknown Reconciling",
        "RecordSet Accepted=Unknown Reconciling",
        "RecordSet Programmed=Unknown Reconciling",
    ),
    reason_case(
        namespace_not_allowed,
        "RecordSet Accepted=False NotAllowedByZone",
        "RecordSet Programmed=True Programmed",
    ),
    reason_case(
        record_set_restored_without_grant,
        "RecordSet Accepted=False NotAllowedByZone",
        "RecordSet Programmed=False ProviderChangeDeferred",
    ),
    reason_case(zone_unit_full, "RecordSet Accepted=Unknown ReconcileError", RecordSet="www-txt"),
    reason_case(record_set_conflict, "RecordSet Accepted=False RecordSetConflict", RecordSet="contender"),
    reason_case(fallback_waits_for_a_source, "RecordSet Accepted=False Fallback"),
    reason_case(
        domain_conflict,
        "Zone Programmed=False ProviderConflict",
        "RecordSet Programmed=False ProviderConflict",
        Zone="second",
    ),
    reason_case(
        server_without_address,
        "Zone Programmed=False ProviderInvalidRequest",
        "RecordSet Programmed=False ProviderInvalidRequest",
    ),
    reason_case(
        servers_are_too_few,
        "Zone Programmed=False ProviderChangePending",
        "RecordSet Programmed=False ProviderChangePending",
    ),
    reason_case(zone_waits_for_its_records, "Zone Programmed=False ProviderChangePending"),
    reason_case(zone_waits_for_its_records, "RecordSet Accepted=False ZoneNotAccepted", RecordSet="late-a"),
]


async def _create_namespace(harness: Harness) -> None:
    namespace = new_namespace(harness.namespace)
    await harness.client.create(NAMESPACES, namespace)


async def _create_zone_unit(harness: Harness, unit: Object) -> None:
    await harness.client.create(ZONE_UNITS, {**unit, "metadata": {"name": ZONE, "namespace": harness.namespace}})


async def _adopt_a_zone(harness: Harness, to_storage: Object) -> None:
    other = FakeProvider(harness)
    await other.install(*texts_of_one_version("zone", "adoption", to_storage))
    await other.apply_class()
    await other.set_class_status()
    await other.apply_zone(adoption={"mode": "a"})
    await other.apply_record_set(WWW)


async def _set_options(harness: Harness, to_storage: Object) -> None:
    other = FakeProvider(harness)
    await other.install(*texts_of_one_version("recordSet", "options", to_storage))
    await other.apply_class()
    await other.set_class_status()
    await other.apply_zone()
    await other.apply_record_set(WWW, options={"mode": "a"})
