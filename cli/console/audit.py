"""The page that lists the audit's findings, and dismisses them."""

from __future__ import annotations

import re

from cli.console.changes import FIELD_MANAGER
from cli.console.cluster import Cluster
from cli.console.pages import paginate
from cli.console.server import Page, Redirect, Request
from controllers.api.switches import AUDIT_RESOLVER
from kube.objects import ObjectKey
from operations.diagnose.audit import NOT_DETECTED, list_findings, parse_causes, set_dismissed
from operations.diagnose.finding import Finding
from operations.diagnose.hidden import HIDDEN
from operations.output.errors import CommandError
from operations.output.notices import Notice, listen
from operations.read.switches import read_switches


async def audit(request: Request) -> Page | Redirect:
    if request.is_post:
        return await _set_dismissed(request)
    notices: list[Notice] = []
    with listen(notices.append):
        findings = await list_findings(request.cluster)
    shows_dismissed = "dismissed" in request.form
    shown = [each for each in findings if each.is_dismissed == shows_dismissed]
    switches = await read_switches(request.cluster.client, request.cluster.system_namespace)
    return Page(
        "audit",
        page=paginate(request, shown),
        hidden=[] if shows_dismissed else await _list_hidden(request.cluster),
        shows_dismissed=shows_dismissed,
        others=len(findings) - len(shown),
        notes=[each.text for each in notices],
        limits=list(filter(None, (NOT_DETECTED, switches.explain(AUDIT_RESOLVER)))),
    )


async def _list_hidden(cluster: Cluster) -> list[Finding]:
    health = await cluster.health(await cluster.list_zones())
    return [each for faults in health.faults.values() for each in faults.values() if each.cause == HIDDEN]


async def _set_dismissed(request: Request) -> Redirect:
    client, causes = request.cluster.client, parse_causes([request.field("cause")])
    key = ObjectKey(request.field("namespace"), request.field("name"))
    if not all(re.fullmatch("[a-z0-9][a-z0-9.-]*", each) for each in key):
        raise CommandError("Select a finding on the Audit page.")
    if "restore" in request.form:
        await set_dismissed(client, key, FIELD_MANAGER, remove=causes)
        return Redirect("/audit", "Restored the finding.")
    await set_dismissed(client, key, FIELD_MANAGER, add=causes)
    return Redirect("/audit", "Dismissed the finding.")
