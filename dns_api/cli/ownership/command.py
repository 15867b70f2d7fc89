"""`dns-api ownership`: show, verify, migrate, restore and release ownership records."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Annotated, Final

import dns.tsig
import typer

from dns_api.cli.connection import exit_on_error
from dns_api.cli.flags import OutputFormat, OutputFormatOption, as_usage_error, print_data
from dns_api.cli.ownership.report import (
    EXIT_AMBIGUOUS,
    collect_findings,
    format_entries,
    format_finding,
    format_markers,
    format_state,
    format_summary,
    print_lines,
    print_migration,
    print_release,
    print_restoration,
    state_to_json,
)
from dns_api.cli.progress import show_progress
from dns_api.cli.remote import RemoteFlags
from dns_api.cli.result import writes
from dns_api.operations.imports.zone_transfer import TransferError, read_tsig_key, resolve_server
from dns_api.operations.read.zone_access import REMOTE_FLAGS
from lib.base import system
from lib.zonemodel.name import Fqdn, validate_domain_name
from lib.zonemodel.presentation import format_name
from ownership.backends.protocol import Backend
from ownership.backends.rfc2136 import Rfc2136Backend
from ownership.backends.zone_file import open_zone_file
from ownership.entry import Entry
from ownership.errors import FormatError, OutcomeUnknownError, OwnershipError, UnavailableError
from ownership.legacy import (
    LegacyMarker,
    MigrationPlan,
    MigrationResult,
    RestoreResult,
    fetch_markers,
    fits_zone,
    migrate,
    name_markers,
    parse_markers,
    plan_migration,
    plan_restoration,
    restore,
)
from ownership.naming import OwnerID, marker_name, parse_owner_id, parse_writer_id, quote
from ownership.release import ReleaseResult, Selection, preview_release, release
from ownership.state import ZoneState, read_state

_OUTAGES: Final = (UnavailableError, OutcomeUnknownError)
BACKEND_FLAGS: Final = ", ".join(("--server", "--zone-file", *REMOTE_FLAGS))


@dataclass(frozen=True, slots=True)
class BackendOptions:
    """The flags that select a zone and its backend."""

    remote: RemoteFlags
    zone: Annotated[
        str | None,
        typer.Option(help="Domain name of the zone. Required with --server.", metavar="NAME", show_default=False),
    ] = None
    server: Annotated[
        str | None,
        typer.Option(
            "--server", "-s", help="Primary server that accepts dynamic updates (RFC 2136).", metavar="HOST[:PORT]"
        ),
    ] = None
    tsig_keys: Annotated[
        Path | None, typer.Option(help="File containing the TSIG key for --server.", metavar="FILE")
    ] = None
    tsig_key: Annotated[
        str | None, typer.Option(help="TSIG key name, if the file contains several keys.", metavar="NAME")
    ] = None
    zone_file: Annotated[Path | None, typer.Option(help="Use this zone file instead of a server.", metavar="FILE")] = (
        None
    )
    timeout: Annotated[float, typer.Option(min=0.01, help="Timeout for each DNS request, in seconds.")] = 5.0


def with_backend[T](options: BackendOptions, work: Callable[[Backend], Awaitable[T]]) -> T:
    """Open the selected backend, run `work` and return its result.

    Raises typer.BadParameter for invalid flags, and UnavailableError if the zone file cannot be read.
    """

    async def run() -> T:
        async with _open_backend(options) as backend:
            return await work(backend)

    return system.run(run())


@asynccontextmanager
async def _open_backend(options: BackendOptions) -> AsyncIterator[Backend]:
    remote = options.remote.zones
    if len(remote) + sum(each is not None for each in (options.zone_file, options.server)) != 1:
        raise typer.BadParameter(
            "specify exactly one of these flags. This command works at the provider, not through the cluster. "
            "For example, add `--zone example.com --server ADDRESS --tsig-keys FILE`",
            param_hint=BACKEND_FLAGS,
        )
    if remote:
        async with remote[0].open() as backend:
            yield _check_zone_name(backend, options)
    else:
        yield _build_backend(options)


def _check_zone_name(backend: Backend, options: BackendOptions) -> Backend:
    if options.zone is not None and options.zone.lower().rstrip(".") != backend.zone:
        raise typer.BadParameter(
            f"must match the provider's zone {backend.zone}, got {options.zone!r}", param_hint="--zone"
        )
    return backend


def _build_backend(options: BackendOptions) -> Backend:
    if options.zone is not None and (problem := validate_domain_name(options.zone)) is not None:
        raise typer.BadParameter(f"{options.zone!r} {problem}", param_hint="--zone")
    if options.zone_file is not None:
        return open_zone_file(options.zone_file, options.zone)
    if options.server is None or options.zone is None:
        raise typer.BadParameter("required with --server", param_hint="--zone")
    with as_usage_error("--server", TransferError):
        server = resolve_server(options.server)
    with as_usage_error("--tsig-keys, --tsig-key", TransferError):
        key = read_tsig_key(options.tsig_keys, options.tsig_key)
    signer = dns.tsig.Key(format_name(key.name), key.secret, f"hmac-{key.algorithm.hash_name}") if key else None
    return Rfc2136Backend(Fqdn(options.zone), server.host, server.port, signer, options.timeout, system=system)


OwnerOption = Annotated[str, typer.Option(help="Owner ID. An empty string selects the legacy owner.", metavar="ID")]
OwnersOption = Annotated[
    list[str] | None,
    typer.Option("--owner", help="Also look up this owner if the backend cannot list names. Repeatable.", metavar="ID"),
]
NamesOption = Annotated[
    list[str] | None,
    typer.Option("--name", help="Migrate only the markers for this name. Repeatable.", metavar="NAME"),
]
MarkersOption = Annotated[
    bool, typer.Option("--markers", help="Include legacy markers even if that requires a zone transfer.")
]
DryRunOption = Annotated[bool, typer.Option("--dry-run", help="Print the changes without applying them.")]


def show(
    backend_options: BackendOptions,
    names: Annotated[
        list[str] | None,
        typer.Argument(help="Show only the ownership entries for these names.", metavar="NAME", show_default=False),
    ] = None,
    owner: OwnersOption = None,
    all_entries: Annotated[bool, typer.Option("--entries", help="Show every ownership entry.")] = False,
    output: OutputFormatOption = OutputFormat.TABLE,
) -> None:
    """Show a zone's owners, their snapshot revisions and the records they own.

    Exit codes: 0 success; 1 ownership is ambiguous or unreadable; 2 usage error.
    """
    selected = {name.lower().rstrip(".") for name in names or ()}

    async def read(backend: Backend) -> tuple[ZoneState, tuple[LegacyMarker, ...] | None]:
        state = await read_state(backend, _parse_owners(owner))
        return state, await _load_markers(backend, selected) if selected or backend.enumerates else None

    with exit_on_error(OwnershipError):
        state, markers = with_backend(backend_options, read)
    unversioned = list(name_markers(state))
    if selected:
        wanted = {marker_name(Fqdn(name)) for name in selected}
        unversioned = [each for each in unversioned if each.record.name in wanted]
    if unversioned:
        markers = (*(markers or ()), *unversioned)
    entries = _select_entries(state, selected, all_by_default=all_entries or output is not OutputFormat.TABLE)
    if output is not OutputFormat.TABLE:
        print_data(state_to_json(state, entries, markers), output)
    else:
        print_lines([*format_state(state), *format_entries(entries), *format_markers(markers or ())])
    if not state.may_delete:
        raise typer.Exit(EXIT_AMBIGUOUS)


def _select_entries(state: ZoneState, names: set[str], *, all_by_default: bool) -> list[Entry]:
    if names:
        return sorted(entry for entry in state.exact_entries if entry.fqdn in names)
    return sorted(state.exact_entries) if all_by_default else []


def verify(
    backend_options: BackendOptions,
    owner: OwnersOption = None,
    markers: MarkersOption = False,
    output: OutputFormatOption = OutputFormat.TABLE,
) -> None:
    """Check all ownership records in a zone for consistency.

    Exit codes: 0 success; 1 ownership is ambiguous or unreadable; 2 usage error.
    """

    async def read(backend: Backend) -> tuple[ZoneState, tuple[LegacyMarker, ...]]:
        state = await read_state(backend, _parse_owners(owner))
        return state, await _load_markers(backend, ()) if markers or backend.enumerates else ()

    with exit_on_error(OwnershipError):
        state, found = with_backend(backend_options, read)
    results = list(collect_findings(state, found))
    ambiguous = any(finding.ambiguous for finding in results)
    if output is not OutputFormat.TABLE:
        document = {"zone": state.zone, "ambiguous": ambiguous, "findings": [asdict(each) for each in results]}
        print_data(document, output)
    else:
        print_lines(map(format_finding, results))
        print_lines([format_summary(state, results)])
    if ambiguous:
        raise typer.Exit(EXIT_AMBIGUOUS)


@writes
def migrate_command(
    backend_options: BackendOptions,
    owner: OwnerOption,
    name: NamesOption = None,
    dry_run: DryRunOption = False,
    output: OutputFormatOption = OutputFormat.TABLE,
) -> None:
    """Move an owner's legacy per-record markers into its snapshot.

    Markers are deleted only after the snapshot has been read back. Ambiguous markers, other owners' markers,
    and markers that dnsweaver could not read in its snapshot are kept. Existing entries that are in the wrong
    snapshot for dnsweaver move to the other one.

    Exit codes: 0 success; 1 ambiguous, failed or incomplete; 2 usage error.
    """

    async def preview(backend: Backend) -> tuple[MigrationPlan, ZoneState]:
        state = await read_state(backend, (owner_id,))
        state.get_snapshot(owner_id)
        return plan_migration(await _load_markers(backend, name or ()), owner_id), state

    async def work(backend: Backend) -> tuple[MigrationResult, ZoneState]:
        markers, before = await _load_markers(backend, name or ()), await read_state(backend, (owner_id,))
        with show_progress() as on_progress:
            return await migrate(backend, owner_id, markers, on_progress), before

    with exit_on_error(OwnershipError, outages=_OUTAGES):
        owner_id = parse_writer_id(owner)
        if dry_run:
            plan, state = with_backend(backend_options, preview)
            print_migration(plan, state, None, output, splits=state.needs_split(owner_id))
        else:
            result, state = with_backend(backend_options, work)
            print_migration(result.migration, None, result, output, splits=state.needs_split(owner_id))


@writes
def restore_command(
    backend_options: BackendOptions,
    owner: OwnerOption,
    dry_run: DryRunOption = False,
    output: OutputFormatOption = OutputFormat.TABLE,
) -> None:
    """Convert an owner's snapshot back to legacy per-record markers.

    The snapshot is deleted only after every marker has been read back. With --server, the same applies to
    dnsweaver's catalog of hostnames.

    Exit codes: 0 success; 1 ambiguous, failed or incomplete; 2 usage error.
    """

    async def preview(backend: Backend) -> RestoreResult:
        state = await read_state(backend, (owner_id,))
        plan_restoration(state, owner_id)
        return RestoreResult(state.get_entries(owner_id))

    async def work(backend: Backend) -> RestoreResult:
        with show_progress() as on_progress:
            return await restore(backend, owner_id, on_progress)

    with exit_on_error(OwnershipError, outages=_OUTAGES):
        owner_id = parse_owner_id(owner)
        print_restoration(with_backend(backend_options, preview if dry_run else work), output, dry_run=dry_run)


@writes
def release_command(
    backend_options: BackendOptions,
    owner: OwnerOption,
    to: Annotated[
        str | None,
        typer.Option(help="Transfer the records to this owner ID.", metavar="ID", show_default=False),
    ] = None,
    name: Annotated[
        list[str] | None,
        typer.Option("--name", help="Release only the records at this name. Repeatable.", metavar="NAME"),
    ] = None,
    types: Annotated[
        list[str] | None, typer.Option("--type", help="Release only records of this type. Repeatable.", metavar="TYPE")
    ] = None,
    markers: MarkersOption = False,
    dry_run: DryRunOption = False,
    output: OutputFormatOption = OutputFormat.TABLE,
) -> None:
    """Release some or all of an owner's records, or transfer them to another owner.

    The DNS records and any malformed markers are kept. Unversioned markers cover a whole name, and are included
    unless you set --type. A controller that still uses this owner ID lists its records again on the next reconcile.

    Exit codes: 0 success; 1 ambiguous, failed or incomplete; 2 usage error.
    """
    names = frozenset(Fqdn(each.lower().rstrip(".")) for each in name or ())
    selection = Selection(names, frozenset(each.upper() for each in types or ()))

    async def found(backend: Backend) -> tuple[LegacyMarker, ...]:
        return await _load_markers(backend, names) if names or markers or backend.enumerates else ()

    async def preview(backend: Backend) -> ReleaseResult:
        return ReleaseResult(await preview_release(backend, owner_id, await found(backend), new_owner, selection))

    async def work(backend: Backend) -> ReleaseResult:
        with show_progress() as on_progress:
            return await release(backend, owner_id, await found(backend), new_owner, on_progress, selection)

    with exit_on_error(OwnershipError, outages=_OUTAGES):
        owner_id, new_owner = parse_owner_id(owner), parse_writer_id(to) if to is not None else None
        if owner_id == new_owner:
            raise typer.BadParameter("must differ from --owner", param_hint="--to")
        result = with_backend(backend_options, preview if dry_run else work)
        print_release(result, new_owner, output, dry_run=dry_run)


async def _load_markers(backend: Backend, names: Iterable[str]) -> tuple[LegacyMarker, ...]:
    """Load the markers for `names`, or all markers if it is empty. Raises FormatError for names outside the zone."""
    selected = sorted(Fqdn(name.lower().rstrip(".")) for name in names)
    for name in selected:
        if not fits_zone(name, backend.zone):
            raise FormatError(
                f"name must be fully qualified and within {backend.zone}, such as www.{backend.zone}, got {quote(name)}"
            )
    return await fetch_markers(backend, selected) if selected else parse_markers(await backend.list_markers())


def _parse_owners(texts: Iterable[str] | None) -> list[OwnerID]:
    return [parse_owner_id(text) for text in texts or ()]


SUBCOMMANDS = (show, verify, migrate_command, restore_command, release_command)
