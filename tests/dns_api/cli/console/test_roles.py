"""What each role can do on every page, for named tokens and for the users of a proxy."""

import asyncio
import re
from collections.abc import Mapping
from typing import Any, Final
from unittest.mock import AsyncMock, Mock

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from dns_api.cli.connection import Connection
from dns_api.cli.console import sessions
from dns_api.cli.console.cluster import Cluster
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.server import MAX_USER_FORM_BYTES, Console
from dns_api.operations.access.tokens import TokenRequest, create_token, revoke_token
from dns_api.operations.read.identity import Identity
from dns_api.operations.read.installation import NAME_PREFIX_LABEL
from dns_api.standalone.tokens import Role
from lib.kube.http_transport import HttpTransport
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.roles import SECRET, TABLE, Row, Site, proxy_headers, site, submit
from tests.dns_api.cli.console.session import Session
from tests.product.product import Up
from tests.product.run import SharedProducts
from tests.support.objects import record_set, to_yaml, zone

__all__ = ["site"]

USERS: Final = ("view", "edit", "admin", "namespace", "owner")
"""Each can do what the earlier ones can. The first three have a role for the zone, and the fourth is `admin` of its namespace."""


@pytest.fixture
def up(shared_products: SharedProducts) -> Up:
    return shared_products.get("console-roles")


def test_every_route_has_a_row_in_the_table() -> None:
    app = Console(Cluster(Connection(AsyncMock(), "", ""), None, ""), "t", VIEWS).app
    routes = {each.canonical.replace("/zones/{namespace}/{zone}", "ZONE") for each in app.router.resources()}
    assert {each.removeprefix("/{root}") for each in routes} == {*TABLE, "/static", "/logout"}


@pytest.fixture
def other_zone(cli: Cli, served_zone: str) -> str:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("classified"), zone(f"hidden-{served_zone}", "other")))
    cli.ok("wait", "recordset/classified", "zone/other")
    return f"hidden-{served_zone}"


