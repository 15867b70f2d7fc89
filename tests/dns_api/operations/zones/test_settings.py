"""`zone show`, `set`, `sources` and `include`, and the commands for DNSSEC keys."""

from typing import Any
from unittest.mock import Mock

import pytest

from controllers.api.group import CORE_FINALIZER
from controllers.providers.hosted.dnssec.keys import Role
from controllers.providers.hosted.dnssec.secret import NO_DS_ANNOTATION, RETIRE_ANNOTATION
from dns_api.operations.change.builder import head_from_parameters
from dns_api.operations.change.proposal import WriteContext
from dns_api.operations.change.setting import ListMode
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.views import _check_included_records
from dns_api.operations.zones.dnssec_keys import _format_keys, propose_no_ds, propose_rollover, request_at_once
from dns_api.operations.zones.settings import EditClass, HeaderChange, edit_classes, is_signed
from lib.kube.client import Client
from lib.kube.objects import Manifest
from tests.dns_api.operations.objects import (
    DELETING,
    DOMAIN,
    GITOPS,
    INCLUDED,
    NS1,
    REJECTED,
    ROUTE53,
    SECONDARY,
    Run,
    build,
    parsed_zone,
    record_set,
    refuse,
    report,
    requests,
    secret,
    status,
    store,
    stored,
    unit,
    zone,
    zone_class,
)
from tests.lib.kube.fake_api import FakeApi

pytestmark = pytest.mark.usefixtures("own_namespace")

SIGNED = status(dnssec={"phase": "Secure", "nextAction": "Nothing."})


@pytest.mark.parametrize(
    ("flags", "error"),
    [
        ("", "at least one setting"),
        ("--add --remove --notify 192.0.2.1", "cannot be combined with --add"),
        ("--add --soa-ttl 60", "--add: requires"),
        ("--remove --soa-ttl 60", "--remove: requires"),
    ],
)
async def test_contradictory_flags_are_refused(run: Run, flags: str, error: str) -> None:
    assert error in await run(f"zone set z {flags}", 2)


@pytest.mark.parametrize(
    ("subject", "edits", "error"),
    [
        (zone(provider=ROUTE53), {"soa-ttl": ["60"]}, "change it at that provider"),
        (zone(), {"zone-deletion-policy": ["Retain"]}, "no setting 'Zone deletion policy'$"),
        (zone(catalog=True), {"dnssec": ["on"]}, "never signed"),
        (zone(secondary=SECONDARY), {"soa-ttl": ["60"]}, "on its primary"),
    ],
)
async def test_setting_that_a_zone_lacks_is_refused(
    client: Client, subject: Manifest, edits: Manifest, error: str
) -> None:
    with pytest.raises(CommandError, match=error):
        await edit_classes(client, [StoredZone.parse(subject)], edits)


async def test_cloud_class_is_not_validated_as_a_hosted_one(api: FakeApi, run: Run) -> None:
    store(api, zone(provider=ROUTE53), zone_class(provider=ROUTE53, nameServers=None))
    assert "the change is pending" in await run(
        "zone set z --record-deletion-policy retain --deletion-protection -y --no-wait"
    )
    spec = stored(api, "ZoneClass")["c"]["spec"]
    assert (spec["parameters"]["recordDeletionPolicy"], spec["deletionProtection"]) == ("Retain", True)
    assert "cannot be retained" in await run("zone set z --zone-deletion-policy delete", 1)
    assert "enter Delete or Retain" in await run("zone set z --zone-deletion-policy keep", 1)


@pytest.mark.parametrize("subject", [zone(catalog=True), zone(secondary=SECONDARY)])
async def test_generated_zone_takes_only_the_transfer_rules_from_its_class(
    api: FakeApi, client: Client, subject: Manifest
) -> None:
    store(api, subject, zone_class(), zone("y"))
    (plan,) = await edit_classes(client, [StoredZone.parse(subject)], {"notify": ["192.0.2.1"]})
    assert plan.zones[0].header is not None
    (plan,) = await edit_classes(client, [parsed_zone("y")], {"soa-ttl": ["61"]})
    assert [(bool(each.header), bool(each.rows)) for each in plan.zones] == [(True, True), (False, False)]


