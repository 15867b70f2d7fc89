"""Every link and button that a role is offered leads to a page that the role can use."""

import asyncio
import html
import re
from typing import Final

import pytest

from dns_api.operations.access.tokens import TokenRequest
from dns_api.standalone.tokens import Role
from tests.dns_api.cli.command import Cli
from tests.dns_api.cli.console.roles import Site, site
from tests.dns_api.cli.console.session import FormParser, Session
from tests.product.product import Up
from tests.product.run import SharedProducts

__all__ = ["site"]

pytestmark = pytest.mark.slow

_LINK: Final = re.compile(r'<a [^>]*href="([^"#]*)"')
_FORM: Final = re.compile(r'<form [^>]*method="post" action="([^"]*)".*?</form>', re.DOTALL)
_BUTTON: Final = re.compile(r'<button(?![^>]*type=)(?:[^>]* name="([\w-]+)")?(?:[^>]* value="([^"]*)")?')
_REFUSAL: Final = re.compile(r"does not let you|You may not|is forbidden|Access denied|Only the owner of|cannot change")
_UNFOLLOWED: Final = re.compile(r"[?&]sort=|/trace\?|/logout")
"""These lead to many pages of one kind, or end the session."""


@pytest.fixture
def up(shared_products: SharedProducts) -> Up:
    return shared_products.get("console-roles")


def fill_zone(cli: Cli, namespace: str, domain: str) -> None:
    team, zone = f"{namespace}-shop", f"{namespace}/zone"
    cli.ok("apply", "-f", "-", stdin=f"{{apiVersion: v1, kind: Namespace, metadata: {{name: {team}}}}}")
    cli.ok("zone", "grant", zone, team, "shop", "dead", "--yes")
    cli.ok("record", "add", f"shop.{domain}", "A", "192.0.2.7", "--zone", zone, "-n", team)
    cli.ok("record", "add", f"dead.{domain}", "CNAME", "gone", "--zone", zone, "-n", team, "--yes")
    cli.ok("record", "add", f"www.{domain}", "CNAME", "missing", "--yes")
    cli.ok("record", "add", f"app.{domain}", "A", "192.0.2.1")


async def find_refusals(session: Session) -> tuple[set[str], list[str]]:
    """Follow all links, and press each button that needs no input, up to its plan. Return the visited paths too."""
    root = "/" + session.root.rpartition("/")[2]
    pending, seen, refusals = [("/", "")], {"/"}, []

    def check(request: str, status: int, page: str) -> None:
        found = None if "<h1>Diagnostics" in page else _REFUSAL.search(page)  # It says why it has skipped a check.
        if status in (401, 403, 404) or status >= 500 or found:
            refusals.append(f"{request}: {status} {page[found.start() - 60 : found.end() + 80] if found else ''}")

    while pending:
        path, source = pending.pop()
        status, page = await session.send(path)
        check(f"{path} from {source}", status, page)
        for link in map(html.unescape, _LINK.findall(page)):
            target = path.partition("?")[0] + link if link.startswith("?") else link.removeprefix(root)
            if target and target not in seen and not _UNFOLLOWED.search(target):
                seen.add(target)
                pending.append((target, path))
        for form in (each for each in _FORM.finditer(page) if " required" not in each[0]):
            action, (fields,) = html.unescape(form[1]).removeprefix(root), FormParser(form[0]).forms
            for name, value in _BUTTON.findall(form[0]):
                if name != "confirm" and not _UNFOLLOWED.search(action):
                    pressed = {name: html.unescape(value)} if name else {}
                    check(f"{name or 'button'} on {path}", *await session.send(action, fields | pressed))
    return seen, refusals


@pytest.mark.parametrize("who", ["view", "edit", "admin", "namespace", "team"])
async def test_no_link_or_button_leads_to_a_refusal(
    site: Site, cli: Cli, namespace: str, domain: str, who: str
) -> None:
    await asyncio.to_thread(fill_zone, cli, namespace, domain)
    name = f"{who}-{namespace}"
    if who in ("namespace", "team"):
        wanted = TokenRequest(name, Role.ADMIN, f"{namespace}-shop" if who == "team" else namespace)
    else:
        wanted = TokenRequest(name, Role(who), zone=f"{namespace}/zone")
    visited, refusals = await find_refusals(await site.with_token(wanted))
    assert not refusals, "\n".join(refusals)
    assert f"/zones/{namespace}/zone/keys" in visited
