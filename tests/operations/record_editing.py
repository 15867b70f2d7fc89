"""Build a record editor without an API server, and format the changes that it plans."""

from __future__ import annotations

from operations.change.diff import compare_changes, format_rows
from operations.change.records import Change, ZoneEditor
from operations.read.objects import StoredZone
from operations.read.store import Record
from tests.operations.zone_files import imported
from zonemodel.name import OwnerName

WWW = OwnerName("www")


def editor(body: str = "", provider: str = "hosted") -> ZoneEditor:
    reference = {"name": f"{provider}.dns.appthrust.io", "version": "v1alpha1"}
    zone = {
        "metadata": {"namespace": "a", "name": "t.example"},
        "spec": {"domainName": "t.example", "provider": reference, "zoneClassRef": {"name": "c"}},
    }
    found = imported(body)
    manifests = [each | {"metadata": each["metadata"] | {"namespace": "a"}} for each in found.record_sets]
    return ZoneEditor(StoredZone.parse(zone), [Record(each, found.domain) for each in manifests], "a")


def lines(changes: list[Change]) -> list[str]:
    return [line.replace(".t.example", "") for each in changes for line in format_rows(compare_changes([each]))]