async def test_class_of_a_tool_or_of_unknown_zones_needs_consent(api: FakeApi, run: Run) -> None:
    store(api, zone(), zone_class(meta=GITOPS))
    refuse(api, "GET", "v1alpha1/zones")
    assert "are unchanged" in await run("zone set z --notify none")
    assert "managed by Flux" in await run("zone set z --soa-ttl 61", 1)
    assert "zones that you cannot list" in await run("zone set z --soa-ttl 61 --force", 1)
    assert "because they share these settings" in await run("zone set z --soa-ttl 61 --whole-class --dry-run")
    assert "Nothing was changed" in await run("zone set z --soa-ttl 61 --whole-class --force", 1, "n\n")
    assert requests(api) == []


async def test_lists_are_extended_reordered_and_shortened(api: FakeApi, run: Run) -> None:
    store(api, zone(), zone_class())
    output = await run("zone set z --add --name-server ns.example.net -y --no-wait")
    assert "Records of z.test:\n  + z.test 3600 NS ns.example.net." in output
    assert "at your registrar" in output
    assert "(new order)" in await run("zone set z --name-server ns.example.net --name-server ns1.z.test --dry-run")
    await run("zone set z --remove --name-server ns.example.net -y --no-wait")
    assert stored(api, "ZoneClass")["c"]["spec"]["parameters"]["nameServers"] == [NS1]


async def test_removed_name_server_keeps_its_record_set(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class(nameServers=[NS1, {"name": "ns.example.net"}]), record_set("ns1"))
    (plan,) = await edit_classes(client, [parsed_zone()], {"name-server": ["ns1.z.test=192.0.2.53"]}, ListMode.REMOVE)
    assert plan.record_changes == []


async def test_concurrent_edit_of_the_class_is_not_overwritten(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class())
    (plan,) = await edit_classes(client, [parsed_zone()], {"soa-ttl": ["61"]})
    (empty,) = await edit_classes(client, [parsed_zone()], {"notify": ["none"]})
    store(api, zone_class(negativeTTL=5))
    await empty.write(WriteContext(client, 60))
    with pytest.raises(CommandError, match="changed after the plan"):
        await plan.write(WriteContext(client, 60))
    assert requests(api) == []


async def test_rejected_settings_fail_the_command(api: FakeApi, run: Run) -> None:
    store(api, zone(), zone_class())
    report(api, "PUT", "zoneclasses", REJECTED)
    assert "has not taken effect" in await run("zone set z --soa-ttl 61 --yes --timeout 0", 1)


HEADER = head_from_parameters({"nameServers": [{"name": "ns.example.net"}]}, DOMAIN)
DELETED = parsed_zone("deleted")


@pytest.mark.parametrize(
    ("effects", "problems"),
    [
        ([HeaderChange(DELETED, True, HEADER), HeaderChange(parsed_zone(catalog=True), True, HEADER)], 1),
        ([HeaderChange(DELETED, False, HEADER), HeaderChange(DELETED, True)], 0),
        ([HeaderChange(parsed_zone("deleted", catalog=True), True, HEADER)], 0),
    ],
)
async def test_only_the_requested_zones_with_a_new_header_are_awaited(
    api: FakeApi, client: Client, effects: list[HeaderChange], problems: int
) -> None:
    (accepted,) = store(api, zone_class())
    step = EditClass(accepted, accepted["spec"], effects)
    assert len(await step._wait(client, accepted, [], 60)) == problems


