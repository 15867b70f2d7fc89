"""`zone create` and `zone list`."""

from typing import Any

import pytest

from controllers.api.meta import ProviderRef
from dns_api.operations.change.builder import DEDICATED_ANNOTATION, Apex
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.zones.lifecycle import (
    ZoneRequest,
    build_zone,
    create_zone,
    find_zone,
    is_requested_zone,
    parse_provider,
)
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest
from lib.zonemodel.name import Fqdn
from tests.dns_api.operations.objects import (
    DEDICATED,
    DELETING,
    DOMAIN,
    HOSTED,
    NS1,
    REJECTED,
    ROUTE53,
    SECONDARY,
    Run,
    blocked,
    content,
    record_set,
    refuse,
    report,
    requests,
    secret,
    status,
    store,
    stored,
    up_endpoint,
    zone,
    zone_class,
)
from tests.lib.kube.fake_api import FakeApi, error_response

pytestmark = pytest.mark.usefixtures("own_namespace")

INSIDE = zone("inside", state=status(serverGroup="lan"))
OTHER_SERVER = {"name": "ns.example.net"}
DEFAULT_SERVER = {"name": "ns1.z.test", "addresses": ["192.0.2.7"]}


@pytest.mark.parametrize(
    ("flags", "error"),
    [
        ("--zone-class c --name-server ns.example.net", "--name-server: cannot be combined"),
        ("--zone-class c --server-group lan", "--server-group: cannot be combined"),
        ("--server-group Not_A_Label", "--server-group"),
        ("--tsig-keys file", "requires --primary"),
        ("--primary 192.0.2.9 --catalog", "--catalog: cannot be combined"),
        ("--primary 192.0.2.9 --catalog", "does not follow the members"),
        ("--primary 192.0.2.9 --dnssec", "only a primary zone"),
        ("--catalog --dnssec", "only a primary zone"),
    ],
)
async def test_contradictory_flags_are_refused(run: Run, flags: str, error: str) -> None:
    assert error in await run(f"zone create z.test {flags}", 2)


@pytest.mark.parametrize(
    ("existing", "flags", "error"),
    [
        (zone(), "--dnssec", "dnssec enable"),
        (zone(), "--catalog", "as a primary zone"),
        (zone(catalog=True), "", "as a catalog zone"),
        (zone(secondary=SECONDARY), "", "as a secondary zone"),
        (zone(secondary=SECONDARY), "--primary 192.0.2.8", "zone set"),
        (zone(), "--zone-class c", "zone set"),
        (zone(), "--name-server ns.example.net", "zone set"),
        (zone(), "--name z --server-group lan", "another server group"),
        (zone(state=REJECTED), "", "has not taken effect"),
    ],
)
async def test_repetition_never_ignores_a_setting(
    api: FakeApi, run: Run, existing: Manifest, flags: str, error: str
) -> None:
    store(api, existing)
    assert error in await run(f"zone create z.test {flags}", 1)
    assert requests(api) == []


@pytest.mark.parametrize(
    ("flags", "waits"), [("--name inside", True), ("--server-group lan --no-wait", False), ("--dry-run", False)]
)
async def test_repetition_changes_nothing(api: FakeApi, run: Run, flags: str, waits: bool) -> None:
    store(api, zone(), INSIDE)
    output = await run(f"zone create z.test {flags}")
    assert ("already exists" in output, "is served by" in output, requests(api)) == (True, waits, [])


def test_zone_of_another_namespace_or_domain_is_no_repetition() -> None:
    zones = [zone(), zone("other/z"), zone(domainName="y.test"), INSIDE]
    assert [is_requested_zone(StoredZone.parse(each), ZoneRequest(DOMAIN, "own")) for each in zones] == [
        True,
        False,
        False,
        False,
    ]


async def test_view_is_found_by_name_or_else_by_server_group(api: FakeApi, client: Client) -> None:
    outside, inside, _ = store(api, zone(), INSIDE, zone("y", domainName="y.test"))
    assert await find_zone(client, DOMAIN, "own", server_group="lan") == StoredZone.parse(inside)
    assert await find_zone(client, DOMAIN, "own", "z", server_group="lan") == StoredZone.parse(outside)
    with pytest.raises(CommandError, match="several Zones"):
        await find_zone(client, DOMAIN, "own")
    with pytest.raises(CommandError, match=r"is for y\.test"):
        await find_zone(client, DOMAIN, "own", "y")


async def test_new_zone_is_awaited(api: FakeApi, run: Run) -> None:
    store(api, zone_class(), zone())
    output = await run("zone create sub.z.test --zone-class c --provider hosted --name child --no-delegate")
    assert "created Zone own/child with ZoneClass own/c" in output
    assert "is served by ns1.z.test" in output


@pytest.mark.parametrize("kind", ["", "--primary 192.0.2.9"])
@pytest.mark.parametrize(("flags", "verb", "writes"), [("--dry-run", "would create", 0), ("--no-wait", "created", 2)])
async def test_creation_without_waiting(api: FakeApi, run: Run, kind: str, flags: str, verb: str, writes: int) -> None:
    report(api, "POST", "zones", REJECTED)
    output = await run(f"zone create z.test --name-server ns.example.net {kind} {flags}")
    assert (
        output
        == f"{verb} Zone own/z.test with the new ZoneClass own/z.test{'; the change is pending' if writes else ''}\n"
    )
    assert len(requests(api)) == writes


