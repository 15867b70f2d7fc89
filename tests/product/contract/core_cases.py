"""Cases that produce each condition reason set by the core controller or the hosted provider."""

from __future__ import annotations

from dataclasses import replace

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from tests.product.claim import CONTROLLER, ZONE, ZONE_CLASS, claim, zone, zone_class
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

CONFLICTING = claim("www", "A", "192.0.2.2")
TOO_LONG = replace(WWW, owner=".".join(["x" * 60] * 4))
NEVER = [{"rule": "self.metadata.name == ''", "message": "No."}]


async def published(stage: Harness) -> None:
    await stage.set_up(WWW)


async def no_class(stage: Harness) -> None:
    await stage.apply(zone(stage.domain))
    await stage.apply(WWW.manifest())


async def no_zone(stage: Harness) -> None:
    await stage.apply(WWW.manifest())


async def name_does_not_fit(stage: Harness) -> None:
    """Create the RecordSet before its Zone, so admission cannot check the full name's length."""
    await stage.apply(TOO_LONG.manifest(name=WWW.name))
    await stage.set_up()


async def class_deleted(stage: Harness) -> None:
    await published(stage)
    await stage.delete(ZONE_CLASSES, ZONE_CLASS)


async def class_with_foreign_provider(stage: Harness) -> None:
    """Create a ZoneClass that names the hosted controller but a different Provider."""
    other = FakeProvider(stage)
    await other.install()
    await other.apply_class(controllerName=CONTROLLER)


async def class_with_a_server_twice(stage: Harness) -> None:
    servers = [{"name": "ns1.example.net"}] * 2
    await stage.apply(zone_class(nameServers=servers))


async def class_of_another_namespace(stage: Harness) -> None:
    neighbor = replace(stage, namespace=f"{stage.namespace}-beside")
    await _create_namespace(neighbor)
    await neighbor.apply(zone_class())
    manifest = zone(stage.domain)
    manifest["spec"]["zoneClassRef"]["namespace"] = neighbor.namespace
    await stage.apply(manifest)
    await stage.apply(WWW.manifest())


