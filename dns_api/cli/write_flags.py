"""The options that the commands for records and zones share."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated

import typer

from dns_api.cli.connection import ConnectionFlags
from dns_api.cli.flags import OutputFormat, OutputFormatOption, parse_duration, print_objects
from dns_api.cli.result import declared_fields
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.manifests import ManifestFormat, dump_manifests
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.reader import is_partial
from lib.kube.objects import Manifest

ForceOption = Annotated[
    bool, typer.Option("--force", help="Also change objects that a GitOps tool or an update key manages.")
]

IgnoreNotFoundOption = Annotated[bool, typer.Option("--ignore-not-found", help="Succeed if it is already gone.")]


@dataclass(frozen=True, slots=True)
class CommonFlags(ConnectionFlags):
    output: OutputFormatOption = OutputFormat.TABLE
    namespace: Annotated[
        str | None,
        typer.Option(
            "--namespace", "-n", metavar="NAME", help="Namespace to use. Default: search all that you can read."
        ),
    ] = None

    def includes(self, obj: Manifest) -> bool:
        return self.namespace in (None, obj["metadata"]["namespace"])

    def print_list(self, objects: Sequence[Manifest], rows: Sequence[Sequence[str]], if_empty: str) -> None:
        if self.output is not OutputFormat.TABLE:
            print_objects([each for each in objects if not is_partial(each)], self.output)
        else:
            print_table(rows, if_empty)


def print_table(rows: Sequence[Sequence[str]], if_empty: str) -> None:
    """Print a table whose first row is the header, or the message `if_empty` if it has no other row."""
    if len(rows) > 1:
        typer.echo("\n".join(TableWriter().format_rows(rows)))
    else:
        typer.echo(if_empty, err=True)


@dataclass(frozen=True, slots=True)
class WriteFlags(CommonFlags):
    dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Check the change without making it. Add -o yaml to print manifests.")
    ] = False
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do not ask for confirmation.")] = False
    wait: Annotated[bool, typer.Option(help="Wait until the change is served.")] = True
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait.")] = "2m"

    def __post_init__(self) -> None:
        parse_duration(self.timeout, "--timeout")

    @property
    def timeout_s(self) -> float:
        return parse_duration(self.timeout, "--timeout")

    @property
    def prints_manifests_only(self) -> bool:
        """Whether the user asks for manifests to commit, as one does for objects that a GitOps tool manages."""
        return self.dry_run and self.output is not OutputFormat.TABLE

    def require_namespace(self, obj: Manifest, subject: str) -> None:
        if not self.includes(obj):
            raise CommandError(f"{subject} belongs to namespace {obj['metadata']['namespace']}; change or omit -n")

    def report(self, line: str) -> None:
        """Print a message, keeping standard output free for manifests if they are requested."""
        typer.echo(line, err=self.output is not OutputFormat.TABLE)

    def print_manifests(self, objects: Sequence[Manifest]) -> None:
        """Print objects without the fields that the server sets, ready to be committed."""
        if self.output is not OutputFormat.TABLE:
            typer.echo(dump_manifests(list(map(declared_fields, objects)), ManifestFormat(self.output)), nl=False)
