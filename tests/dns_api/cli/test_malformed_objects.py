"""kube-apiserver stores objects that dns-api cannot parse. One of them must not break a command about the others."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.group import GROUP, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.update_key import UPDATE_KEYS
from lib.kube.client import Client, ObjectList
from lib.kube.objects import MAX_METADATA_ENTRIES, Manifest, ResourceRef
from tests.dns_api.cli.command import Cli

pytestmark = pytest.mark.slow

TENANT_KINDS = (ZONE_CLASSES, ZONES, RECORD_SETS, UPDATE_KEYS)
COMMANDS = (
    "zone list",
    "zone show {domain}",
    "zone export {domain}",
    "zone history {domain}",
    "zone create new-{domain} --dry-run",
    "zone delete {domain} --dry-run",
    "record list",
    "record add new.{domain} CNAME www --dry-run",
    "record replace 192.0.2.1 192.0.2.2 --dry-run",
    "key list",
    "verify {domain}",
    "trace www.{domain}",
    "doctor",
)


def malformed_copy(obj: Manifest, fault: str) -> Manifest:
    metadata = obj["metadata"] | {"name": "malformed", "uid": "malformed"}
    spec = dict(obj["spec"])
    for field in spec.keys() & {"name", "domainName"}:
        spec[field] = f"other-{spec[field]}"
    if "a" in spec:
        spec["a"] = {"addresses": ["192.0.2.99"]}
    if fault == "labels":
        metadata["labels"] = {f"{GROUP}/{number}": "" for number in range(MAX_METADATA_ENTRIES + 1)}
    else:
        spec |= {"ttl": -1, "delegation": {"ttl": -1}, "types": None}
    return obj | {"metadata": metadata, "spec": spec}


@pytest.mark.parametrize("fault", ["labels", "spec"])
def test_commands_work_beside_a_malformed_object(
    cli: Cli, served_zone: str, monkeypatch: pytest.MonkeyPatch, fault: str
) -> None:
    cli.ok("record", "add", f"www.{served_zone}", "A", "192.0.2.1")
    cli.ok("key", "create", "intact", "--zone", served_zone, "--acme")
    list_stored = Client.list

    async def list_with_malformed(client: Client, ref: ResourceRef, **options: Any) -> ObjectList:
        listed = await list_stored(client, ref, **options)
        if ref not in TENANT_KINDS:
            return listed
        return replace(listed, items=[*listed.items, *(malformed_copy(each, fault) for each in listed.items)])

    monkeypatch.setattr(Client, "list", list_with_malformed)
    results = {line: cli.run(*line.format(domain=served_zone).split()) for line in COMMANDS}
    failures = {line: each.stderr for line, each in results.items() if each.code != 0}
    # A check reports the malformed objects, and an export must not silently lack one of the zone's records.
    assert failures.keys() <= {"doctor", "verify {domain}", "zone export {domain}"}, failures
    assert "intact" in results["key list"].stdout
    assert "/malformed is malformed" in results["key list"].stderr
    assert served_zone in results["zone list"].stdout
    assert "192.0.2.1" in results["record list"].stdout
