"""The primaries and the TSIG key of a secondary zone, and its conversion to a primary zone."""

from pathlib import Path

import pytest

from dns_api.operations.change.proposal import WriteContext
from dns_api.operations.imports import conversion
from dns_api.operations.imports.conversion import BecomePrimary, StageRecords, propose_conversion
from dns_api.operations.imports.header import PatchHeader
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.published import secondary_status
from dns_api.operations.zones.secondary import (
    create_with_key,
    has_tried_transfer,
    is_transferred,
    set_primaries,
)
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest
from tests.dns_api.operations.objects import (
    DEDICATED,
    GITOPS,
    REJECTED,
    ROUTE53,
    SECONDARY,
    SECONDARY_HEAD,
    Run,
    record_set,
    refuse,
    report,
    requests,
    secret,
    status,
    store,
    stored,
    transfer,
    zone,
    zone_class,
)
from tests.lib.kube.fake_api import FakeApi

pytestmark = pytest.mark.usefixtures("own_namespace")

KEY = 'key "k" { algorithm hmac-sha256; secret "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI="; };\n'
TRANSFERRED = status(secondary={"primary": "192.0.2.9", "serial": 7, "recordSets": 3})
COPY = zone(secondary=SECONDARY, state=TRANSFERRED)
CONVERTED = status(secondary=None)
REFRESH = ("PATCH zones/z", "PATCH zones/z")
"""The request for a refresh, and its removal. No manager answers it here."""
RECORDS = "www 60 A 192.0.2.1\n"
SIGNATURE = "www 60 RRSIG A 13 3 60 20300101000000 20200101000000 1 z.test. AAAA\n"


def test_transfer_error_ends_the_wait_only_if_it_is_current() -> None:
    failed = zone(state=status("Programmed", secondary={"error": "REFUSED"}))
    assert (is_transferred(failed).terminal, has_tried_transfer(failed).reached) == (True, True)
    assert not has_tried_transfer(zone(state=status("Programmed"))).reached
    failed["status"]["observedGeneration"], failed["metadata"]["generation"] = 1, 2
    assert not is_transferred(failed).terminal
    assert secondary_status(StoredZone.parse(zone(state=TRANSFERRED, provider=ROUTE53))) == {}


@pytest.mark.parametrize("dry_run", [False, True])
async def test_key_is_deleted_if_its_zone_cannot_be_created(api: FakeApi, client: Client, dry_run: bool) -> None:
    store(api, secret(meta=DEDICATED))
    api.intercept(lambda request: refuse(api, "POST", "/zones") if "secrets" in request.path else None)
    with pytest.raises(Forbidden):
        await create_with_key(client, [zone(secondary=dict(SECONDARY))], KEY, dry_run=dry_run)
    assert bool(stored(api, "Secret")) == dry_run


@pytest.mark.parametrize(
    ("objects", "key", "error"),
    [
        ([zone_class(allowedPrimaries=["192.0.2.9"]), secret()], KEY, "not created for this zone"),
        ([], KEY + KEY.replace('"k"', '"other"'), "found 2 TSIG keys"),
        ([zone_class()], None, "does not allow transfers"),
    ],
)
async def test_what_others_own_is_not_overwritten(
    api: FakeApi, client: Client, objects: list[Manifest], key: str | None, error: str
) -> None:
    store(api, COPY, *objects)
    with pytest.raises(CommandError, match=error):
        await set_primaries(client, StoredZone.parse(COPY), [], key)
    assert set(requests(api)) <= {"POST secrets"}


async def test_primary_and_key_are_replaced(api: FakeApi, run: Run, tmp_path: Path) -> None:
    store(api, COPY, zone_class(meta=DEDICATED), secret(meta=DEDICATED))
    (tmp_path / "key").write_text(KEY)
    output = await run("zone set z --primary 192.0.2.8 --dry-run")
    assert (output, requests(api)) == ("would save the primary servers of z.test (192.0.2.8)\n", [])
    assert "is served as a secondary" in await run("zone set z --primary 192.0.2.8")
    assert stored(api, "ZoneClass")["c"]["spec"]["parameters"]["allowedPrimaries"] == ["192.0.2.8"]
    assert "is served" not in await run(f"zone set z --tsig-keys {tmp_path}/key --no-wait")
    assert stored(api, "Secret")["z-tsig"]["data"]["secret"] != "old"


@pytest.mark.parametrize("flag", ["--notify 192.0.2.1", "--add", "--remove"])
async def test_primary_is_set_alone(run: Run, flag: str) -> None:
    assert "other settings" in await run(f"zone set z --primary 192.0.2.8 {flag}", 2)


