"""The preview of a change reads only the RecordSets that matter."""

from random import Random
from typing import Any

import pytest

from controllers.audit.findings import AuditedZone
from dns_api.operations.change.audit import compare_change
from dns_api.operations.change.audit_selection import select_related
from lib.kube.objects import ObjectKey

pytestmark = pytest.mark.slow

ZONES = {
    ObjectKey("team", name): AuditedZone(ObjectKey("team", name), domain, view=view)
    for name, domain, view in (
        ("t", "t.test", ""),
        ("u", "u.test", ""),
        ("b", "b.u.test", ""),
        ("v", "t.test", "inside"),
    )
}
LABELS = ("a", "b", "c", "a.b", "c.b", "a.c", "b.a.c")


def manifest(zone: str, name: str, kind: str, target: str = "") -> dict[str, Any]:
    bodies: dict[str, dict[str, Any]] = {
        "A": {"a": {"addresses": ["192.0.2.1"]}},
        "ALIAS": {"type": "A", "options": {"alias": {"dnsName": target}}},
        "CNAME": {"cname": {"target": target}},
        "DNAME": {"rdata": [f"{target}."]},
        "MX": {"mx": {"records": [{"preference": 1, "exchange": target}]}},
        "NS": {"ns": {"nameServers": [target]}},
        "TXT": {"txt": {"values": [f"v=spf1 include:{target}" if target.startswith("a") else "v=spf1"]}},
    }
    spec = {"zoneRef": {"name": zone}, "name": name, "type": kind, **bodies[kind]}
    return {"metadata": {"namespace": "team", "name": f"{zone}-{name}-{spec['type']}"}, "spec": spec}


def random_manifest(random: Random) -> dict[str, Any]:
    kinds = ["A", "CNAME"] * 6 + ["MX", "TXT", "ALIAS", "NS"] * 2 + ["DNAME"]
    target = f"{random.choice(LABELS)}.{random.choice(['t.test', 't.test', 'u.test'])}"
    name = random.choice([*LABELS, "*", "*.b", "*.c", "@"])
    built = manifest(random.choice("tttuubv"), name, random.choice(kinds), target)
    built["spec"]["disabled"] = random.random() < 0.1
    return built


def test_selection_has_the_findings_of_all_records() -> None:
    random, with_findings = Random(0), 0
    for _ in range(300):
        stored = {
            ObjectKey.parse(each): each for each in (random_manifest(random) for _ in range(random.randint(2, 16)))
        }
        listed, new = list(stored.values()), random_manifest(random)
        deletion, write = {random.choice(list(stored)): None}, {ObjectKey.parse(new): new}
        written: Any = random.choice([deletion, write, deletion | write])
        expected = compare_change(ZONES, listed, written, ())
        assert compare_change(ZONES, select_related(ZONES, listed, written), written, ()) == expected
        with_findings += bool(expected[1])
    assert with_findings > 15


@pytest.mark.parametrize("size", [10, 300])
def test_selection_does_not_grow_with_the_zone(size: int) -> None:
    listed = [manifest("t", "*.apps", "CNAME", "h1.t.test"), manifest("t", "old", "DNAME", "u.test")]
    for n in range(size):
        listed += [manifest("t", f"h{n}", "A"), manifest("t", f"c{n}.x", "CNAME", f"h{n}.t.test")]
    assert len(select_related(ZONES, listed, {ObjectKey("team", "t-h1-A"): None})) <= 7
