"""Build a record editor without an API server, and format the changes that it plans."""

from __future__ import annotations

from dataclasses import replace

from controllers.api.meta import ProviderRef
from operations.change.diff import compare_changes, format_rows
from operations.change.records import Change, ZoneEditor
from operations.imports.formats.master_file import read_master_text
from operations.imports.importer import ZoneImport, import_zone
from operations.read.objects import StoredZone
from operations.read.store import Record
from tests.operations.zone_files import HEAD, TARGET
from zonemodel.name import OwnerName

WWW = OwnerName("www")


def import_text(body: str, provider: str) -> ZoneImport:
    reference = ProviderRef(name=f"{provider}.dns.appthrust.io", version="v1alpha1")
    return import_zone(read_master_text(HEAD + body, None, "t.zone"), replace(TARGET, provider=reference))


def editor(body: str = "", provider: str = "hosted") -> ZoneEditor:
    reference = {"name": f"{provider}.dns.appthrust.io", "version": "v1alpha1"}
    zone = {
        "metadata": {"namespace": "a", "name": "t.example"},
        "spec": {"domainName": "t.example", "provider": reference, "zoneClassRef": {"name": "c"}},
    }
    found = import_text(body, provider)
    manifests = [each | {"metadata": each["metadata"] | {"namespace": "a"}} for each in found.record_sets]
    return ZoneEditor(StoredZone.parse(zone), [Record(each, found.domain) for each in manifests], "a")


def lines(changes: list[Change]) -> list[str]:
    return [line.replace(".t.example", "") for each in changes for line in format_rows(compare_changes([each]))]
