"""`dns-api doctor`: run the health checks and suggest fixes."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Annotated

import typer

from cli.api.connection import ContextOption, KubeconfigOption, SystemNamespaceOption, connect, run_with_client
from cli.doctor.finding import Finding, failed, format_findings, from_api_error, is_healthy, ok
from cli.doctor.installation import (
    check_admission,
    check_crds,
    check_lease,
    check_providers,
    check_webhook,
)
from cli.doctor.memory import LowMemoryError, check_free_memory
from cli.doctor.rbac import check_rbac
from cli.doctor.storage import check_storage
from cli.doctor.zones import check_delegations, check_dnssec, check_objects, check_servers
from cli.flags import OutputFormat, OutputFormatOption, print_data
from cli.record.access import Reader
from kube.client import Client
from kube.errors import KubeError

Check = Callable[[], AsyncIterator[Finding]]


def register(app: typer.Typer) -> None:
    app.command("doctor")(doctor_command)


def doctor_command(
    namespace: Annotated[
        str | None,
        typer.Option(
            "--namespace",
            "-n",
            metavar="NAME",
            help="Namespace for the dry-run admission check. Default: the context's namespace, or `default`. "
            "Objects are checked in all namespaces or, without that permission, in this one.",
        ),
    ] = None,
    system_namespace: SystemNamespaceOption = "dns-api-system",
    output: OutputFormatOption = OutputFormat.TABLE,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Check API access, storage, CRDs, Providers, webhooks, RBAC, the manager, objects, name servers, delegations and DNSSEC.

    Exit codes: 0 no check failed; 1 at least one check failed; 2 usage error.
    """
    connection = connect(kubeconfig, context)

    async def work(client: Client) -> int:
        version = await client.get_raw("/version")  # Fail early: every check needs the API server.
        findings = [ok("api", connection.server, f"reachable: {version.get('gitVersion', 'version unknown')}")]
        try:
            for name, check in build_checks(client, namespace or connection.namespace, system_namespace).items():
                check_free_memory()
                findings += await run_check(name, check)
        except LowMemoryError as error:
            remedy = "run doctor on your own machine; if this is a manager's container, raise its memory limit"
            findings.append(failed("memory", "doctor", str(error), remedy))
        if output is not OutputFormat.TABLE:
            report = {"healthy": is_healthy(findings), "findings": [each.dump() for each in findings]}
            print_data(report, output)
        else:
            typer.echo("\n".join(format_findings(findings)))
        return 0 if is_healthy(findings) else 1

    run_with_client(connection, work)


def build_checks(client: Client, namespace: str, system: str) -> dict[str, Check]:
    reader = Reader(client, namespace)
    return {
        "storage": lambda: check_storage(client),
        "definitions": lambda: check_crds(client),
        "providers": lambda: check_providers(client),
        "admission": lambda: _as_iterator(check_admission(client, namespace)),
        "webhook": lambda: check_webhook(client, system),
        "rights": lambda: check_rbac(client, system),
        "manager": lambda: _as_iterator(check_lease(client, system)),
        "objects": lambda: check_objects(reader),
        "servers": lambda: check_servers(client, system),
        "delegation": lambda: check_delegations(reader),
        "dnssec": lambda: check_dnssec(reader),
    }


async def _as_iterator(finding: Awaitable[Finding]) -> AsyncIterator[Finding]:
    yield await finding


async def run_check(name: str, check: Check) -> list[Finding]:
    """Run one check. An API error becomes a finding, so the remaining checks still run."""
    findings: list[Finding] = []
    try:
        async for each in check():
            findings.append(each)  # Keep the findings that precede an error.
    except KubeError as error:
        findings.append(from_api_error(name, "the API", error))
    return findings
