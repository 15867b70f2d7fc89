"""The console's security, permissions and life cycle, without a browser."""

import asyncio
import os
import re
import signal
import socket
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest
from aiohttp.test_utils import TestServer as AppServer
from yarl import URL

from dns_api.cli.connection import Connection
from dns_api.cli.console.charts import build_chart
from dns_api.cli.console.cluster import Cluster
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.server import Console
from dns_api.cli.console.sessions import COOKIE
from dns_api.cli.console.traffic import OUTSIDE, Traffic
from dns_api.standalone.up.web_console import Sample
from lib.kube.config import connect
from lib.kube.errors import Forbidden
from tests.dns_api.cli.command import Cli, spawn
from tests.dns_api.cli.console.session import confirm, form_value, sign_in
from tests.product.product import Up
from tools.polling import poll_until

pytestmark = pytest.mark.real_process


def paths(namespace: str) -> list[str]:
    return [re.sub("{.*}", f"{namespace}/zone", path) for path in VIEWS]


async def test_every_route_needs_a_session_and_csrf_token(url: str) -> None:
    async with sign_in(url) as session:
        for path in [*paths("default"), "/logout"]:
            assert (await session.send(path, {"csrf": "ü"}))[0] == 403
        session.http.cookie_jar.clear()
        for path in paths("default"):
            assert (await session.send(path))[0] == (await session.send(path, {}))[0] == 401
        for token in ("", "wrong", "ü"):
            async with session.http.get(URL(url).with_query(token=token)) as response:
                assert response.status == 401
                assert URL(session.root).path not in await response.text()


async def test_other_hosts_and_origins_are_rejected(url: str) -> None:
    async with sign_in(url) as session:
        assert (await session.send("/", Host="attacker.test"))[0] == 403
        for origin in ("null", "http://attacker.test", "http://127.0.0.1:1"):
            assert (await session.send("/logout", {}, Origin=origin))[0] == 403
        assert (await session.send("/"))[0] == 200


async def test_cookie_is_private_and_revocable(url: str) -> None:
    async with sign_in(url) as session:
        (cookie,) = session.http.cookie_jar
        assert cookie["httponly"]
        assert not session.http.cookie_jar.filter_cookies(URL("http://127.0.0.1:1/zones"))
        await session.send("/logout", {})
        assert (await session.send("/", Cookie=f"{COOKIE}={cookie.value}"))[0] == 401


@pytest.fixture
def update_key(cli: Cli, served_zone: str) -> str:
    return str(re.findall(r"[\w+/]{43}=", cli.ok("key", "create", "router", "--zone", "zone"))[0])


@pytest.mark.slow
async def test_pages_contain_no_secrets(url: str, up: Up, namespace: str, update_key: str) -> None:
    secrets = [update_key, URL(url).query["token"], (up.kubeconfig.parent / "token").read_text().strip()]
    async with sign_in(url) as session:
        for path in set(paths(namespace)) - {"/doctor"}:  # It queries public DNS. The browser tests cover it.
            status, text = await session.send(f"{path}?name={namespace}.test&page=x&to=0")
            assert status < 500, path
            assert [each for each in secrets if each in text] == []