async def test_new_secondary_zone_reports_its_transfer(api: FakeApi, run: Run, tmp_path: Path) -> None:
    store(api, zone_class(allowedPrimaries=["192.0.2.9"]))
    report(api, "POST", "zones", TRANSFERRED)
    (tmp_path / "key").write_text(KEY)
    assert "serial 7, 3 record sets" in await run(f"zone create z.test --primary 192.0.2.9 --tsig-keys {tmp_path}/key")
    assert stored(api, "Zone")["z.test"]["spec"]["secondary"]["tsigSecretRef"] == {"name": "z.test-tsig"}


@pytest.mark.parametrize(
    ("objects", "head", "is_changed"),
    [
        ([zone_class(meta=DEDICATED)], SECONDARY_HEAD, True),
        ([zone_class(meta=DEDICATED)], SECONDARY_HEAD.splitlines(keepends=True)[0], False),
        ([zone_class()], SECONDARY_HEAD, False),
        ([zone_class(meta=DEDICATED | GITOPS)], SECONDARY_HEAD, False),
        ([zone_class(meta=DEDICATED), zone("y")], SECONDARY_HEAD, False),
        ([], SECONDARY_HEAD, False),
    ],
)
async def test_conversion_changes_only_the_zones_own_class(
    api: FakeApi, client: Client, monkeypatch: pytest.MonkeyPatch, objects: list[Manifest], head: str, is_changed: bool
) -> None:
    transfer(monkeypatch, head + RECORDS)
    store(api, COPY, *objects)
    proposal = await propose_conversion(client, StoredZone.parse(COPY))
    (header,), (records,) = proposal.steps_of(PatchHeader), proposal.steps_of(StageRecords)
    assert (bool(header.parameters), len(records.rows) > 1, proposal.skipped) == (is_changed, not is_changed, [])


async def test_conversion(api: FakeApi, run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    transfer(monkeypatch, SECONDARY_HEAD + RECORDS)
    store(api, zone(), zone_class(meta=DEDICATED), record_set("staged"))
    assert "not a secondary zone" in await run("zone convert z", 1)
    assert "--no-wait" in await run("zone convert z --no-wait", 2)
    store(api, zone(secondary=SECONDARY))
    assert (await run("zone convert z --dry-run")).splitlines() == [
        "~ www.z.test A stays 60 192.0.2.1",
        "+ staged.z.test 60 A 192.0.2.1",
        "~ staged.z.test A is not at the primary, but is stored here",
        "The zone stops following its primary server, and keeps answering throughout.",
        "The age of the copy is unknown. The conversion first transfers any newer zone.",
        "would save the SOA and NS settings of z.test, would convert z.test to a primary zone",
    ]
    assert requests(api) == []
    report(api, "PATCH", "recordsets", status("Programmed", "ProviderChangeDeferred"))
    assert "to change its name servers" in await run("zone convert z --timeout 30 --yes")
    assert requests(api) == [*REFRESH, "PATCH recordsets/www-a.z", "PATCH zoneclasses/c", "PATCH zones/z"]


async def test_losses_must_be_accepted(api: FakeApi, run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    transfer(monkeypatch, SECONDARY_HEAD + RECORDS + SIGNATURE)
    store(api, zone(state=TRANSFERRED), zone_class())  # An earlier attempt has removed spec.secondary.
    assert "skipped the primary's DNSSEC signatures" in await run("zone convert z --dry-run", 3)
    assert "--accept-losses" in await run("zone convert z", 1)
    assert requests(api) == []
    report(api, "PATCH", "zones", CONVERTED)
    await run("zone convert z --accept-losses --yes", 3)
    steps = [
        each.body["spec"]["secondary"]
        for each in api.requests
        if each.method == "PATCH" and "/zones/" in each.path and not each.is_dry_run
    ]
    assert steps == [SECONDARY | {"forceConversion": True}, None]


async def test_copy_is_served_until_every_record_is_staged(
    api: FakeApi, run: Run, monkeypatch: pytest.MonkeyPatch
) -> None:
    transfer(monkeypatch, SECONDARY_HEAD + RECORDS)
    store(api, COPY, zone_class())
    report(api, "PATCH", "recordsets", REJECTED)
    await run("zone convert z --yes", 1)
    assert requests(api) == [*REFRESH, "PATCH recordsets/www-a.z"]


async def test_conversion_ends_if_the_primary_has_added_a_record(api: FakeApi, client: Client) -> None:
    store(api, COPY)
    report(api, "PATCH", "zones", status("Programmed", "ExternalResourceMismatch", "A record is missing."))
    with pytest.raises(CommandError, match="A record is missing"):
        await BecomePrimary(StoredZone.parse(COPY), has_losses=False).write(WriteContext(client, 3600))


def test_conversion_is_checked_against_the_current_status() -> None:
    assert not conversion._is_converted(COPY).reached
    pending = conversion._is_converted(zone(state=status("Programmed", secondary=SECONDARY)))
    assert "not live" in pending.message
    outdated = status("Programmed", "ExternalResourceMismatch") | {"observedGeneration": 1}
    assert not conversion._is_converted(zone(meta={"generation": 2}, state=outdated)).terminal