@pytest.mark.parametrize(
    ("state", "flags", "error", "is_kept"),
    [
        (REJECTED, "", "was rejected", False),
        (status(dnssec={"phase": "Error", "nextAction": "Restore the keys."}), "--dnssec", "Restore the keys", True),
        (status(secondary={"error": "REFUSED"}), "--primary 192.0.2.9", "transfer has not succeeded", True),
    ],
)
async def test_only_a_rejected_zone_is_deleted_again(
    api: FakeApi, run: Run, state: Manifest, flags: str, error: str, is_kept: bool
) -> None:
    report(api, "POST", "zones", state)
    assert error in await run(f"zone create z.test --name-server ns.example.net {flags}", 1)
    assert bool(stored(api, "Zone")) == bool(stored(api, "ZoneClass")) == is_kept


@pytest.mark.parametrize("provider", ["rfc2136", "route53"])
async def test_up_hosts_a_zone_whatever_is_connected(api: FakeApi, run: Run, provider: str) -> None:
    store(api, up_endpoint(), zone_class(provider=HOSTED | {"name": f"{provider}.dns.appthrust.io"}))
    await run("zone create catalog.invalid --catalog")
    await run("zone create 10.0.0.0/8")
    assert stored(api, "ZoneClass")["10.in-addr.arpa"]["spec"]["parameters"]["nameServers"] == [{"name": "localhost"}]
    assert "10.in-addr.arpa stays" in await run("zone create z.test --server-group lan --name-server ns.example.net")


@pytest.mark.parametrize("command", ["zone show {}", "record list --zone {}"])
async def test_view_is_never_chosen_silently(api: FakeApi, run: Run, command: str) -> None:
    store(api, zone_class(), zone("z.test"), INSIDE)
    assert "using the view z.test" in await run(command.format("z.test"))
    assert "using the view" not in await run(command.format("inside"))


@pytest.mark.parametrize(
    "command", ["zone delete {} --yes", "zone rollback {}", "zone evict {} shop", "dnssec disable {}"]
)
async def test_destructive_command_needs_the_name_of_a_view(api: FakeApi, run: Run, command: str) -> None:
    store(api, zone_class(), zone("z.test"), INSIDE)
    assert "specify one of own/z.test, inside" in await run(command.format("z.test"), 1)
    assert "would delete zone z.test (own/z.test)" in await run("zone delete own/z.test --dry-run")


async def test_several_reverse_zones_need_confirmation(api: FakeApi, run: Run) -> None:
    store(api, zone_class())
    await run("zone create 192.0.2.0/23", 1, "n\n")
    assert requests(api) == []
    await run("zone create 192.0.2.0/23 --yes")
    assert list(stored(api, "Zone")) == ["2.0.192.in-addr.arpa", "3.0.192.in-addr.arpa"]


IMPORTED = Apex(1, {"nameServers": [OTHER_SERVER]})
SIBLING = zone_class(meta={"annotations": {DEDICATED_ANNOTATION: "y.test"}}, nameServers=[OTHER_SERVER])
PARENT = zone_class(meta={"annotations": {DEDICATED_ANNOTATION: "test"}}, nameServers=[OTHER_SERVER])
PRIMARY = {"primaries": ["192.0.2.9"]}
ALLOWED: Manifest = {"allowedPrimaries": ["192.0.2.9"]}


@pytest.mark.parametrize(
    ("objects", "fields", "parameters"),
    [
        ([up_endpoint(), SIBLING], {}, {"nameServers": [DEFAULT_SERVER]}),
        ([up_endpoint(), PARENT], {}, {"nameServers": [OTHER_SERVER]}),
        ([SIBLING], {}, {"nameServers": [OTHER_SERVER]}),
        ([up_endpoint()], {"domain": Fqdn("10.in-addr.arpa")}, {"nameServers": [{"name": "localhost"}]}),
        ([up_endpoint(), SIBLING], {"domain": Fqdn("10.in-addr.arpa")}, {"nameServers": [OTHER_SERVER]}),
        (
            [up_endpoint(), SIBLING, secret("dns-api-system/server.ns.example.net"), secret("dns-api-system/s.hidden")],
            {},
            {"nameServers": [DEFAULT_SERVER, OTHER_SERVER]},
        ),
        ([], {"apex": IMPORTED, "provider": parse_provider(HOSTED["name"])}, {"nameServers": [OTHER_SERVER]}),
        ([up_endpoint("-a")], {"server_group": "a"}, {"nameServers": [DEFAULT_SERVER], "serverGroup": "a"}),
        ([zone_class()], {"apex": IMPORTED, "with_class": True}, {"nameServers": [OTHER_SERVER]}),
        ([up_endpoint(), zone_class()], {"with_class": True}, {"nameServers": [DEFAULT_SERVER]}),
        ([up_endpoint(), zone_class()], PRIMARY, {"nameServers": [DEFAULT_SERVER], **ALLOWED}),
        ([zone_class()], {**PRIMARY, "name_servers": ["ns.example.net"]}, {"nameServers": [OTHER_SERVER], **ALLOWED}),
        ([zone_class()], {"server_group": "a", "apex": IMPORTED}, {"nameServers": [OTHER_SERVER], "serverGroup": "a"}),
        ([], {"name_servers": ["ns1.z.test=192.0.2.53"]}, {"nameServers": [NS1]}),
    ],
)
async def test_parameters_of_a_new_class(
    api: FakeApi, client: Client, objects: list[Manifest], fields: Manifest, parameters: Manifest
) -> None:
    store(api, *objects)
    request: dict[str, Any] = {"domain": DOMAIN, "namespace": "own"} | fields
    created, new_zone = await build_zone(client, ZoneRequest(**request))
    assert created["spec"]["parameters"] == parameters
    assert new_zone["spec"].get("secondary") == (PRIMARY if "primaries" in fields else None)
    assert new_zone["metadata"]["name"].endswith("-a") == ("server_group" in fields)


