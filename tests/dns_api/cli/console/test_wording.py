"""The errors and results of the console's forms are sentences about DNS."""

import html
import re

import pytest

from dns_api.operations.access.tokens import TokenRequest, create_token
from dns_api.standalone.tokens import Role
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.roles import TABLE, Site, site
from tests.dns_api.cli.console.session import JARGON, confirm
from tests.product.product import Up
from tests.product.run import SharedProducts
from tests.support.objects import to_yaml, zone

__all__ = ["site"]

pytestmark = pytest.mark.slow


@pytest.fixture
def up(shared_products: SharedProducts) -> Up:
    return shared_products.get("console-wording")


@pytest.fixture
def other_zone(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone(f"other-{served_zone}", "other")))


def find_jargon(page: str) -> list[str]:
    text = html.unescape(re.sub(r"(?s)<noscript>.*?</noscript>|<[^>]*>", " ", page))
    return [" ".join(text[max(0, each.start() - 80) : each.end() + 80].split()) for each in JARGON.finditer(text)][:1]


async def test_invalid_input_in_any_field(site: Site, namespace: str, domain: str) -> None:
    session, found = (await site.browse("?token=t"))[1], []
    for route, row in TABLE.items():
        path = route.replace("ZONE", f"/zones/{namespace}/zone")
        form = {name: text.format(domain=domain, namespace=namespace) for name, text in row.form.items()}
        fields = re.findall(
            r'<(?:input|textarea) (?![^>]*(?:hidden|checkbox|radio))[^>]*name="([^"]+)"', (await session.send(path))[1]
        )
        for field in fields:
            for junk in ("Not Valid!", "-1"):
                status, page = await session.send(path, form | {field: junk})
                assert status < 500, (route, field)
                found += [(route, field, junk, each) for each in find_jargon(page)]
    assert found == [], "\n".join(map(str, found))


async def test_records_that_an_import_leaves_out(site: Site, namespace: str, domain: str) -> None:
    session = (await site.browse("?token=t"))[1]
    text = "@ 60 CNAME example.net.\nshop 60 CNAME example.net.\nshop 60 TXT kept\n"
    page = (await session.send(f"/zones/{namespace}/zone/import", {"text": text}))[1]
    assert "<p>shop CNAME: " in page
    assert "or use the type ALIAS" in page
    assert find_jargon(page) == []


async def test_life_of_a_zone(site: Site, namespace: str, domain: str) -> None:
    session, path = (await site.browse("?token=t"))[1], f"/zones/{namespace}/new-{domain}"
    pages = [(await session.send("/zones/new", {"zone": f"new-{domain}", "namespace": namespace, "dnssec": "on"}))[1]]
    assert "Created" in pages[0]
    for page, form in {
        "settings": {"name-server": "ns.example.org"},
        "dnssec": {"dnssec": "off"},
        "delete": {"typed-name": f"new-{domain}"},
    }.items():
        pages += [(await session.send(f"{path}/{page}", form))[1], await confirm(session, f"{path}/{page}", form)]
    assert "Deleted" in pages[-1]
    assert [each for page in pages for each in find_jargon(page)] == []


async def test_roles_of_several_groups_apply_to_their_own_zones(
    other_zone: None, site: Site, namespace: str, domain: str
) -> None:
    for role, name in ((Role.EDIT, "zone"), (Role.VIEW, "other")):
        await create_token(site.owner, TokenRequest(name, role, zone=f"{namespace}/{name}", group=name))
    session = await site.with_groups("zone,other")
    pages = [(await session.send(f"/zones/{namespace}/{name}"))[1] for name in ("zone", "other")]
    assert [">Add record<" in each for each in pages] == [True, False]


async def test_refusal_names_the_role(site: Site, namespace: str, domain: str) -> None:
    session = await site.with_token(TokenRequest("viewer", Role.VIEW, zone=domain))
    refusal = f"Your role, view in zone {namespace}/zone, does not let you"
    status, error_page = await session.send("/zones/elsewhere/zone/settings")
    assert status == 403
    assert refusal in error_page
    _, form = await session.send("/zones/new", {"zone": f"new.{domain}", "namespace": namespace, "class": "class"})
    assert refusal in form
