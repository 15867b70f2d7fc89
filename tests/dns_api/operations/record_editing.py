"""Build a record editor without an API server, and format the changes that it plans."""

from dataclasses import replace

from controllers.api.meta import ProviderRef
from dns_api.operations.change.diff import compare_changes, format_rows
from dns_api.operations.change.records import Change
from dns_api.operations.imports.formats.master_file import read_master_text
from dns_api.operations.imports.importer import ZoneImport, import_zone
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from dns_api.operations.records.editor import ZoneEditor
from lib.zonemodel.name import OwnerName
from tests.dns_api.operations.zone_files import HEAD, TARGET

WWW = OwnerName("www")


def import_text(body: str, provider: str) -> ZoneImport:
    reference = ProviderRef(name=f"{provider}.dns.appthrust.io", version="v1alpha1")
    return import_zone(read_master_text(HEAD + body, None, "t.zone"), replace(TARGET, provider=reference))


def stored_zone(provider: str = "hosted") -> StoredZone:
    reference = {"name": f"{provider}.dns.appthrust.io", "version": "v1alpha1"}
    zone = {
        "metadata": {"namespace": "a", "name": "t.example"},
        "spec": {"domainName": "t.example", "provider": reference, "zoneClassRef": {"name": "c"}},
    }
    return StoredZone.parse(zone)


def editor(body: str = "", provider: str = "hosted") -> ZoneEditor:
    found = import_text(body, provider)
    manifests = [each | {"metadata": each["metadata"] | {"namespace": "a"}} for each in found.record_sets]
    return ZoneEditor(stored_zone(provider), [Record(each, found.domain) for each in manifests], "a")


def lines(changes: list[Change]) -> list[str]:
    return [line.replace(".t.example", "") for each in changes for line in format_rows(compare_changes([each]))]