@pytest.mark.parametrize(
    ("objects", "flags", "error"),
    [
        ([], "", "use the built-in name server"),
        ([], "--primary 192.0.2.9", "use the built-in name server"),
        ([], "--server-group lan", "address of server group lan"),
        ([], "--name-server ns1.z.test", "needs an address"),
        ([zone_class()], "--primary 192.0.2.9", "has the primaries in allowedPrimaries"),
        ([zone_class()], "--primary 192.0.2.9 --zone-class c", "does not allow transfers from 192.0.2.9"),
        ([zone_class(provider=ROUTE53, **ALLOWED)], "--primary 192.0.2.9 --zone-class c", "need a hosted class"),
        ([zone_class("other/c")], "--catalog --zone-class other/c", "in its own namespace"),
        ([zone_class(provider=ROUTE53)], "--provider hosted --zone-class c", "has another provider"),
        ([zone_class(meta=DELETING)], "", "use the built-in name server"),
        ([], "--zone-class c", "in a namespace that you can read"),
    ],
)
async def test_zone_without_a_fitting_class_is_refused(
    api: FakeApi, run: Run, objects: list[Manifest], flags: str, error: str
) -> None:
    store(api, *objects)
    assert error in await run(f"zone create z.test {flags}", 1)


async def test_unreadable_classes_are_not_taken_for_none(api: FakeApi, client: Client) -> None:
    refuse(api, "GET", "zoneclasses")
    with pytest.raises(Forbidden):
        await build_zone(client, ZoneRequest(DOMAIN, "own"))


@pytest.mark.parametrize(
    ("creates_class", "dry_run", "is_deleted"), [(True, False, True), (True, True, False), (False, False, False)]
)
async def test_failed_creation_deletes_only_the_class_that_it_created(
    api: FakeApi, client: Client, creates_class: bool, dry_run: bool, is_deleted: bool
) -> None:
    dedicated = zone_class(meta=DEDICATED)
    if not creates_class:
        store(api, dedicated)
    refuse(api, "POST", "/zones")
    with pytest.raises(Forbidden):
        await create_zone(client, [dedicated, zone()] if creates_class else [zone()], dry_run=dry_run)
    assert ("DELETE zoneclasses/c" in requests(api)) == is_deleted
    assert any(each.method == "GET" and "zoneclasses" in each.path for each in api.requests) == is_deleted


async def test_list_names_views_only_if_there_are_some(api: FakeApi, run: Run) -> None:
    store(api, zone(), zone("other/y", domainName="y.test", secondary=SECONDARY, state=blocked()))
    output = await run("zone list -n own")
    assert output.splitlines()[1].split() == ["z.test", "hosted", "c", "0", "-", "Live"]
    assert "y.test" not in output
    output = await run("zone list -n own -A")
    assert "hosted (secondary)" in output
    assert "zone confirm other/y" in output
    store(api, INSIDE)
    assert "SERVER GROUP" in await run("zone list")


async def test_list_includes_a_shared_zone_that_the_user_cannot_read(api: FakeApi, run: Run) -> None:
    store(api, record_set("www", content("www") | {"zoneRef": {"namespace": "dns", "name": "y.test"}}))
    refuse(api, "GET", "/zones")
    api.fail_next(lambda: error_response(403, "Forbidden", "cannot create resource"), when=lambda each: each.is_dry_run)
    assert (await run("zone list")).splitlines()[1].split()[:4] == ["y.test", "dns", "hosted", "-"]


async def test_zone_refers_to_a_class_of_its_namespace_by_name(api: FakeApi, client: Client) -> None:
    store(api, zone_class(), zone_class("signed", dnssec={"enabled": True}))
    (created,) = await build_zone(client, ZoneRequest(DOMAIN, "own", dnssec=True))
    assert created["spec"]["zoneClassRef"] == {"name": "signed"}


def test_only_a_short_provider_name_is_completed() -> None:
    assert parse_provider("dns.example.com/v2") == ProviderRef(name="dns.example.com", version="v2")
