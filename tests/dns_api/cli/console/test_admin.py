"""The console's administration pages, confirmed with DNS queries."""

import asyncio
import html
import io
import re
import socket
import zipfile
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import dns.query
import dns.tsig
import dns.update
import pytest

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.zone import CATALOG_NOT_FOLLOWED
from dns_api.cli.console.cluster import Cluster, Problem, find_problems
from dns_api.operations.change.setting import edit_spec, settings_of
from dns_api.operations.diagnose.finding import Finding, Status
from dns_api.operations.diagnose.health import Health
from dns_api.operations.input.values import InputError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from lib.zonemodel.name import Fqdn
from tests.dns_api.cli.command import TIMEOUT_S, Cli
from tests.dns_api.cli.console.session import confirm, form_value, sign_in
from tests.dns_api.cli.queries import resolve
from tests.product.product import Up
from tests.server.transfer.daemon import Role, run_daemon
from tests.support.objects import manifest, record_set, to_yaml, zone, zone_class
from tools.polling import poll_until

pytestmark = [pytest.mark.real_process, pytest.mark.slow]


async def test_child_zone_is_delegated_when_that_is_turned_on(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    path = f"/zones/{cli.namespace}/child"
    await asyncio.to_thread(cli.ok, "apply", "-f", "-", stdin=to_yaml(zone(f"child.{served_zone}", "child")))
    await asyncio.to_thread(cli.ok, "wait", "zone/child", "--for", "condition=Delegated=False")
    async with sign_in(url) as session:
        assert "has no NS records" in (await session.send(f"{path}/delegation"))[1]
        assert (await session.send(f"{path}/delegation", {"delegation": "on", "delegation-ttl": "0"}))[0] == 422
        form = {"delegation": "on", "delegation-ttl": "1"}
        assert f"+ child.{served_zone} 1 NS" in (await session.send(f"{path}/delegation", form))[1]
        await confirm(session, f"{path}/delegation", form)
        await asyncio.to_thread(cli.ok, "wait", "zone/child", "--for", "condition=Delegated")
        assert (
            f"the delegation of Zone {cli.namespace}/child" in (await session.send(f"/zones/{cli.namespace}/zone"))[1]
        )


async def test_reach_is_changed_after_a_review(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    path, form = f"/zones/{cli.namespace}/zone/delegation", {"delegation": "off", "reachable-from": "private-network"}

    async def declared() -> object:
        return (await asyncio.to_thread(cli.object, "zone/zone"))["spec"].get("reachableFrom")

    async with sign_in(url) as session:
        assert (await session.send(path, form | {"reachable-from": "lan"}))[0] == 422
        assert "private-network" in (await session.send(path, form))[1]
        assert await declared() is None
        await confirm(session, path, form)
        assert await declared() == "PrivateNetwork"


async def test_zone_is_opened_to_all_namespaces_and_closed(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    path = f"/zones/{cli.namespace}/zone/sharing"

    async def grants() -> object:
        return (await asyncio.to_thread(cli.object, "zone/zone"))["spec"].get("allowedRecordSets")

    async with sign_in(url) as session:
        assert "open to all namespaces" in await confirm(session, path, {"allow-all-namespaces": "on"})
        assert await grants() == [{"namespaces": {"from": "All"}}]
        await confirm(session, path, {"allow-all-namespaces": "off"})
        assert await grants() is None
        assert "has no effect now, because a hosted zone" in (await session.send(path, {"take-over": "shop/www"}))[1]


async def test_settings_change_only_the_edited_fields(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    path, other = f"/zones/{cli.namespace}/zone/settings", f"other-{served_zone}"
    await asyncio.to_thread(cli.ok, "apply", "-f", "-", stdin=to_yaml(zone(other, "other")))
    await asyncio.to_thread(cli.ok, "wait", "zone/other")
    async with sign_in(url) as session:
        page = (await session.send(path))[1]
        assert f"also applies to {other}" in page
        was = {name: html.unescape(text) for name, text in re.findall('name="was-([^"]+)" value="([^"]*)"', page)}
        form = was | {f"was-{name}": text for name, text in was.items()}
        assert "Nothing was changed" in (await session.send(path, form))[1]
        status, page = await session.send(path, form | {"notify": "nowhere"})
        assert status == 422
        assert re.search('id="notify-hint" class="error">Notify: .*nowhere', page)

        form["name-server"] += "\r\nns2.example.net"
        plan = (await session.send(path, form))[1]
        assert f"This also changes {other}" in plan
        await asyncio.to_thread(cli.ok, "zone", "set", "zone", "other", "--ns-ttl=60", "--yes")
        assert (await session.send(path, form | {"confirm": form_value(plan, "confirm")}))[0] == 409
        assert "Saved the settings" in await confirm(session, path, form)
        await asyncio.to_thread(
            poll_until, lambda: resolve(up, served_zone, "NS") == ["60 ns1.example.net.", "60 ns2.example.net."], "NS"
        )


async def test_sign_export_and_update_keys(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    offline, path = zone_class(), f"/zones/{cli.namespace}/zone"
    offline["spec"]["parameters"]["resolvers"] = [f"{up.dns.host}:{up.dns.port}"]
    await asyncio.to_thread(cli.ok, "apply", "-f", "-", stdin=to_yaml(offline))
    async with sign_in(url) as session:
        assert "has no keys" in (await session.send(f"{path}/dnssec", {"export": ""}))[1]
        await confirm(session, f"{path}/dnssec", {"dnssec": "on"})
        await asyncio.to_thread(poll_until, lambda: "KSK" in cli.run("dnssec", "status", "zone").stdout, "keys")
        await asyncio.to_thread(poll_until, lambda: resolve(up, served_zone, "DNSKEY"), "the signed zone")
        assert "Private-key-format" not in (await session.send(f"{path}/dnssec?export="))[1]
        async with session.http.post(
            f"{session.root}{path}/dnssec", data={"csrf": session.csrf, "export": ""}
        ) as reply:
            names = zipfile.ZipFile(io.BytesIO(await reply.read())).namelist()
        assert sum(each.endswith(".private") for each in names) == 2

        form = {"name": "router", "client": "nsupdate", "names": "home, *.lan"}
        (secret,) = set(re.findall(r"[\w+/]{43}=", (await session.send(f"{path}/keys", form))[1]))
        assert "choose another name" in (await session.send(f"{path}/keys", form))[1]
        assert secret not in (await session.send(f"{path}/keys"))[1]
        await asyncio.to_thread(cli.ok, "wait", "updatekey/router", "--for=condition=Accepted")
        update = dns.update.UpdateMessage(served_zone, keyring=dns.tsig.Key(f"router.{cli.namespace}", secret))
        update.add("home", 60, "A", "192.0.2.8")
        await asyncio.to_thread(dns.query.tcp, update, up.dns.host, TIMEOUT_S, up.dns.port)
        assert resolve(up, f"home.{served_zone}", "A") == ["60 192.0.2.8"]
        created = (await session.send(f"{path}/keys", {"name": "script", "client": "powerdns"}))[1]
        assert re.search(rf"PDNS_API_KEY=script\.{cli.namespace}:[0-9a-f]{{64}}", created)
        assert "the PowerDNS API is off" in created
        assert "Revoke the key router?" in (await session.send(f"{path}/keys?revoke={cli.namespace}/router"))[1]
        assert "router<" not in (await session.send(f"{path}/keys", {"revoke": f"{cli.namespace}/router"}))[1]
        assert "192.0.2.8" in (await session.send(f"{path}/history"))[1]
        assert "192.0.2.8" not in (await session.send(f"{path}/history?manual=1"))[1]


async def test_tsig_key_is_removed_after_a_question(url: str, cli: Cli, domain: str, tmp_path: Path) -> None:
    (file := tmp_path / "key").write_text(f"hmac-sha256:transfer:{'a' * 43}=")
    await asyncio.to_thread(
        cli.ok, "zone", "create", domain, "--primary=127.0.0.1:1", f"--tsig-keys={file}", "--no-wait"
    )
    path = f"/zones/{cli.namespace}/{domain}/primaries"
    async with sign_in(url) as session:
        assert "are not authenticated" in (await session.send(f"{path}?remove-key=1"))[1]
        assert "Remove the TSIG key" in (await session.send(path))[1]
        await session.send(path, {"remove-key": "1"})
        assert "Remove the TSIG key" not in (await session.send(path))[1]


async def test_move(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    path = f"/zones/{cli.namespace}/zone/move"
    await asyncio.to_thread(cli.ok, "record", "add", f"www.{served_zone}", "A", "192.0.2.1")
    async with sign_in(url) as session:
        assert "Move this zone" in (await session.send(path))[1]
        for form, outcome in (
            ({"name-server": "ns.example.org"}, "same servers"),
            ({"action": "finish"}, "is finished"),
        ):
            token = form_value((await session.send(path, form))[1], "confirm")
            assert outcome in (await session.send(path, form | {"confirm": token}))[1]
    assert resolve(up, f"www.{served_zone}", "A") == ["300 192.0.2.1"]


async def test_undelete_and_delete(
    url: str, up: Up, cli: Cli, cluster_cli: Cli, served_zone: str, tmp_path: Path
) -> None:
    path, name = f"/zones/{cli.namespace}/zone", f"www.{served_zone}"
    await asyncio.to_thread(cli.ok, "record", "add", name, "A", "192.0.2.1")
    await asyncio.to_thread(cli.ok, "delete", "zone/zone", "--no-wait")
    async with sign_in(url) as session:
        assert "Undelete zone" in (await session.send(f"{path}/undelete"))[1]
        page = (await session.send(f"{path}/undelete", {}))[1]
        assert "Restored zone" in page
        assert "Undelete zone" not in page
        assert resolve(up, name, "A") == ["300 192.0.2.1"]

        token = form_value((await session.send(f"{path}/delete"))[1], "confirm")
        assert "Delete zone" in (await session.send(f"{path}/delete?confirm={token}"))[1]
        await asyncio.to_thread(cli.ok, "record", "add", name, "TXT", "not reviewed")
        while "not reviewed" not in (await session.send(path))[1]:
            pass  # The console's cache follows a watch.
        assert (await session.send(f"{path}/delete", {"confirm": token}))[0] == 409
        (link,) = re.findall(f'({path}/backup[^"]*)" download', (await session.send(f"{path}/delete"))[1])
        (tmp_path / "backup.json").write_text((await session.send(link))[1])
        assert "Deleted zone" in await confirm(session, f"{path}/delete", {"typed-name": served_zone})
        await asyncio.to_thread(poll_until, lambda: not resolve(up, served_zone, "SOA"), "the zone to disappear")

        await asyncio.to_thread(cluster_cli.ok, "restore", str(tmp_path / "backup.json"))
        await asyncio.to_thread(poll_until, lambda: resolve(up, name, "A") == ["300 192.0.2.1"], "the zone to return")


async def test_find_replace_and_disable(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    name, path = f"www.{served_zone}", f"/zones/{cli.namespace}/zone"
    await asyncio.to_thread(cli.ok, "record", "add", name, "A", "10.93.0.1")
    async with sign_in(url) as session:
        while name not in (await session.send("/search?value=10.93.0.0/24"))[1]:
            pass  # The console's cache follows a watch.
        assert (await session.send("/search", {"value": "10.93.0.0/24", "new": "10.94.0.1"}))[0] == 422
        assert "The change is live" in await confirm(
            session, "/search", {"value": "10.93.0.0/24", "new": "10.94.0.0/24"}
        )
        await asyncio.to_thread(poll_until, lambda: resolve(up, name, "A") == ["300 10.94.0.1"], "the new address")
        while "10.94.0.1" not in (await session.send(path))[1]:
            pass
        assert "no longer served" in await confirm(session, f"{path}/selection", {"all": "", "disable": ""})
        await asyncio.to_thread(poll_until, lambda: not resolve(up, name, "A"), "the record to be disabled")


async def test_reverse_zones_are_offered(url: str, up: Up, namespace: str) -> None:
    form = {"zone": "10.79.0.0/23", "namespace": namespace}
    async with sign_in(url) as session:
        assert "needs 2 reverse zones" in (await session.send("/zones/new", form))[1]
        assert (await confirm(session, "/zones/new", form)).lower().count("created zone ") == 2
        await asyncio.to_thread(poll_until, lambda: resolve(up, "1.79.10.in-addr.arpa", "SOA"), "the second zone")


async def test_derived_records_show_their_origin(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    reverse, origin = "0.80.10.in-addr.arpa", f"an address in Zone {cli.namespace}/zone"
    await asyncio.to_thread(cli.ok, "zone", "create", "10.80.0.0/24")
    path, form = f"/zones/{cli.namespace}/zone/record", {"name": "nas", "type": "A", "ttl": "", "values": "10.80.0.5"}
    async with sign_in(url) as session:
        plan = (await session.send(f"{path.removesuffix('record')}import", {"text": "nas 60 A 10.80.0.5"}))[1]
        assert f"PTR nas.{served_zone}., from {origin}" in plan
        await confirm(session, path, form)
        while origin not in (await session.send(f"/zones/{cli.namespace}/{reverse}"))[1]:
            pass  # The console's cache follows a watch.
        await confirm(session, f"/zones/{cli.namespace}/{reverse}/sources", {"reverse-from": "none"})
        await asyncio.to_thread(poll_until, lambda: not resolve(up, f"5.{reverse}", "PTR"), "the record to go")


async def test_filter_that_hides_a_name_shows_it_and_asks(url: str, up: Up, cli: Cli, served_zone: str) -> None:
    names = [f"{label}.{served_zone}" for label in ("vault", "wiki")]
    spec = {"hostnames": names, "targets": [{"type": "IPAddress", "value": "192.0.2.7"}]}
    endpoint = manifest("EndpointRecordSet", "web", spec) | {"apiVersion": ENDPOINT_RECORD_SETS.api_version}
    await asyncio.to_thread(cli.ok, "apply", "-f", "-", stdin=to_yaml(endpoint))
    await asyncio.to_thread(cli.ok, "wait", "ers/web")
    path = f"/zones/{cli.namespace}/zone"
    async with sign_in(url) as session:
        form = {"excludeHostnames": "vault.*"}
        plan = (await session.send(f"{path}/sources", form))[1]
        assert [each in plan for each in names] == [True, False]
        await confirm(session, f"{path}/sources", form)
        await asyncio.to_thread(poll_until, lambda: not resolve(up, names[0], "A"), "the record to go")

        narrowed = zone(served_zone)
        narrowed["spec"]["sources"] = {"hostnames": {"include": ["www.*"]}}
        await asyncio.to_thread(cli.ok, "apply", "--force", "-f", "-", stdin=to_yaml(narrowed))
        while "Left out of Zone" not in (await session.send(f"{path}/approve"))[1]:
            pass  # The console's cache follows a watch.
        assert resolve(up, names[1], "A")
        await confirm(session, f"{path}/approve", {})
        await asyncio.to_thread(poll_until, lambda: not resolve(up, names[1], "A"), "the record to go")


def test_clock_jump_is_a_problem() -> None:
    conditions = [{"type": each, "status": "True", "reason": each} for each in ("Accepted", "Programmed")]
    status = {"conditions": conditions, "provider": {"data": {"dnssec": {"clockWarning": "It went back."}}}}
    assert [
        each.finding.message
        for each in find_problems(StoredZone.parse(zone("z.test") | {"status": status}), [], Health())
    ] == ["It went back."]


def test_deletion_policies_belong_to_cloud_zones() -> None:
    hosted, cloud = zone("z.test", namespace="n"), zone("z.test", namespace="n")
    cloud["spec"]["provider"] = {"name": "route53.dns.appthrust.io", "version": "v1alpha1"}
    assert (
        "record-deletion-policy"
        in settings_of(StoredZone.parse(cloud)).keys() - settings_of(StoredZone.parse(hosted)).keys()
    )
    assert "name-server" in settings_of(StoredZone.parse(hosted)).keys() - settings_of(StoredZone.parse(cloud)).keys()
    spec = edit_spec(zone_class()["spec"], {"record-deletion-policy": ["retain"]})
    with pytest.raises(InputError, match="retain the zone too"):
        edit_spec(spec, {"zone-deletion-policy": ["Delete"]})


async def test_secondary_of_a_catalog_says_that_its_members_are_not_followed(
    url: str, namespace: str, domain: str, tmp_path: Path
) -> None:
    text = (
        "@ 60 SOA invalid. admin 7 60 60 600 60\n@ 60 NS invalid.\nversion 60 TXT 2\none.zones 60 PTR member.example.\n"
    )
    async with run_daemon("knot", tmp_path, Role(domain, secondary=1), text) as primary, sign_in(url) as session:
        form = {"zone": domain, "namespace": namespace, "primaries": f"127.0.0.1:{primary.port}"}
        refusal = html.unescape((await session.send("/zones/new", form | {"catalog": "on"}))[1])
        assert CATALOG_NOT_FOLLOWED in refusal
        await asyncio.to_thread(poll_until, lambda: is_listening(primary.port), "the primary")
        await session.send("/zones/new", form)
        async with asyncio.timeout(TIMEOUT_S):
            while "Serial 7" not in (page := (await session.send(f"/zones/{namespace}/{domain}"))[1]):
                pass  # The status follows the snapshot.
        assert "its members are not followed" in page


async def test_secondary_zone_is_created_and_converted(
    url: str, namespace: str, domain: str, up: Up, tmp_path: Path
) -> None:
    hosts = "".join(f"h{number} 60 A 192.0.2.{number}\n" for number in range(60))
    text = f"@ 60 SOA ns.example.net. admin 7 60 60 600 60\n@ 60 NS ns.example.net.\n{hosts}"
    path, closed = f"/zones/{namespace}/{domain}", "127.0.0.1:1"
    async with run_daemon("knot", tmp_path, Role(domain, secondary=1), text) as primary, sign_in(url) as session:
        form = {"zone": domain, "namespace": namespace, "primaries": closed}
        assert "clear the DNSSEC option" in (await session.send("/zones/new", form | {"dnssec": "on"}))[1]
        assert "Not transferred yet" in (await session.send("/zones/new", form))[1]
        await asyncio.to_thread(poll_until, lambda: is_listening(primary.port), "the primary")
        await session.send(f"{path}/primaries", {"primaries": f"127.0.0.1:{primary.port}"})
        await asyncio.to_thread(poll_until, lambda: resolve(up, f"h7.{domain}", "A"), "the transfer")
        while "Serial 7" not in (page := (await session.send(path))[1]):
            pass  # The status follows the snapshot.
        assert "1–50 of 62" in page
        assert "members are not followed" not in page
        assert "Add record" not in page
        assert "Add record" in await confirm(session, f"{path}/convert", {})
        assert resolve(up, f"h7.{domain}", "A") == ["60 192.0.2.7"]
        assert "dns-api-up" in (await session.send("/servers"))[1]


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


async def test_key_shows_its_other_zones(url: str, cli: Cli, served_zone: str) -> None:
    other, path = f"other-{served_zone}", f"/zones/{cli.namespace}/zone/keys"
    await asyncio.to_thread(cli.ok, "zone", "create", other)
    async with sign_in(url) as session:
        await session.send(path, {"name": "both", "client": "nsupdate", "zones": other})
        assert f"also for {other}" in (await session.send(path))[1]


async def test_hostname_is_not_reported_again_with_the_problem_of_its_record(monkeypatch: pytest.MonkeyPatch) -> None:
    reasons = {"a.z.test": "ProviderConflict", "b.z.test": "ProviderConflict", "c.z.test": "NotAllowedByZone"}
    states = [{"hostname": name, "publication": {"state": "Refused", "reason": each}} for name, each in reasons.items()]
    endpoint = {"metadata": {"namespace": "shop", "name": "web"}, "status": {"hostnames": states}}
    cluster = Cluster(Mock(), "shop", "dns-api-system")
    monkeypatch.setattr(cluster, "list_objects", AsyncMock(return_value=[endpoint]))
    records = [Record(record_set(name), Fqdn("z.test")) for name in "ac"]
    shown = [Problem(each.fqdn, Finding(Status.PROBLEM, "", cause="ProviderConflict"), "") for each in records]
    assert [each.name for each in await cluster.hostname_problems(shown)] == ["b.z.test", "c.z.test"]