async def rejected_class(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.install()
    await other.apply_class()
    await other.set_class_status("False", "DeniedByPolicy")
    await other.apply_zone()
    await other.apply_record_set(WWW)


async def pending_class(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.install()
    await other.apply_class()
    await other.set_class_status("Unknown", "IdentityNotResolved")
    await other.apply_zone()
    await other.apply_record_set(WWW)


async def zone_of_another_provider(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.install()
    await stage.apply(zone_class())
    await other.apply_zone()


async def record_set_of_another_provider(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.install()
    await stage.set_up()
    await other.apply_record_set(WWW)


async def identity_becomes_required(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.set_up()
    await other.install(version(identity=IDENTITY))


async def provider_deleted(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.set_up()
    await other.uninstall()


async def type_support_removed(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.set_up(WWW)
    await other.install(version(recordSet={"supportedTypes": ["TXT"]}))


async def zones_get_a_rule(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.set_up()
    await other.install(version(zone={"validationRules": NEVER}))


async def record_sets_get_a_rule(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.set_up(WWW)
    await other.install(version(recordSet={"supportedTypes": ["A"], "validationRules": NEVER}))


async def zone_cannot_be_converted(stage: Harness) -> None:
    await _adopt_a_zone(stage, {"cel": "{'adoption': {'mode': self.adoption.mode}}"})


async def zone_is_not_converted_now(stage: Harness) -> None:
    await _adopt_a_zone(stage, {"webhook": UNREACHABLE})


async def record_set_cannot_be_converted(stage: Harness) -> None:
    await _set_options(stage, {"cel": "{'options': {'mode': self.options.mode}}"})


async def record_set_is_not_converted_now(stage: Harness) -> None:
    await _set_options(stage, {"webhook": UNREACHABLE})


async def zone_unit_domain_mismatch(stage: Harness) -> None:
    await _create_zone_unit(stage, zone_unit_manifest(stage.namespace, domain="elsewhere.test"))
    await stage.apply(zone_class())
    await stage.apply(zone(stage.domain))


async def zone_unit_part_missing(stage: Harness) -> None:
    await _create_zone_unit(stage, zone_unit_manifest(stage.namespace, domain=stage.domain, parts=[1]))
    await stage.apply(zone_class())
    await stage.apply(zone(stage.domain))


async def owner_not_restored(stage: Harness) -> None:
    await _create_zone_unit(
        stage, zone_unit_manifest(stage.namespace, item(stage.namespace, "lost"), domain=stage.domain)
    )
    await stage.apply(zone_class())
    await stage.apply(zone(stage.domain))
    await stage.until_programmed(ZONES, ZONE)
    await stage.apply(WWW.manifest())


async def provider_status_missing(stage: Harness) -> None:
    await FakeProvider(stage).set_up(WWW)


async def record_set_restored_without_grant(stage: Harness) -> None:
    """Restore a ZoneUnit with an item that was never served and that the Zone no longer allows."""
    neighbor = replace(stage, namespace=f"{stage.namespace}-beside")
    await _create_namespace(neighbor)
    manifest = WWW.manifest()
    manifest["spec"]["zoneRef"]["namespace"] = neighbor.namespace
    await stage.apply(manifest)
    await _create_zone_unit(
        neighbor,
        zone_unit_manifest(
            neighbor.namespace, {**item(stage.namespace, WWW.name), "allowed": False}, domain=stage.domain
        ),
    )
    await neighbor.apply(zone_class())
    await neighbor.apply(zone(stage.domain))


async def namespace_not_allowed(stage: Harness) -> None:
    neighbor = replace(stage, namespace=f"{stage.namespace}-beside")
    await _create_namespace(neighbor)
    await neighbor.apply(zone_class())
    grant = {
        "namespaces": {"selector": {"matchLabels": {"kubernetes.io/metadata.name": stage.namespace}}},
        "records": [{"name": {"pattern": ".*"}, "types": ["A"]}],
    }
    open_zone = zone(stage.domain)
    open_zone["spec"]["allowedRecordSets"] = [grant]
    await neighbor.apply(open_zone)
    manifest = WWW.manifest()
    manifest["spec"]["zoneRef"]["namespace"] = neighbor.namespace
    await stage.apply(manifest)
    await stage.until_programmed(RECORD_SETS, WWW.name)
    await neighbor.apply(zone(stage.domain))


async def zone_unit_full(stage: Harness) -> None:
    other = FakeProvider(stage)
    await other.install(
        version(recordSet={"supportedTypes": ["TXT"], "schemas": {"options": payload(blob={"type": "string"})}})
    )
    await other.apply_class()
    await other.set_class_status()
    await other.apply_zone()
    for owner, size in (("www", 1), ("second", 600_000)):
        await other.apply_record_set(claim(owner, "TXT", "text"), options={"blob": "x" * size})
    await stage.until_exists(ZONE_UNITS, ZONE, lambda unit: len(unit["spec"].get("recordSets", ())) == 2)
    await other.apply_record_set(claim("www", "TXT", "text"), options={"blob": "x" * 1_000_000})


async def record_set_conflict(stage: Harness) -> None:
    await stage.set_up(WWW)
    await stage.apply(CONFLICTING.manifest(name="rival"))


async def domain_conflict(stage: Harness) -> None:
    await stage.set_up()
    await stage.apply(zone(stage.domain, name="second"))
    await stage.apply(WWW.manifest(zone="second"))


async def server_without_address(stage: Harness) -> None:
    await stage.apply(zone_class(nameServers=[{"name": f"ns1.{stage.domain}"}]))
    await stage.apply(zone(stage.domain))
    await stage.apply(WWW.manifest())


async def servers_are_too_few(stage: Harness) -> None:
    await stage.apply(zone_class(minReadyServers=2))
    await stage.apply(zone(stage.domain))
    await stage.apply(WWW.manifest())


async def zone_waits_for_its_records(stage: Harness) -> None:
    await stage.set_up(WWW)
    await stage.delete(ZONES, ZONE)
    await stage.apply(claim("late", "A", "192.0.2.7").manifest())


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
    reason_case(record_set_conflict, "RecordSet Accepted=False RecordSetConflict", RecordSet="rival"),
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


async def _create_namespace(stage: Harness) -> None:
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": stage.namespace}}
    await stage.client.create(NAMESPACES, namespace)


async def _create_zone_unit(stage: Harness, unit: Object) -> None:
    await stage.client.create(ZONE_UNITS, {**unit, "metadata": {"name": ZONE, "namespace": stage.namespace}})


async def _adopt_a_zone(stage: Harness, to_storage: Object) -> None:
    other = FakeProvider(stage)
    await other.install(*texts_of_one_version("zone", "adoption", to_storage))
    await other.apply_class()
    await other.set_class_status()
    await other.apply_zone(adoption={"mode": "a"})
    await other.apply_record_set(WWW)


async def _set_options(stage: Harness, to_storage: Object) -> None:
    other = FakeProvider(stage)
    await other.install(*texts_of_one_version("recordSet", "options", to_storage))
    await other.apply_class()
    await other.set_class_status()
    await other.apply_zone()
    await other.apply_record_set(WWW, options={"mode": "a"})