@pytest.mark.slow
async def test_namespace_permissions_apply(
    up: Up, namespace: str, served_zone: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with connect(up.kubeconfig) as client:
        send, methods = client._request, {"GET", "POST"}

        async def authorize(method: str, path: str, *args: Any, **kwargs: Any) -> Any:
            if method not in methods or not re.search(f"/namespaces/{namespace}/(zones|recordsets)", path):
                raise Forbidden("denied by RBAC", code=403)
            return await send(method, path, *args, **kwargs)

        monkeypatch.setattr(client, "_request", authorize)
        cluster, zone = Cluster(Connection(client, namespace, "test"), None, "system"), f"/zones/{namespace}/zone"
        async with (
            AppServer(Console(cluster, "t", VIEWS).app) as server,
            sign_in(str(server.make_url("/?token=t"))) as session,
        ):
            assert served_zone in (await session.send("/"))[1]
            assert (await session.send("/zones/default/zone"))[0] == 404
            missing = await session.send(f"/zones/{namespace}/nope")
            assert (missing[0], "nothing named nope" in missing[1]) == (404, True)
            assert (await session.send(f"{zone}/history"))[0] == 403
            form = {"name": "www", "values": "192.0.2.7"}
            form["confirm"] = form_value((await session.send(f"{zone}/record", form))[1], "confirm")
            methods.remove("POST")
            assert "Denied by RBAC" in (await session.send(f"{zone}/record", form))[1]
            methods.add("POST")
            assert "Saved www" in (await session.send(f"{zone}/record", form))[1]
            assert "192.0.2.7" in (await session.send(f"{zone}/export"))[1]
        await cluster.close()


async def test_unusual_forms(url: str, namespace: str, served_zone: str) -> None:
    async with sign_in(url) as session:
        assert (await session.send("/", {}, **{"Content-Type": "multipart/form-data; boundary=a"}))[0] == 415
        async with session.http.post(url, data={"token": "a" * 5000}) as response:
            assert response.status == 413
        form = {"text": "www 60 CNAME soa\nsoa 60 A 192.0.2.1\n"}
        assert "2 record sets will change" in (await session.send(f"/zones/{namespace}/zone/import", form))[1]


async def test_import_refuses_a_broken_transfer_and_leaves_out_exported_sources(
    url: str, namespace: str, served_zone: str
) -> None:
    path, lines = f"/zones/{namespace}/zone/import", "_sip._tls.@ 60 SRV 1 1 443 sip.example.net.\r\n"
    async with sign_in(url) as session:
        _, broken = await session.send(path, {"text": f"{lines};; communications error: end of file\r\n"})
        _, marked = await session.send(path, {"text": f"{lines}www 60 A 192.0.2.1 ; derived by dns-api from a source"})
    assert "The transfer is incomplete" in broken
    assert ("1 record set will change" in marked, f"_sip._tls.{served_zone}" in marked) == (True, True)
    assert "left alone: a source of the exported zone" in marked.lower()


async def test_pasted_lines_are_merged_and_removed_values_are_counted(
    url: str, cli: Cli, namespace: str, served_zone: str
) -> None:
    for value in ("site-verification=abc", "v=spf1 a -all"):
        await asyncio.to_thread(cli.ok, "record", "add", served_zone, "TXT", value)
    async with sign_in(url) as session:
        _, page = await session.send(f"/zones/{namespace}/zone/import", {"text": '@ TXT "v=spf1 mx -all"'})
    assert "1 record set will change. 1 value will be removed." in page


@pytest.mark.slow
async def test_edits_use_current_records_and_the_context_namespace(
    up: Up, cli: Cli, namespace: str, served_zone: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    await asyncio.to_thread(cli.ok, "record", "set", served_zone, "A", "192.0.2.1")
    async with connect(up.kubeconfig) as client:
        cluster, path = Cluster(Connection(client, "tenant", "test"), None, "system"), f"/zones/{namespace}/zone/record"
        stale = await cluster.records(await cluster.zone({"namespace": namespace, "zone": "zone"}))
        monkeypatch.setattr(cluster, "records", AsyncMock(return_value=stale))
        await asyncio.to_thread(cli.ok, "record", "set", served_zone, "A", "192.0.2.2")
        async with (
            AppServer(Console(cluster, "t", VIEWS).app) as server,
            sign_in(str(server.make_url("/?token=t"))) as session,
        ):
            assert "192.0.2.2" in (await session.send(f"{path}?key={stale[0].key}"))[1]
            assert "tenant" in (await session.send(path, {"name": "www", "values": "192.0.2.3"}))[1]
        await cluster.close()


@pytest.mark.slow
async def test_up_avoids_a_taken_port_and_its_console_ends_with_it(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        addresses = ["--api=127.0.0.1:0", "--dns=127.0.0.1:0", f"--console=127.0.0.1:{taken.getsockname()[1]}"]
        with spawn("up", f"--data-dir={tmp_path}/data", *addresses, environment={"HOME": str(tmp_path)}) as process:
            url = process.stdout.read_until("  console ").split()[1]
            async with sign_in(url) as session:
                assert "No zones yet" in (await session.send("/"))[1]
            os.kill(process.pid, signal.SIGKILL)

            def is_closed() -> bool:
                with socket.socket() as probe:
                    return probe.connect_ex(("127.0.0.1", URL(url).port)) != 0

            poll_until(is_closed, "the console to exit")


def test_rates_survive_restarted_and_new_servers() -> None:
    traffic = Traffic()
    traffic.samples += [
        Sample(0, {"a": {"rcode:NOERROR": 100}}),
        Sample(5, {"a": {"rcode:NOERROR": 150, "rcode:NXDOMAIN": 5}, "b": {"rcode:NOERROR": 9000}}),
        Sample(10, {"a": {"rcode:NOERROR": 10, "type:A": 10, "zone:a.test.": 7}, "b": {"rcode:NOERROR": 9005}}),
    ]
    responses, zones = (build_chart(each, traffic.intervals()) for each in ("rcode", "zone"))
    assert [sum(each.rates) for each in responses.columns] == [11, 3]
    assert {each.name: each.total for each in responses.rows} == {"NOERROR": 65, "NXDOMAIN": 5}
    assert {each.name: each.total for each in zones.rows} == {"a.test": 7, OUTSIDE: 3}


def test_chart_of_many_zones_loses_no_query() -> None:
    traffic = Traffic()
    traffic.samples += (
        Sample(5 * step, {"a": {f"zone:{each}.": each * step for each in range(20)}}) for step in range(361)
    )
    chart = build_chart("zone", traffic.intervals())
    assert (len(chart.columns), len(chart.series), len(chart.rows)) == (60, 7, 19)
    assert sum(each.total for each in chart.series) == 190 * 360
    assert [sum(each.rates) for each in chart.columns] == pytest.approx([38] * 60)


async def test_pod_metrics_are_read_through_the_api_server() -> None:
    client, traffic = AsyncMock(), Traffic()
    client.list.return_value.items = [
        {"metadata": {}, "ports": [{"port": 8080}], "endpoints": [{"targetRef": {"name": "a"}}]}
    ]
    client.get_text.return_value = "".join(
        f'dns_api_server_queries_total{{rcode="NOERROR",transport="{each}"}} 2\n' for each in ("udp", "tcp")
    )
    task = asyncio.create_task(traffic.scrape(client, "dns", ()))
    await asyncio.to_thread(poll_until, lambda: bool(traffic.samples), "a sample")
    task.cancel()
    await asyncio.wait([task])
    assert traffic.samples[0].counts == {"/api/v1/namespaces/dns/pods/a:8080/proxy/metrics": {"rcode:NOERROR": 4}}


@pytest.mark.slow
async def test_owner_can_evict_and_lift(url: str, cli: Cli, namespace: str, served_zone: str) -> None:
    path, form = f"/zones/{namespace}/zone/evictions", {"namespace": "shop", "name": f"www.{served_zone}", "type": ""}
    async with sign_in(url) as session:
        assert (await session.send(path, form | {"namespace": namespace}))[0] == 422
        token = form_value((await session.send(path, form))[1], "confirm")
        assert "evictions" not in await asyncio.to_thread(cli.ok, "get", "zone", "zone", "-o", "json")
        assert "Lift the eviction of the records at www" in (await session.send(path, form | {"confirm": token}))[1]
        text = await confirm(session, path, form | {"lift": ""})
        assert "Lifted" in text
        assert "Lift the eviction" not in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "warning"),
    [
        ({"comment": "second"}, "so yours replaces &#34;first&#34;"),
        ({"ttl": "1h"}, "changes from 300 to 3600"),
        ({"comment": "first", "ttl": "5m"}, None),
        ({}, None),
    ],
)
async def test_added_value_replaces_no_comment_or_ttl_unseen(
    url: str, cli: Cli, namespace: str, served_zone: str, fields: dict[str, str], warning: str | None
) -> None:
    await asyncio.to_thread(cli.ok, "record", "add", f"www.{served_zone}", "A", "192.0.2.1", "--comment", "first")
    form = {"name": "www", "type": "A", "values": "192.0.2.2", "comment": "", **fields}
    async with sign_in(url) as session:
        _, page = await session.send(f"/zones/{namespace}/zone/record", form)
    listed = await asyncio.to_thread(cli.ok, "record", "list", served_zone, "A")
    assert (warning or "Saved www.") in page
    assert ("192.0.2.2" in listed, "first" in listed) == (warning is None, True)


@pytest.mark.slow
async def test_plan_does_not_offer_to_remove_an_unsaved_record(url: str, namespace: str, served_zone: str) -> None:
    async with sign_in(url) as session:
        _, plan = await session.send(f"/zones/{namespace}/zone/record", {"name": "a", "type": "CNAME", "values": "b"})
    assert (f">Add b.{served_zone} A<" in plan, ">Remove a." in plan) == (True, False)


@pytest.mark.slow
async def test_result_names_an_alias_as_one_record(url: str, cli: Cli, namespace: str, served_zone: str) -> None:
    await asyncio.to_thread(cli.ok, "record", "add", f"www.{served_zone}", "A", "192.0.2.1")
    async with sign_in(url) as session:
        page = await confirm(
            session, f"/zones/{namespace}/zone/record", {"type": "ALIAS", "values": "www", "comment": ""}
        )
        undo = (await session.send(re.findall(r'(/zones/[^"]+/undo[^"]+)"', page)[0]))[1]
    assert f"Saved {served_zone} ALIAS." in page
    assert ", made in the console: Created @ A" in undo


@pytest.mark.slow
async def test_alias_comment_and_warnings(url: str, cli: Cli, namespace: str, served_zone: str) -> None:
    await asyncio.to_thread(cli.ok, "record", "add", f"www.{served_zone}", "A", "192.0.2.1")
    path = f"/zones/{namespace}/zone/record"
    async with sign_in(url) as session:
        save = partial(confirm, session, path)
        assert "home &lt;page&gt;" in await save({"type": "ALIAS", "values": "www", "comment": "home <page>"})
        key = f"{namespace}/apex-a.zone"
        _, page = await session.send(f"{path}?key={key}")
        assert 'value="ALIAS"' in page
        await save({"key": key, "values": "www", "comment": ""})
        _, plan = await session.send(path, {"type": "TXT", "values": "v=spf1 a\nv=spf1 mx"})
        assert "several SPF policies" in plan
    listed = await asyncio.to_thread(cli.ok, "record", "list", served_zone, "ALIAS")
    assert (listed.count(f"alias www.{served_zone}."), listed.count("; home <page>")) == (2, 0)
