"""Commands run without the controllers' libraries, so they have their own lists of the kinds that request hostnames."""

from controllers.api.zone_sources import SourceKind
from controllers.apps import registry
from dns_api.operations.backup import archive
from dns_api.operations.imports.external_dns import settings
from dns_api.operations.read.conditions import ConditionGoal

REGISTERED = set(registry._SOURCES_BY_KIND)


def test_zones_can_select_every_registered_kind() -> None:
    assert set(SourceKind) - {SourceKind.ENDPOINT_RECORD_SET} == REGISTERED


def test_backup_has_every_registered_kind() -> None:
    saved = {SourceKind.ISTIO_GATEWAY if ref == archive.ISTIO_GATEWAYS else ref.kind for ref in archive.SOURCES}
    # Nodes register themselves, so a restore must never create one.
    assert REGISTERED - saved == {SourceKind.NODE}, "extend SOURCES in dns_api/operations/backup/archive.py"


def test_trial_has_every_registered_kind_with_its_source() -> None:
    translated = {kind: source for source, kinds in settings._SOURCES.values() for kind in kinds}
    assert translated.keys() == REGISTERED, "extend _SOURCES in dns_api/operations/imports/external_dns/settings.py"
    for kind, source in translated.items():
        assert source in {each.name for each in registry._SOURCES_BY_KIND[kind]}


def test_wait_knows_that_no_registered_kind_gets_a_dns_status() -> None:
    # The kind of Istio's gateway is Gateway, like that of the Gateway API, which does get the condition.
    kinds = REGISTERED - {SourceKind.ISTIO_GATEWAY}
    endless = {kind for kind in kinds if not ConditionGoal("Programmed").evaluate({"kind": kind}).terminal}
    assert endless == set(), "extend _SOURCE_KINDS in dns_api/operations/read/conditions.py"
