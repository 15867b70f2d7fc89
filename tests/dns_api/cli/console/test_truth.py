"""Every page gives every role a status that agrees with the name server's answer."""

import asyncio
import html
import json
import re
from contextlib import AsyncExitStack
from functools import partial

import pytest

from tests.dns_api.cli.console.session import FormParser, Session, confirm, sign_in
from tests.dns_api.cli.console.truth import BACKUP, DOWN, ROLES, Scene, scene, up, wait_for_findings
from tests.product.claim import claim
from tests.product.harness import routed
from tests.support.objects import record_set, to_yaml, zone
from tools.polling import poll_until

__all__ = ["scene", "up"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

BADGE = re.compile(r'<span class="badge (\w+)">([^<]*)</span>')


async def read(session: Session, path: str) -> str:
    status, page = await session.send(path)
    assert status == 200, page
    return html.unescape(page)


def status_of(page: str, name: str) -> tuple[str, str]:
    """Return the tone and text of the last badge in the row of a table whose first link has the text `name`."""
    (row,) = (
        each for each in page.split("<tr")[1:] if re.search(rf'class="name"><a [^>]*>{re.escape(name)}</a>', each)
    )
    return BADGE.findall(row.partition("</tr>")[0])[-1]


async def zone_health(session: Session) -> list[tuple[str, str]]:
    """Return the badges in the column Health of the only zone."""
    return BADGE.findall((await read(session, "/")).partition("<tbody>")[2].split("<td")[2])


def verdict(page: str, box: str) -> tuple[str, str]:
    """Return the tone and the headline of a page's summary."""
    return re.findall(rf'id="{box}" class="notice (\w+)">\s*<h2>(.*?)</h2>', page, re.DOTALL)[0]


async def test_each_role_sees_on_each_page_what_dig_returns(scene: Scene) -> None:
    await asyncio.to_thread(scene.add_faults)
    await asyncio.to_thread(scene.hold_an_edit)
    declared = {"www": "192.0.2.1", "typo": "", "held": "192.0.2.99", "down": DOWN, "front": DOWN}
    answers = {name: await asyncio.to_thread(scene.dig, name) for name in declared}
    assert answers == {"www": {"192.0.2.1"}, "typo": "NXDOMAIN", "held": {"192.0.2.2"}, "down": {DOWN}, "front": {DOWN}}
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection(DOWN, scene.closed_port)
    works = {name: answers[name] == {address} and address != DOWN for name, address in declared.items()}
    listed = await asyncio.to_thread(scene.statuses)
    assert {name: listed[name] == "Live" for name in declared} == works
    assert [listed[name] for name in ("typo", "down", "front")] == ["Broken", "Unhealthy", "Unhealthy"]

    for role in ROLES:
        async with sign_in(await scene.sign_in_url(role)) as session:
            table, found = await read(session, scene.path), await read(session, f"/search?value={scene.domain}")
            doctor = await read(session, "/doctor")
            for name, is_working in works.items():
                fqdn = f"{name}.{scene.domain}"
                tone, text = status_of(table, name)
                assert (tone == "ok", text) == (is_working, listed[name]), (role, name)
                assert status_of(found, fqdn) == (tone, text), (role, name)
                tone, headline = verdict(await read(session, f"/trace?name={fqdn}"), "conclusion")
                # The trace of a working name warns that its zone has a held change.
                assert tone == ("warn" if is_working else "bad"), (role, headline)
                assert (f"get A {declared[name]}" in headline) == is_working, (role, headline)
            assert verdict(doctor, "summary")[0] == "bad", role
            assert f"the target secrt.{scene.domain} does not exist" in doctor.lower(), role
            assert f"{DOWN}" in doctor, role
            assert "change guard" in doctor, role
            assert await zone_health(session) == [("warn", "Needs confirmation"), ("bad", "4 problems")], role
            for tab in ("", "/settings", "/history", "/grants", "/keys"):
                heading = (await read(session, scene.path + tab)).partition("<h1>")[2].partition("</div>")[0]
                assert [tone for tone, _ in BADGE.findall(heading)] == ["warn"], (role, tab)


async def test_servers_that_are_all_down_are_a_problem_in_the_commands(scene: Scene) -> None:
    await asyncio.to_thread(scene.add_faults)
    await scene.run("record", "delete", f"typo.{scene.domain}", "CNAME", "--yes")
    (row,) = json.loads(await scene.run("zone", "list", "-o", "json"))
    assert row["status"] == "Degraded"
    doctor = await asyncio.to_thread(scene.cli.run, "doctor", "-o", "json")
    assert (doctor.code, '"failed"' in doctor.stdout) == (1, True)
    assert "AllUnhealthy" in doctor.stdout
    async with sign_in(scene.url) as session:
        assert 'class="badge ok">Live' not in await read(session, f"{scene.path}/settings")

    warnings = (await asyncio.to_thread(scene.cli.run, "record", "list", scene.domain)).stderr
    await scene.run(*re.findall("`dns-api (.*--health-check off.*?)`", warnings)[0].split())
    assert set((await asyncio.to_thread(scene.statuses)).values()) == {"Live"}


async def test_a_token_is_warned_about_a_typo_in_a_shared_zone(scene: Scene) -> None:
    theirs = record_set("shop", spec={"zoneRef": {"namespace": scene.namespace, "name": "zone"}})
    await scene.run("apply", "-n", scene.team, "-f", "-", stdin=to_yaml(theirs))
    await scene.run("wait", "-n", scene.team, "rrset")
    async with sign_in(await scene.sign_in_url("edit")) as session:
        form = {"name": "typo", "type": "CNAME", "values": f"secrt.{scene.domain}."}
        assert "does not exist" in (await session.send(f"{scene.path}/record", form))[1]
        form = {"name": "store", "type": "CNAME", "values": f"shop.{scene.domain}."}
        assert "does not exist" not in (await session.send(f"{scene.path}/record", form))[1]
        assert status_of(await read(session, scene.path), "store") == ("ok", "Live")
        assert verdict(await read(session, "/doctor"), "summary")[0] != "ok", "the installation was not checked"


async def test_a_tenant_sees_the_managers_findings_and_nothing_else(scene: Scene) -> None:
    theirs, target = scene.cli.in_namespace(scene.team), f"secrt.{scene.domain}"
    async with sign_in(await scene.sign_in_url("tenant")) as session:
        form = {"name": "shop", "type": "CNAME", "values": f"{target}."}
        assert f"Cannot check {target}" in (await session.send(f"{scene.path}/record", form))[1]
        await confirm(session, f"{scene.path}/record", form)
        (stored,) = (await asyncio.to_thread(theirs.object, "recordsets"))["items"]
        await wait_for_findings(theirs, stored["metadata"]["name"], "TargetMissing")
        pages = [await read(session, path) for path in ("/doctor", f"/trace?name=shop.{scene.domain}", scene.path, "/")]
        for page in pages:
            assert f"{target} does not exist" in page
            assert f"secret.{scene.domain}" not in page
        assert status_of(pages[2], "shop") == ("bad", "Broken")
        assert 'class="badge ok"' not in pages[1]

        await scene.run("record", "add", target, "A", "192.0.2.7")
        await wait_for_findings(theirs, stored["metadata"]["name"])
        assert status_of(await read(session, scene.path), "shop") == ("ok", "Live")


async def test_a_token_learns_nothing_about_the_zone_in_which_a_chain_ends(scene: Scene) -> None:
    other = f"other-{scene.domain}"
    link = claim("link", "CNAME", f"classified.{other}").manifest()
    link["spec"]["zoneRef"] = {"name": "private"}
    manifests = zone(other, "private"), link, claim("far", "CNAME", f"link.{other}").manifest()
    await scene.run("apply", "-f", "-", stdin=to_yaml(*manifests))
    await scene.run("wait", "zone,rrset")
    await wait_for_findings(scene.cli, manifests[2]["metadata"]["name"], "TargetMissing")
    async with sign_in(await scene.sign_in_url("view")) as session:
        table = await read(session, scene.path)
        assert status_of(table, "far") == ("bad", "Broken")
        for page in (table, await read(session, "/doctor")):
            assert f"link.{other} leads to a name" in page
            assert "classified" not in page
        await scene.run("record", "set", f"far.{scene.domain}", "CNAME", "--dismiss", "TargetMissing")
        assert status_of(await read(session, scene.path), "far") == ("ok", "Live")


async def test_a_lost_grant_is_a_plain_problem_and_an_eviction_is_none(scene: Scene) -> None:
    theirs = record_set("shop", spec={"zoneRef": {"namespace": scene.namespace, "name": "zone"}})
    await scene.run("apply", "-n", scene.team, "-f", "-", stdin=to_yaml(theirs))
    await scene.run("wait", "-n", scene.team, "rrset")
    await scene.run("zone", "grant", "zone", scene.team, "shop", "--remove", "--yes")
    await scene.run("wait", "-n", scene.team, "rrset", "--for", "condition=Accepted=False")
    async with sign_in(await scene.sign_in_url("tenant")) as tenant, sign_in(scene.url) as owner:
        doctor = await read(owner, "/doctor")
        assert f"{scene.team}/shop" in doctor
        for page in (doctor, await read(tenant, "/doctor")):
            assert not re.findall(".{0,99}(?:Accepted is|ZoneUnit|generation).{0,99}", page)

        await scene.run("zone", "evict", "zone", scene.team, "--yes")
        await scene.run("wait", "zone")
        assert await asyncio.to_thread(scene.dig, "shop") == "NXDOMAIN"
        assert status_of(await read(owner, scene.path), "shop") == ("plain", "Evicted")
        assert await zone_health(owner) == [("ok", "Live")]
        assert f"{scene.team}/shop" not in await read(owner, "/doctor")
        assert "has evicted these records" in await read(tenant, "/doctor")


async def test_whoever_reads_the_zone_sees_the_frozen_record_of_another_team(scene: Scene) -> None:
    shop = f"shop.{scene.domain}"
    await scene.run("record", "add", shop, "TXT", "hello", "--zone", f"{scene.namespace}/zone", "-n", scene.team)
    problem = f"Namespace {scene.team} has no grant for shop TXT, so the record is frozen"
    async with AsyncExitStack() as stack:
        sessions = {role: await stack.enter_async_context(sign_in(await scene.sign_in_url(role))) for role in ROLES}
        for session in sessions.values():
            assert status_of(await read(session, scene.path), "shop") == ("ok", "Live")

        await scene.run("zone", "grant", "zone", scene.team, "shop", "--remove", "--yes")
        await scene.run("wait", "-n", scene.team, "rrset", "--for", "condition=Accepted=False")
        await scene.run("wait", "zone")
        for role, session in sessions.items():
            for path in (scene.path, "/", "/doctor", f"/trace?name={shop}"):
                page = await read(session, path)
                assert problem in page, (role, path)
                assert ("Grant the name" in page) == (role in ("owner", "admin")), (role, path)
            assert status_of(await read(session, scene.path), "shop") == ("bad", "Not allowed by zone"), role
            assert status_of(await read(session, f"/search?value={shop}"), shop) == ("bad", "Not allowed by zone"), role
            assert problem in verdict(await read(session, "/doctor"), "summary")[1], role
        # The frozen record keeps its name, so a token cannot take that over.
        form = {"name": "shop", "type": "TXT", "values": "mine"}
        assert f"namespace {scene.team}" in (await sessions["edit"].send(f"{scene.path}/record", form))[1]

        await scene.run("zone", "grant", "zone", scene.team, "shop")
        await scene.run("wait", "-n", scene.team, "rrset")
        for role, session in sessions.items():
            assert status_of(await read(session, scene.path), "shop") == ("ok", "Live"), role


async def test_a_token_sees_that_the_servers_of_another_team_are_down(scene: Scene) -> None:
    shop = f"shop.{scene.domain}"
    check = {"protocol": "TCP", "port": scene.closed_port, "intervalSeconds": 1, "failureThreshold": 1}
    theirs = routed(claim("shop", "A", DOWN).manifest(), healthCheck=check, backup=[BACKUP])
    theirs["spec"]["zoneRef"] = {"namespace": scene.namespace, "name": "zone"}
    await scene.run("apply", "-n", scene.team, "-f", "-", stdin=to_yaml(theirs))
    await scene.run("record", "add", f"front.{scene.domain}", "CNAME", f"{shop}.")
    listing = partial(scene.cli.in_namespace(scene.team).ok, "get", "recordsets", "-o", "json")
    await asyncio.to_thread(poll_until, lambda: "AllUnhealthy" in listing(), "the health checks to fail")
    await scene.run("wait", "zone,rrset")
    async with sign_in(await scene.sign_in_url("view")) as session:
        for name in ("shop", "front"):
            assert status_of(await read(session, scene.path), name) == ("bad", "Unhealthy")
            tone, headline = verdict(await read(session, f"/trace?name={name}.{scene.domain}"), "conclusion")
            assert tone == "bad", headline
            assert f"{shop} A fails its health check" in headline
        doctor = await read(session, "/doctor")
        assert verdict(doctor, "summary")[0] == "bad"
        assert f"{DOWN} (connection refused)" in doctor
        assert "Open the record" not in doctor


async def test_a_tenant_traces_its_own_records_on_loopback_and_no_others(scene: Scene) -> None:
    async def add(name: str, kind: str, value: str) -> None:
        theirs = ["--zone", f"{scene.namespace}/zone", "-n", scene.team]
        await scene.run("record", "add", f"{name}.{scene.domain}", kind, value, *theirs)

    await scene.run("zone", "grant", "zone", scene.team, "*.shop")
    await add("shop", "A", "192.0.2.7")
    await add("www.shop", "CNAME", f"shop.{scene.domain}.")
    await add("both.shop", "TXT", "hello")
    await add("out.shop", "CNAME", f"secret.{scene.domain}.")
    await add("alias.shop", "ALIAS", f"secret.{scene.domain}.")
    await scene.run("record", "add", f"both.shop.{scene.domain}", "A", "192.0.2.1")
    assert await asyncio.to_thread(scene.dig, "alias.shop") == {"192.0.2.1"}

    answers = {"shop": "A 192.0.2.7", "www.shop": "A 192.0.2.7", "both.shop": "TXT"}
    async with sign_in(await scene.sign_in_url("tenant")) as session:
        for name in (*answers, "out.shop", "alias.shop", "secret", "missing"):
            page = await read(session, f"/trace?name={name}.{scene.domain}")
            tone, headline = verdict(page, "conclusion")
            assert (tone == "ok") == (name in answers), headline
            assert f"get {answers[name]}" in headline if name in answers else "unknown" in headline, headline
            assert "192.0.2.1" not in page, name


async def test_a_disabled_record_is_never_called_live(scene: Scene) -> None:
    await scene.run("record", "add", f"app.{scene.domain}", "CNAME", f"www.{scene.domain}.")
    async with sign_in(scene.url) as session:
        for old, new in (("app", "app"), ("app", "renamed")):
            link = re.findall(rf'record\?key=([^"]+)" aria-label="Edit {old} ', await read(session, scene.path))[0]
            (form,) = (
                each
                for each in FormParser(await read(session, f"{scene.path}/record?key={link}")).forms
                if "values" in each
            )
            form |= {"name": new, "type": "A", "values": "192.0.2.5", "disable": "1"}
            page = await confirm(session, f"{scene.path}/record", form)
            (message,) = re.findall(r'role="status"[^>]*>([^<]*)', page)
            assert "It is disabled and not served." in message
            assert status_of(page, new) == ("plain", "Disabled")
            assert await asyncio.to_thread(scene.dig, new) == "NXDOMAIN"