async def test_show(api: FakeApi, run: Run) -> None:
    store(api, zone(state=SIGNED, sources={"select": [{}]}), zone("y", domainName="y.test"), zone_class())
    lines = [" ".join(line.split()) for line in (await run("zone show z")).splitlines()]
    assert {"ZoneClass: own/c (shared with y.test)", "Select: all", "SOA TTL: 3600"} <= set(lines)
    assert [line for line in lines if line.startswith(("DNSSEC", "Guarded"))] == ["DNSSEC: Secure: Nothing."]
    assert {"Registrars", "Most"} <= {line.partition(" ")[0] for line in lines}
    assert ["DNSSEC:", "off"] in [line.split() for line in (await run("zone show y")).splitlines()]
    assert '"type": "NS"' in await run("zone show y -o json")


async def test_secondary_zone_shows_its_source_and_no_delegation(api: FakeApi, run: Run) -> None:
    refreshed = status(secondary={"lastRefreshTime": "noon", "primary": "192.0.2.9"})
    store(api, zone(secondary=SECONDARY, state=refreshed), zone_class())
    refuse(api, "GET", "hostedzones")
    output = await run("zone show z")
    assert ("noon from 192.0.2.9" in output, "registrar" in output) == (True, False)


async def test_sources_are_shown_without_a_write(api: FakeApi, run: Run) -> None:
    store(api, zone())
    assert "no other Zone of the domain selects" in await run("zone sources z")
    assert requests(api) == []
    refuse(api, "GET", "endpointrecordsets")
    shown, warning, partial, _ = (await run("zone sources z --fallback all")).splitlines()
    assert partial.startswith("warning: the preview is partial")
    assert ("you cannot list all sources" in warning, shown.split()) == (True, ["Fallback:", "all"])
    assert (await run("zone sources z --fallback none --select all")).splitlines()[0].split() == ["Select:", "all"]
    assert "Select:" not in await run("zone sources z -o yaml")


async def test_include_needs_another_view(api: FakeApi, run: Run) -> None:
    store(api, zone(), zone("y", domainName="y.test"))
    assert "create one first" in await run("zone include z y", 1)
    store(api, zone("public", DELETING))
    assert "choose one of public" in await run("zone include z y", 1)
    assert "+ Included Zone: public\nwould save the settings" in await run("zone include z public --dry-run")
    assert "+ Included Zone: public\nsaved the settings" in await run("zone include z public --no-wait")
    assert "is being deleted" in await run("zone include z public", 3)
    assert (await run("zone include z none")).endswith("none\nsaved the settings of z.test; the change is live\n")


ORIGINAL = record_set("www", meta={"finalizers": [CORE_FINALIZER]})
ORIGINAL["spec"]["zoneRef"] = {"name": "public"}
ORIGINAL["status"] = {"conditions": [each | {"observedGeneration": 1} for each in status()["conditions"]]}


@pytest.mark.parametrize(
    ("spec", "record_sets", "problems"),
    [
        ({}, [record_set("copy", meta=INCLUDED)], None),
        ({"include": {"name": "public"}}, [ORIGINAL, unit(ORIGINAL, zone_name="public"), unit()], None),
        ({"include": {"name": "public"}}, [record_set("copy", meta=INCLUDED | DELETING)], None),
        ({"include": {"name": "public"}}, [record_set("own", state={})], []),
    ],
)
async def test_included_records_are_pending_until_the_copies_match(
    api: FakeApi, client: Client, spec: Manifest, record_sets: list[Manifest], problems: list[str] | None
) -> None:
    store(api, zone("public"), *record_sets)
    assert await _check_included_records(client, zone(**spec)) == problems


async def test_dnssec_is_switched_and_awaited(api: FakeApi, run: Run) -> None:
    store(api, zone(state=status(dnssec={"phase": "Error", "nextAction": "Restore the keys."})), zone_class())
    assert (await run("dnssec enable z --dry-run")).endswith("would save the settings of z.test\n")
    assert requests(api) == []
    await run("dnssec enable z --no-wait")
    assert stored(api, "ZoneClass")["c"]["spec"]["parameters"]["dnssec"] == {"enabled": True}
    assert "Restore the keys" in await run("dnssec enable z", 1)
    store(api, zone(state=SIGNED))
    assert "DNSSEC phase Secure" in await run("dnssec enable z --timeout 30")
    store(api, zone())
    assert (await run("dnssec disable z --timeout 30")).endswith(
        "saved the settings of z.test; the change is pending\n"
    )


