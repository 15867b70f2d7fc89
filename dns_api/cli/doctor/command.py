"""`dns-api doctor`: run the health checks and suggest fixes."""

from typing import Annotated

import typer

from dns_api.cli.connection import ContextOption, KubeconfigOption, SystemNamespaceOption, connect, run_with_client
from dns_api.cli.flags import OutputFormat, OutputFormatOption, print_data
from dns_api.operations.diagnose.doctor.checks import build_checks, run_check
from dns_api.operations.diagnose.doctor.report import dump_finding, failed, format_findings, is_healthy, ok
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.scan import LowMemoryError, check_free_memory
from lib.kube.client import Client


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
    show_all: Annotated[bool, typer.Option("--all", help="Also list the checks that passed or do not apply.")] = False,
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
            checks = await build_checks(Reader(client, namespace or connection.namespace), system_namespace)
            for name, check in checks.items():
                check_free_memory()
                findings += await run_check(name, check)
        except LowMemoryError as error:
            remedy = "run doctor on your own machine; if this is a manager's container, raise its memory limit"
            findings.append(failed("memory", "doctor", str(error), remedy))
        if output is not OutputFormat.TABLE:
            report = {"healthy": is_healthy(findings), "findings": [dump_finding(each) for each in findings]}
            print_data(report, output)
        else:
            typer.echo("\n".join(format_findings(findings, show_all=show_all)))
        return 0 if is_healthy(findings) else 1

    run_with_client(connection, work)
