"""`dns-api uninstall`: the last step of removing dns-api from a cluster."""

from collections.abc import Iterator
from typing import Annotated, Final

import typer

from dns_api.cli.connection import ContextOption, KubeconfigOption, connect, run_for_result
from dns_api.cli.flags import OutputFormat, OutputFormatOption
from dns_api.cli.result import finish, writes
from dns_api.operations.backup.uninstall import FINALIZED_KINDS, remove_finalizers, require_stopped
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.imports.external_dns.rollback import HandBack, find_hand_backs
from dns_api.operations.imports.external_dns.workloads import MAX_LISTED
from dns_api.operations.output.table import TableWriter, wrap
from lib.base.text import format_list, pluralize
from lib.kube.client import Client

HEADER: Final = ("NAME", "TYPE", "SET", "TXT NAME", "TXT VALUE")


@writes
def uninstall_command(
    dry_run: Annotated[
        bool, typer.Option("--dry-run", help="Only report. This also works while dns-api is running.")
    ] = False,
    output: OutputFormatOption = OutputFormat.TABLE,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
) -> None:
    """Remove the finalizers that are left after `helm uninstall`.

    All records stay at their providers. Namespaces and the CRDs can then be deleted. Until they are, installing dns-api again
    resumes where it stopped.

    For a zone that was migrated from external-dns, the command lists the records that external-dns will not maintain. It reads
    the TXT registry at Route 53 or Cloudflare with your own credentials.

    Exit codes: 0 success; 1 dns-api is still running, or a request failed; 2 usage error.
    """

    async def uninstall(client: Client) -> Result:
        if not dry_run:  # Someone who hands back one zone needs the list while dns-api keeps running.
            await require_stopped(client)
        deeds = [
            Deed(Verb.REMOVE, f"the finalizers of {pluralize(count, ref.kind)}")
            for ref in FINALIZED_KINDS
            if (count := await remove_finalizers(client, ref, dry_run=dry_run))
        ]
        notes = [] if dry_run else ["no finalizer of dns-api is left; the records at your providers are unchanged"]
        notes += [line async for each in find_hand_backs(client) for line in _format_hand_back(each)]
        return done(deeds, is_dry_run=dry_run, notes=notes)

    finish(run_for_result(connect(kubeconfig, context), uninstall), output)


def _format_hand_back(found: HandBack) -> Iterator[str]:
    yield ""
    yield f"Zone {found.zone.key}:"
    if found.unregistered:
        yield from wrap(_describe_problem(found), "  ")
        rows = [
            (each.name, each.type, each.set_identifier or "-", each.entry_name or "-", found.entry_value)
            for each in found.unregistered
        ]
        yield from (f"    {line}" for line in TableWriter().format_rows([HEADER, *rows]))
        yield from wrap(
            "To hand one back, create the TXT record in its row, with the same set identifier and routing policy if it "
            "has any. Or delete the record at the provider, and external-dns creates it again on its next run.",
            "  ",
        )
    if impossible := sorted({each.name for each in found.unregistered if not each.entry_name}):
        names = format_list(impossible, MAX_LISTED)
        yield from wrap(f"With its --txt-prefix, external-dns cannot have an entry for {names} in this zone.", "  ")
    if found.hand_written:
        yield from wrap(
            f"external-dns does not read RecordSets, so nothing updates {format_list(found.hand_written, MAX_LISTED)}. "
            "Give these names no registry entry before a source requests them, or external-dns deletes them.",
            "  ",
        )


def _describe_problem(found: HandBack) -> str:
    if not found.unreadable:
        return "external-dns will not update or delete these records, because they have no registry entry:"
    return (
        f"Cannot read the registry: {found.unreadable}. external-dns will not update or delete those of these records "
        "whose TXT record is missing, as it is for all that were added after the switch. The newest come first:"
    )