@pytest.mark.slow
async def test_each_role_can_do_exactly_what_the_table_says(
    other_zone: str, site: Site, namespace: str, domain: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    await create_token(site.owner, TokenRequest("editors", Role.EDIT, zone=domain, group="editors"))
    users = {
        "view": await site.with_token(TokenRequest("view", Role.VIEW, zone=domain)),
        "edit": await site.with_groups("unknown, editors"),
        "admin": await site.with_token(TokenRequest("admin", Role.ADMIN, zone=domain)),
        "namespace": await site.with_token(TokenRequest("namespace", Role.ADMIN, namespace)),
        "owner": (await site.browse("?token=t"))[1],
    }
    stranger = await site.with_token(TokenRequest("stranger", Role.ADMIN, "elsewhere"))
    send, writes, as_owner = HttpTransport.request, list[str](), list[str]()

    async def observe(self: HttpTransport, method: str, path: str, query: Mapping[str, str], **options: Any) -> bytes:
        is_group_lookup = path == "/version" or query.get("fieldSelector", "").endswith("/token")
        is_watch_resuming = query.get("limit") == "1"  # Those of the owner's own pages.
        is_server_lookup = path.endswith("/endpointslices") or query.get("labelSelector") == NAME_PREFIX_LABEL
        is_own_read = method == "GET" and (is_group_lookup or is_watch_resuming or is_server_lookup)
        if self is site.owner._transport and not is_own_read:
            as_owner.append(path)
        # The stranger can write to its own namespace. The Zone has no grant for that.
        body = await send(self, method, path, query, **options)
        is_dry_run = "dryRun" in query or b"dryRun" in (options.get("body") or b"")
        is_server_report = "/hostedzones/" in path and path.endswith("/status")  # The name server uses HTTP too.
        if method != "GET" and not (is_dry_run or is_server_report or re.search("selfsubject|/elsewhere/", path)):
            writes.append(path)
        return body

    monkeypatch.setattr(HttpTransport, "request", observe)
    found = {}
    for route, row in TABLE.items():
        path = route.replace("ZONE", f"/zones/{namespace}/zone")
        form = {name: text.format(domain=domain, namespace=namespace) for name, text in row.form.items()}
        opens, changes = list[str](), None
        for name, session in {"stranger": stranger, **users}.items():
            status, page = await session.send(f"{path}?to=0&revision=1&value=192.0.2.1")
            assert status < 500, (name, route)
            assert name in ("namespace", "owner") or other_zone not in page, (name, route)
            assert name != "stranger" or "classified" not in page, route
            opens += [name] if status == 200 and name in USERS else []
            if name != "owner":
                assert as_owner == [], (name, route)
            as_owner.clear()
        assert writes == [], route
        assert opens == list(USERS[len(USERS) - len(opens) :]), route
        for name, session in {"stranger": stranger, **users}.items():
            await submit(session, path, form)
            if name != "owner":
                assert as_owner == [], (name, route)
            if writes:
                changes = name
                break
        # An import keeps a rejected RecordSet. The stranger's would go live when a later row shares the zone,
        # and the zone's namespace could then no longer delete the zone.
        for each in (await site.owner.list(RECORD_SETS, namespace="elsewhere")).items:
            await site.owner.delete(RECORD_SETS, namespace="elsewhere", name=each["metadata"]["name"])
        writes.clear()
        as_owner.clear()
        found[route] = Row(opens[0] if opens else None, changes, row.form)
        await asyncio.sleep(5)  # The history catches up.
    wrong = [f"{route}: {row}" for route, row in found.items() if row != TABLE[route]]
    assert not wrong, "\n".join(wrong)


@pytest.mark.parametrize(
    ("role", "offered"),
    [
        (Role.VIEW, set()),
        (Role.EDIT, {"Add record", "Import"}),
        (Role.ADMIN, {"Add record", "Import", "Create zone"}),
    ],
)
async def test_pages_offer_only_what_the_role_allows(site: Site, namespace: str, role: Role, offered: set[str]) -> None:
    session, path = await site.with_token(TokenRequest(f"offers-{role}", role, namespace)), f"/zones/{namespace}/zone"
    pages = "".join([(await session.send(each))[1] for each in ("/", path, f"{path}/keys")])
    actions = "Add record", "Import", "Create zone", "Create key", "Open"
    assert {each for each in actions if f">{each}<" in pages} == offered
    assert f"You have the role {role}" in (await session.send(f"{path}/dnssec"))[1]


async def test_revocation_and_expiry_end_logins(site: Site, namespace: str, domain: str) -> None:
    revoked = await site.with_token(TokenRequest("revoked", Role.VIEW, namespace))
    expiring = await site.with_token(TokenRequest("expiring", Role.VIEW, namespace, expires="1m"))
    await create_token(site.owner, TokenRequest("group", Role.VIEW, namespace, group="team"))
    member, path = await site.with_groups("team"), f"/zones/{namespace}/zone"
    assert [(await each.send(path))[0] for each in (revoked, expiring, member)] == [200] * 3
    # One user's cookie and CSRF token are worthless in another's session.
    (cookie,) = revoked.http.cookie_jar
    assert (await Session(member.http, expiring.root, "").send("/", Cookie=f"{cookie.key}={cookie.value}"))[0] == 401
    assert (await expiring.send("/logout", {"csrf": revoked.csrf}))[0] == 403

    for name in ("revoked", "group"):
        await revoke_token(site.owner, name)
    await create_token(site.owner, TokenRequest("revoked", Role.VIEW, namespace))
    assert [(await each.send(path))[0] for each in (revoked, expiring, member)] == [401, 200, 403]
    await asyncio.sleep(60)
    assert (await expiring.send(path))[0] == 401


async def test_large_session_of_the_proxy_is_accepted(site: Site, namespace: str, domain: str) -> None:
    await create_token(site.owner, TokenRequest("large", Role.VIEW, namespace, group="large"))
    groups = ",".join([*(f"{number:036}" for number in range(1000)), "large"])
    cookies = "; ".join(f"_oauth2_proxy_{number}={'a' * 4000}" for number in range(10))
    assert (await site.browse("sso/", proxy_headers(groups) | {"Cookie": cookies}))[0] == 200


async def test_only_the_proxy_can_name_a_user(site: Site, namespace: str, domain: str) -> None:
    await create_token(site.owner, TokenRequest("ops", Role.EDIT, namespace, group="ops"))
    await create_token(site.owner, TokenRequest("ops-too", Role.VIEW, group="ops"))
    anonymous = {name: text for name, text in proxy_headers("ops").items() if name != "Authorization"}
    forged = [proxy_headers("ops", each) for each in (b"", SECRET[1:], b"x" + SECRET, SECRET + b"x")]
    for headers in (anonymous, anonymous | {"Authorization": "Basic \xff"}, *forged, proxy_headers("nobody")):
        assert (await site.browse("sso/", headers))[0] == 403
    assert (await site.browse("sso/"))[0] == 401
    # A proxy that appends its own header would let the browser add one.
    for extra in (("X-Forwarded-Groups", "ops"), ("X-Forwarded-Email", "boss@example.com")):
        assert (await site.browse("sso/", [extra, *proxy_headers("ops").items()]))[0] == 403

    erin, public = await site.with_groups("ops"), {"Host": "dns.example.com", "Origin": "https://dns.example.com"}
    status, page = await erin.send("/", None, **public)
    assert (status, domain in page, ">erin@example.com" in page) == (200, True, True)
    assert (await erin.send("/", {}, **public | {"Origin": "https://attacker.test"}))[0] == 403
    assert (await erin.send("/", {"csrf": ""}))[0] == 403
    await submit(erin, f"/zones/{namespace}/zone/record", {"name": "www", "values": "192.0.2.1"})
    assert '<td data-label="By">erin@example.com' in (await erin.send(f"/zones/{namespace}/zone/history"))[1]
    assert (await site.browse("?token=t"))[0] == 200


async def test_import_of_a_user_is_bounded_and_reads_no_files(site: Site, namespace: str, domain: str) -> None:
    editor, owner = (
        await site.with_token(TokenRequest("pasting", Role.EDIT, namespace)),
        (await site.browse("?token=t"))[1],
    )
    path, large = f"/zones/{namespace}/zone/import", {"text": ";" + "a" * MAX_USER_FORM_BYTES}
    generated = {"text": "$generate 1-2 host$ A 192.0.2.$"}
    assert "owner can use $GENERATE" in (await editor.send(path, generated))[1]
    assert (await owner.send(path, generated))[0] == 200
    assert [(await each.send(path, large))[0] for each in (editor, owner)] == [413, 422]
    status, page = await editor.send(path, {"text": f"$INCLUDE {__file__}"})
    assert (status, "What each role" in page) == (422, False)


@pytest.mark.parametrize(
    ("page", "parser"), [("import", "imports.read_pasted_text"), ("record", "record_fields.parse_value")]
)
async def test_records_of_a_viewer_are_not_parsed(
    site: Site, namespace: str, domain: str, monkeypatch: pytest.MonkeyPatch, page: str, parser: str
) -> None:
    parse = Mock()
    monkeypatch.setattr(f"dns_api.cli.console.{parser}", parse)
    viewer = await site.with_token(TokenRequest(f"viewing-{page}", Role.VIEW, namespace))
    form = {"text": "www 60 A 192.0.2.1", "name": "www", "values": "192.0.2.1"}
    status, text = await viewer.send(f"/zones/{namespace}/zone/{page}", form)
    assert (status, "cannot change records" in text, parse.call_count) == (422, True, 0)


async def test_token_that_the_api_server_ignores_does_not_sign_in(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sessions, "read_identity", AsyncMock(return_value=Identity("kubernetes-admin", (), {})))
    assert (await site.browse("?token=dns-api.anything.0"))[0] == 401


@pytest.mark.slow
async def test_confined_user_can_use_the_move_page(site: Site, namespace: str) -> None:
    tenant = await site.with_token(TokenRequest("mover", Role.ADMIN, namespace))
    status, page = await tenant.send(f"/zones/{namespace}/zone/move", {"zone-class": "other"})
    assert (status, "other matches no shared settings" in page) == (422, True)


@pytest.mark.slow
@pytest.mark.parametrize("soa", ["", "@ 60 SOA ns.example.net. admin.example.net. 4000000 1 1 1 1\n"])
async def test_tenant_imports_into_a_zone_that_it_cannot_read(site: Site, namespace: str, soa: str) -> None:
    team, path = f"{namespace}-team", f"/zones/{namespace}/zone"
    shared = {"spec": {"allowedRecordSets": [{"namespaces": {"from": "All"}}]}}
    await site.owner.patch_merge(ZONES, shared, namespace=namespace, name="zone")
    tenant = await site.with_token(TokenRequest(team, Role.EDIT, team))
    assert "only your own records" in (await tenant.send(f"/?zone={namespace}/zone"))[1]

    await submit(tenant, f"{path}/import", {"text": f"{soa}shop 60 A 192.0.2.4"})

    (stored,) = (await site.owner.list(RECORD_SETS, namespace=team)).items
    assert (stored["spec"]["name"], stored["spec"]["zoneRef"]) == ("shop", {"name": "zone", "namespace": namespace})