def test_zone_is_signed_once_it_is_served_with_signatures() -> None:
    phases = [{"phase": "Signing"}, {"phase": "Signing", "nextActionTime": "noon"}, {"phase": "Disabling"}]
    assert [is_signed(zone(state=status(dnssec=each))).reached for each in phases] == [False, True, False]
    assert not is_signed(zone(state=status("Programmed", dnssec={"phase": "Secure"}))).reached


def signed_zone(state: Manifest) -> StoredZone:
    return StoredZone.parse(zone(state=status(dnssec=state)))


def key_status(phase: str = "Secure", *states: str) -> dict[str, Any]:
    keys = [{"role": "KSK", "tag": tag, "state": state} for tag, state in enumerate(states, 1)]
    keys.append({"role": "ZSK", "tag": 9, "state": "Active"})
    return {"phase": phase, "nextAction": "Wait.", "secret": "own/keys", "keys": keys}


@pytest.mark.parametrize(
    "state", [key_status("Disabling", "Active"), key_status("Secure", "Active", "Published"), key_status("Secure")]
)
def test_rollover_needs_one_settled_key(state: Manifest) -> None:
    with pytest.raises(CommandError, match="cannot start a KSK rollover"):
        propose_rollover(signed_zone(state), Role.KSK)


async def test_keys_are_marked_in_their_secret(api: FakeApi, client: Client) -> None:
    store(api, secret("keys", {"annotations": {RETIRE_ANNOTATION: "KSK-5 ZSK-9"}}))
    started = await request_at_once(client, propose_rollover(signed_zone(key_status("Secure", "Active")), Role.KSK))
    assert started.summary == "requested a rollover of KSK 1"
    with pytest.raises(CommandError, match="dnssec disable"):
        propose_no_ds(signed_zone(key_status("Secure", "Active")))
    await request_at_once(client, propose_no_ds(signed_zone(key_status("Disabling", "Active"))))
    annotations = stored(api, "Secret")["keys"]["metadata"]["annotations"]
    assert annotations == {RETIRE_ANNOTATION: "KSK-1 ZSK-9", NO_DS_ANNOTATION: "KSK-1 ZSK-9"}


async def test_generated_zone_is_awaited_with_its_own_name_servers(api: FakeApi, client: Client) -> None:
    spec = {"domainName": DOMAIN, "serial": 1, "soa": HEADER.soa.dump(), "nameServers": [{"name": "invalid"}]}
    loaded = {"servers": [{"name": "a", "observedGeneration": 1}]}
    accepted, _ = store(api, zone_class(), build("HostedZone", "z", spec, state=loaded))
    plan = EditClass(accepted, accepted["spec"], [HeaderChange(parsed_zone(catalog=True), True, HEADER)])
    assert await plan._wait(client, accepted, [], 30) == []


async def test_networks_are_stored_as_networks(api: FakeApi, run: Run) -> None:
    store(api, zone(), zone_class())
    await run("zone sources z --exclude-network 10.0.0.0/8")
    assert stored(api, "Zone")["z"]["spec"]["sources"] == {"excludeNetworks": ["10.0.0.0/8"]}
    assert "2001:db8::/32" in await run("zone set z --allow-transfer 2001:db8:0::/32 --dry-run")


def test_export_needs_keys_and_warns_during_a_rollover() -> None:
    with pytest.raises(CommandError, match="no valid keys"):
        _format_keys(DOMAIN, Mock(ring=Mock(keys=[])))
    ring = Mock(keys=[Mock(is_in_transition=True)], select=lambda _: [])
    assert "export them again" in _format_keys(DOMAIN, Mock(ring=ring)).warning
