"""`dns-api migrate external-dns`: predict a switch from external-dns, and print the chart values for it."""

import os
from enum import StrEnum
from typing import Annotated, Final

import typer

from controllers.providers.shared.account import SettingError
from controllers.providers.shared.lifecycle.errors import ProviderError
from dns_api.cli.connection import ContextOption, KubeconfigOption, connect, run_with_client
from dns_api.cli.flags import print_data
from dns_api.cli.zone.arguments import parse_object_name
from dns_api.operations.imports.external_dns.instances import read_instances
from dns_api.operations.imports.external_dns.report import TrialReport
from dns_api.operations.imports.external_dns.trial import Trial
from dns_api.operations.imports.external_dns.zones import Adoption
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.manifests import dump_yaml
from dns_api.operations.output.table import TableWriter
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from lib.kube.client import Client
from lib.kube.objects import ObjectKey

EXIT_NEEDS_REVIEW: Final = 3
HEADER: Final = ("ZONE", "NAME", "TYPE", "SET", "OUTCOME", "DETAIL")


class TrialFormat(StrEnum):
    TABLE = "table"
    JSON = "json"
    YAML = "yaml"
    VALUES = "values"


def external_dns_command(
    arguments: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[-- FLAGS]",
            help="Flags of external-dns. They replace those of every Deployment or, after NAMESPACE/NAME, of that one.",
        ),
    ] = None,
    deployment: Annotated[
        list[str] | None,
        typer.Option(metavar="NAMESPACE/NAME", help="Deployment of external-dns. Repeatable. Default: all."),
    ] = None,
    waive: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="Print values despite the error that names this flag or check. Repeatable."),
    ] = None,
    adopt: Annotated[
        list[str] | None,
        typer.Option(
            metavar="[NAMESPACE/]NAME",
            help="Also take over A, AAAA and CNAME records here that have no registry entry. * is a wildcard. Repeatable.",
        ),
    ] = None,
    namespace: Annotated[
        str, typer.Option("--namespace", "-n", metavar="NAME", help="Namespace of the Helm release and the Zones.")
    ] = SYSTEM_NAMESPACE,
    output: Annotated[
        TrialFormat,
        typer.Option("--output", "-o", help="Output format. With values, the table goes to standard error."),
    ] = TrialFormat.TABLE,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Show what dns-api would do with each record in the place of external-dns.

    The command reads the settings of every instance, the cluster's sources and, with your own credentials, the provider's
    zones. It writes nothing, and dns-api need not be installed. `-o values` prints the Helm values for the switch,
    unless they would replace existing Zones.

    Exit codes: 0 success; 1 the trial cannot run, or withholds the values; 2 usage error; 3 some records or settings need review.
    """
    keys = list(map(_parse_deployment, deployment or ()))
    adoptions = list(map(_parse_adoption, adopt or ()))
    waived = [each.removeprefix("--").removeprefix("no-") for each in waive or ()]
    parse_object_name(namespace, "--namespace")

    async def work(client: Client) -> int:
        try:
            instances = await read_instances(client, keys, arguments or (), os.environ)
            report = await Trial(client, namespace, adoptions, waived).run(instances)
        except SettingError as error:
            raise CommandError(escape_line(str(error))) from error
        except ProviderError as error:
            raise CommandError(f"cannot read the zones with your credentials: {error.message}") from error
        _print_report(report, output)
        return EXIT_NEEDS_REVIEW if report.needs_review else 0

    run_with_client(connect(kubeconfig, context), work)


def _parse_adoption(text: str) -> Adoption:
    namespace, _, pattern = text.lower().rpartition("/")
    return Adoption(namespace, pattern.removesuffix("."))


def _parse_deployment(text: str) -> ObjectKey:
    namespace, _, name = text.partition("/")
    if not namespace or not name:
        raise typer.BadParameter(f"must be NAMESPACE/NAME, got {text!r}", param_hint="--deployment")
    return ObjectKey(namespace, name)


def _print_report(report: TrialReport, output: TrialFormat) -> None:
    if output in (TrialFormat.JSON, TrialFormat.YAML):
        print_data(report.to_json(), output)
        return
    rows = [
        (each.zone, each.name, each.type or "-", each.set_identifier or "-", each.outcome, each.detail)
        for each in report.results
    ]
    for line in (*TableWriter().format_rows([HEADER, *rows]), escape_line(report.summary)):
        typer.echo(line, err=output is not TrialFormat.TABLE)
    for label, texts in (("note", report.notes), ("warning", report.warnings), ("error", report.errors)):
        for text in texts:
            typer.echo(f"{label}: {escape_line(text)}", err=True)
    if output is TrialFormat.TABLE:
        return
    if report.values is None:
        raise CommandError("the values are withheld", "correct or waive each error above")
    typer.echo(dump_yaml([report.values]), nl=False)


SUBCOMMANDS = (external_dns_command,)
