"""Converting a zone file to manifests."""

from controllers.providers.shared.source_zone import SkipReason
from dns_api.operations.imports.importer import ZoneImport, import_zone
from lib.zonemodel.zonefile.codec import read_zone_file
from tests.dns_api.operations.zone_files import TARGET, ZONES, imported, specs


def reasons(found: ZoneImport) -> dict[tuple[str, str], SkipReason]:
    return {(each.name, each.type): each.reason for each in found.skipped}


def test_every_record_set_is_imported_or_skipped_with_a_reason() -> None:
    zone = read_zone_file(ZONES / "odd.zone", None)
    found = import_zone(zone, TARGET)
    assert reasons(found) == {
        ("child", "TXT"): SkipReason.OCCLUDED,
        ("hidden.child", "A"): SkipReason.OCCLUDED,
        ("deeper.hidden.child", "NS"): SkipReason.OCCLUDED,
        ("under.old", "A"): SkipReason.OCCLUDED,
        ("host-", "A"): SkipReason.NAME,
        ("sub.*", "TXT"): SkipReason.NAME,
        ("dotted\\046label", "TXT"): SkipReason.NAME,
        ("*.wild", "NS"): SkipReason.WILDCARD_DELEGATION,
        ("both", "CNAME"): SkipReason.CONFLICT,
        ("signed", "CNAME"): SkipReason.CONFLICT,
        ("zero", "A"): SkipReason.TTL,
    }
    apex_sets = 2
    assert len(zone.rrsets) == len(found.record_sets) + len(found.skipped) + apex_sets


def test_apex_cname_is_skipped() -> None:
    assert reasons(import_zone(read_zone_file(ZONES / "apex-cname.zone", None), TARGET)) == {
        ("@", "CNAME"): SkipReason.APEX_CNAME
    }


def test_txt_string_boundaries_are_kept() -> None:
    found = imported('a TXT "one" "two"\n')
    assert specs(found)[0]["rdata"] == ['"one" "two"']
    assert found.is_exact


def test_glue_records_are_imported() -> None:
    found = imported("a NS ns.b\na NS ns.a\nb NS ns.b\nns.b A 192.0.2.1\nns.a AAAA 2001:db8::1\na A 192.0.2.2\n")
    assert {(spec["name"], spec["type"]) for spec in specs(found)} == {
        ("a", "NS"),
        ("b", "NS"),
        ("ns.b", "A"),
        ("ns.a", "AAAA"),
    }
    assert reasons(found) == {("a", "A"): SkipReason.OCCLUDED}
