"""The page that shows doctor's checks, and dismisses or restores the audit's findings."""

import asyncio
import re
from collections.abc import AsyncIterator

from controllers.api.group import RECORD_SETS
from controllers.api.switches import AUDIT_RESOLVER
from controllers.audit.findings import AuditFinding
from dns_api.cli.console.changes import FIELD_MANAGER
from dns_api.cli.console.fixes import locate_fix
from dns_api.cli.console.pages import paginate
from dns_api.cli.console.review import report
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.record_deeds import describe_dismissal
from dns_api.operations.change.result import done
from dns_api.operations.diagnose.audit import (
    DISMISSIBLE,
    NOT_DETECTED,
    list_findings,
    parse_causes,
    read_all_zones,
    run_audit,
    set_dismissed,
)
from dns_api.operations.diagnose.doctor.audit import check_hidden
from dns_api.operations.diagnose.doctor.checks import build_checks, run_check
from dns_api.operations.diagnose.doctor.report import RESULTS
from dns_api.operations.diagnose.finding import Finding, fold_servers
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import Notice, listen
from dns_api.operations.read.switches import read_switches
from lib.kube.objects import ObjectKey


async def diagnostics(request: Request) -> Page | Redirect:
    cluster = request.cluster
    if request.is_post:
        return await _set_dismissed(request)
    if "fix" in request.form:
        return Redirect(await locate_fix(cluster, request.field("fix")))
    if "dismissed" in request.form:
        dismissed = [each for each in await list_findings(cluster) if each.is_dismissed]
        return Page("doctor", page=paginate(request, dismissed), shows_dismissed=True, dismissible=DISMISSIBLE)

    await cluster.client.get_raw("/version")
    notices: list[Notice] = []
    with listen(notices.append):
        findings, audited = await _run_checks(request)
    findings = fold_servers(findings)
    by_result = {result: [each for each in findings if each.status is status] for status, result in RESULTS.items()}
    open_findings = [each for each in audited if not each.is_dismissed]
    warnings = [*open_findings, *by_result["warning"]]  # A broken record affects every client, unlike most warnings.
    problems = [*by_result["failed"], *warnings]
    switches = await read_switches(cluster.client, cluster.system_namespace)
    return Page(
        "doctor",
        page=paginate(request, problems),
        first=next(iter(problems), None),
        labels=RESULTS,
        results=by_result | {"warning": warnings},
        dismissible=DISMISSIBLE,
        dismissed_count=len(audited) - len(open_findings),
        notes=list(dict.fromkeys(each.text for each in notices)),
        limits=list(filter(None, (NOT_DETECTED, switches.explain(AUDIT_RESOLVER)))),
    )


async def _run_checks(request: Request) -> tuple[list[Finding], list[AuditFinding]]:
    """Return the results of doctor's checks and, separately, all findings of the audit.

    Doctor's own audit check reports only the first few findings, as text. The page needs every finding with its
    RecordSet and cause, so that the user can dismiss it.
    """
    cluster, audited = request.cluster, list[AuditFinding]()

    async def check_records() -> AsyncIterator[Finding]:
        zones = await read_all_zones(cluster)
        audited.extend(await run_audit(cluster, zones))
        async for finding in check_hidden(cluster, zones):
            yield finding

    checks = await build_checks(cluster, cluster.system_namespace)
    if "audit" in checks:
        checks["audit"] = check_records
    results = await asyncio.gather(*(run_check(name, check) for name, check in checks.items()))
    return [each for found in results for each in found], audited


async def _set_dismissed(request: Request) -> Redirect:
    client, causes = request.cluster.client, parse_causes([request.field("cause")])
    key = ObjectKey(request.field("namespace"), request.field("name"))
    if not all(re.fullmatch("[a-z0-9][a-z0-9.-]*", each) for each in key):
        raise CommandError("Select a finding on the Diagnostics page.")
    before = await client.get(RECORD_SETS, **key._asdict())
    add, remove = ((), causes) if "restore" in request.form else (causes, ())
    after = await set_dismissed(client, key, FIELD_MANAGER, add=add, remove=remove)
    return report(done(describe_dismissal(f"RecordSet {key}", before, after)), "/doctor")
