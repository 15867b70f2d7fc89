"""Where `dns-api ownership` finds a zone: at a name server that takes updates, in a master file, or with a provider.

Owns the options and the making of backends. Reads no zone's ownership.

`dns-api ownership`: who owns which records of a zone, and the moving of markers into snapshots and back.

Owns the commands. What is read, judged and written is decided in the package of the same name.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Final, TypeVar

import dns.tsig
import typer

from cli.dns_client import QueryError, Transport, read_tsig_key, resolve_server
from cli.flags import with_option_groups
from cli.ownership.report import (
    EXIT_AMBIGUOUS,
    OwnershipFormat,
    collect_findings,
    dump_json,
    finding_to_json,
    format_entries,
    format_finding,
    format_markers,
    format_state,
    format_summary,
    print_lines,
    print_migration,
    print_release,
    print_restoration,
    show_progress,
    state_to_json,
)
from ownership.backends.protocol import Backend
from ownership.backends.rfc2136 import Rfc2136Backend
from ownership.backends.zone_file import open_zone_file
from ownership.errors import FormatError, OwnershipError
from ownership.legacy import (
    LegacyMarker,
    MigrationPlan,
    MigrationResult,
    RestoreResult,
    fetch_markers,
    fits_zone,
    migrate,
    parse_markers,
    plan_migration,
    plan_restoration,
    restore,
)
from ownership.naming import OwnerID, parse_owner_id, quote
from ownership.release import ReleaseResult, preview_release, release
from ownership.state import ZoneState, read_state
from zonemodel.name import Fqdn, validate_domain_name

T = TypeVar("T")

CLOUDFLARE_TOKEN_ENV: Final = "CLOUDFLARE_API_TOKEN"
CLOUDFLARE_URL_ENV: Final = "CLOUDFLARE_BASE_URL"
BACKEND_FLAGS: Final = "--server, --zone-file, --route53, --cloudflare"


@dataclass(frozen=True, slots=True)
class BackendOptions:
    """One zone, and the way to it."""

    zone: Annotated[
        str | None,
        typer.Option(help="Name of the zone; a master file tells its own.", metavar="NAME", show_default=False),
    ] = None
    server: Annotated[
        str | None,
        typer.Option(
            "--server", "-s", help="Primary server that takes updates of the zone (RFC 2136).", metavar="HOST[:PORT]"
        ),
    ] = None
    tsig_keys: Annotated[
        Path | None, typer.Option(help="File with the TSIG key that the server expects.", metavar="FILE")
    ] = None
    tsig_key: Annotated[
        str | None, typer.Option(help="Name of the key, where the file has several.", metavar="NAME")
    ] = None
    zone_file: Annotated[
        Path | None, typer.Option(help="Master file that holds the zone, instead of a server.", metavar="FILE")
    ] = None
    route53: Annotated[
        str | None,
        typer.Option(
            help="Hosted zone of Route 53; the credential is the one that the AWS SDK finds.", metavar="HOSTED-ZONE-ID"
        ),
    ] = None
    cloudflare: Annotated[
        str | None,
        typer.Option(help=f"Zone at Cloudflare; the token is in {CLOUDFLARE_TOKEN_ENV}.", metavar="ZONE-ID"),
    ] = None
    timeout: Annotated[float, typer.Option(min=0.01, help="Seconds to wait for each answer of a server.")] = 5.0


def with_backend(options: BackendOptions, work: Callable[[Backend], Awaitable[T]]) -> T:
    """Return what `work` does with the zone's backend, which lives as long as the work.

    Raises typer.BadParameter, UnavailableError for a file that cannot be read, and whatever `work` raises.
    """

    async def run() -> T:
        async with _open_backend(options) as backend:
            return await work(backend)

    return asyncio.run(run())


@asynccontextmanager
async def _open_backend(options: BackendOptions) -> AsyncIterator[Backend]:
    """Have a backend; those that keep connections close them at the end."""
    locations = (options.zone_file, options.server, options.route53, options.cloudflare)
    if sum(location is not None for location in locations) != 1:
        raise typer.BadParameter("give one of them: where the zone is", param_hint=BACKEND_FLAGS)
    if options.route53 is not None:
        async with _open_route53(options.route53) as backend:
            yield _check_zone_name(backend, options)
    elif options.cloudflare is not None:
        async with _open_cloudflare(options.cloudflare) as backend:
            yield _check_zone_name(backend, options)
    else:
        yield _build_backend(options)


def _open_route53(zone_id: str) -> AbstractAsyncContextManager[Backend]:
    # Other commands and other places need no SDK of a provider.
    from controllers.providers.route53.ownership_backend import open_route53_backend

    return open_route53_backend(zone_id)


def _open_cloudflare(zone_id: str) -> AbstractAsyncContextManager[Backend]:
    from controllers.providers.cloudflare.ownership_backend import open_cloudflare_backend

    token = os.environ.get(CLOUDFLARE_TOKEN_ENV)
    if not token:
        raise typer.BadParameter(
            f"the environment variable {CLOUDFLARE_TOKEN_ENV} holds no token", param_hint="--cloudflare"
        )
    return open_cloudflare_backend(zone_id, token, os.environ.get(CLOUDFLARE_URL_ENV))


def _check_zone_name(backend: Backend, options: BackendOptions) -> Backend:
    if options.zone is not None and options.zone.lower().rstrip(".") != backend.zone:
        raise typer.BadParameter(f"found {options.zone!r}, the zone there is {backend.zone}", param_hint="--zone")
    return backend


def _build_backend(options: BackendOptions) -> Backend:
    if options.zone is not None and (problem := validate_domain_name(options.zone)) is not None:
        raise typer.BadParameter(f"found {options.zone!r}: {problem}", param_hint="--zone")
    if options.zone_file is not None:
        return open_zone_file(options.zone_file, options.zone)
    if options.server is None or options.zone is None:
        raise typer.BadParameter("a server needs to be told which zone", param_hint="--zone")
    try:
        server = resolve_server(options.server, Transport.TCP)
    except QueryError as error:
        raise typer.BadParameter(str(error), param_hint="--server") from error
    return Rfc2136Backend(Fqdn(options.zone), server.host, server.port, _read_tsig_key(options), options.timeout)


def _read_tsig_key(options: BackendOptions) -> dns.tsig.Key | None:
    try:
        return read_tsig_key(options.tsig_keys, options.tsig_key)
    except QueryError as error:
        raise typer.BadParameter(str(error), param_hint="--tsig-keys, --tsig-key") from error


OutputOption = Annotated[OwnershipFormat, typer.Option("--output", "-o", help="Form of what is printed.")]
OwnerOption = Annotated[
    str, typer.Option(help="Owner ID; an empty one is the legacy owner, from before there were several.", metavar="ID")
]
OwnersOption = Annotated[
    list[str] | None,
    typer.Option("--owner", help="Owner whose own names to look at, too, where names cannot be listed.", metavar="ID"),
]
NamesOption = Annotated[
    list[str] | None,
    typer.Option("--name", help="Name whose markers to look at, instead of all of the zone's.", metavar="NAME"),
]
MarkersOption = Annotated[
    bool, typer.Option("--markers", help="Look at markers, too, where that takes a transfer of the zone.")
]
DryRunOption = Annotated[bool, typer.Option("--dry-run", help="Tell what would be done and write nothing.")]


def register(app: typer.Typer) -> None:
    """Add the commands."""
    commands = typer.Typer(
        name="ownership", help="Tell and move who owns which records of a zone.", no_args_is_help=True
    )
    for command in (show, verify, migrate_command, restore_command, release_command):
        commands.command(command.__name__.removesuffix("_command"))(with_option_groups(command))
    app.add_typer(commands)


def show(
    backend_options: BackendOptions,
    names: Annotated[
        list[str] | None,
        typer.Argument(help="Show the claims to these names only.", metavar="NAME", show_default=False),
    ] = None,
    owner: OwnersOption = None,
    claims: Annotated[bool, typer.Option("--claims", help="Show every claim.")] = False,
    output: OutputOption = OwnershipFormat.TABLE,
) -> None:
    """Show the owners of a zone, their revisions and what they claim.

    Exit status 0, 1 when the ownership of the zone cannot be told or read, 2 when the command line is wrong.
    """
    wanted = {name.lower().rstrip(".") for name in names or ()}

    async def read(backend: Backend) -> tuple[ZoneState, tuple[LegacyMarker, ...] | None]:
        state = await read_state(backend, _parse_owners(owner))
        return state, await _load_markers(backend, wanted) if wanted or backend.enumerates else None

    with _exit_on_error():
        state, markers = with_backend(backend_options, read)
    entries = [
        entry
        for each in state.owners.values()
        for entry in each.snapshot.entries
        if entry.fqdn in wanted or (not wanted and (claims or output is OwnershipFormat.JSON))
    ]
    if output is OwnershipFormat.JSON:
        typer.echo(dump_json(state_to_json(state, sorted(entries), markers)))
    else:
        print_lines([*format_state(state), *format_entries(sorted(entries)), *format_markers(markers or ())])
    if not state.may_delete:
        raise typer.Exit(EXIT_AMBIGUOUS)


def verify(
    backend_options: BackendOptions,
    owner: OwnersOption = None,
    markers: MarkersOption = False,
    output: OutputOption = OwnershipFormat.TABLE,
) -> None:
    """Read everything that tells ownership in a zone, every page of it, and tell what is not as it should be.

    Exit status 0, 1 when something is ambiguous or cannot be read, 2 when the command line is wrong.
    """

    async def read(backend: Backend) -> tuple[ZoneState, tuple[LegacyMarker, ...]]:
        state = await read_state(backend, _parse_owners(owner))
        return state, await _load_markers(backend, ()) if markers or backend.enumerates else ()

    with _exit_on_error():
        state, found = with_backend(backend_options, read)
    results = list(collect_findings(state, found))
    ambiguous = any(finding.ambiguous for finding in results)
    if output is OwnershipFormat.JSON:
        document = {"zone": state.zone, "ambiguous": ambiguous, "findings": [finding_to_json(each) for each in results]}
        typer.echo(dump_json(document))
    else:
        print_lines(map(format_finding, results))
        print_lines([format_summary(state, results)])
    if ambiguous:
        raise typer.Exit(EXIT_AMBIGUOUS)


def migrate_command(
    backend_options: BackendOptions,
    owner: OwnerOption,
    name: NamesOption = None,
    dry_run: DryRunOption = False,
    output: OutputOption = OwnershipFormat.TABLE,
) -> None:
    """Move an owner's markers into its snapshot: copied, read back, and only then deleted.

    Markers that do not tell their record stay, and so do those of other owners.
    Exit status 0, 1 when something is ambiguous, fails or is left, 2 when the command line is wrong.
    """

    async def preview(backend: Backend) -> tuple[MigrationPlan, ZoneState]:
        state = await read_state(backend, (owner_id,))
        state.get_snapshot(owner_id)
        return plan_migration(await _load_markers(backend, name or ()), owner_id), state

    async def work(backend: Backend) -> MigrationResult:
        with show_progress() as on_progress:
            return await migrate(backend, owner_id, await _load_markers(backend, name or ()), on_progress)

    with _exit_on_error():
        owner_id = parse_owner_id(owner)
        if dry_run:
            plan, state = with_backend(backend_options, preview)
            print_migration(plan, state, None, output)
        else:
            result = with_backend(backend_options, work)
            print_migration(result.migration, None, result, output)


def restore_command(
    backend_options: BackendOptions,
    owner: OwnerOption,
    dry_run: DryRunOption = False,
    output: OutputOption = OwnershipFormat.TABLE,
) -> None:
    """Write a marker for each of an owner's claims, read all of them back, and only then remove its snapshot.

    Exit status 0, 1 when something is ambiguous, fails or is left, 2 when the command line is wrong.
    """

    async def preview(backend: Backend) -> RestoreResult:
        state = await read_state(backend, (owner_id,))
        plan_restoration(state, owner_id)
        snapshot = state.get_snapshot(owner_id)
        return RestoreResult(snapshot.entries if snapshot is not None else ())

    async def work(backend: Backend) -> RestoreResult:
        with show_progress() as on_progress:
            return await restore(backend, owner_id, on_progress)

    with _exit_on_error():
        owner_id = parse_owner_id(owner)
        print_restoration(with_backend(backend_options, preview if dry_run else work), output, dry_run=dry_run)


def release_command(
    backend_options: BackendOptions,
    owner: OwnerOption,
    to: Annotated[
        str | None,
        typer.Option(help="Owner ID that claims from then on what this one claims.", metavar="ID", show_default=False),
    ] = None,
    markers: MarkersOption = False,
    dry_run: DryRunOption = False,
    output: OutputOption = OwnershipFormat.TABLE,
) -> None:
    """End the claims of an owner that nobody is any more, or hand them to another one; the records themselves stay.

    Whatever still writes as this owner claims again at its next look. Markers that do not tell their record stay.
    Exit status 0, 1 when something is ambiguous, fails or is left, 2 when the command line is wrong.
    """

    async def found(backend: Backend) -> tuple[LegacyMarker, ...]:
        return await _load_markers(backend, ()) if markers or backend.enumerates else ()

    async def preview(backend: Backend) -> ReleaseResult:
        return ReleaseResult(await preview_release(backend, owner_id, await found(backend), new_owner))

    async def work(backend: Backend) -> ReleaseResult:
        with show_progress() as on_progress:
            return await release(backend, owner_id, await found(backend), new_owner, on_progress)

    with _exit_on_error():
        owner_id, new_owner = parse_owner_id(owner), parse_owner_id(to) if to is not None else None
        if owner_id == new_owner:
            raise typer.BadParameter("found the owner itself, allowed is another one", param_hint="--to")
        result = with_backend(backend_options, preview if dry_run else work)
        print_release(result, new_owner, output, dry_run=dry_run)


async def _load_markers(backend: Backend, names: Iterable[str]) -> tuple[LegacyMarker, ...]:
    """Return the markers about some names, or all of the zone when none is given. Raises FormatError for a name of elsewhere."""
    wanted = [Fqdn(name.lower().rstrip(".")) for name in names]
    for name in wanted:
        if not fits_zone(name, backend.zone):
            allowed = f"allowed are full names in {backend.zone}, such as www.{backend.zone}"
            raise FormatError(f"found the name {quote(name)}, {allowed}")
    return await fetch_markers(backend, wanted) if wanted else parse_markers(await backend.list_markers())


def _parse_owners(texts: Iterable[str] | None) -> list[OwnerID]:
    return [parse_owner_id(text) for text in texts or ()]


@contextmanager
def _exit_on_error() -> Iterator[None]:
    """Turn what cannot be told or done into a line on standard error and its exit code."""
    try:
        yield
    except OwnershipError as error:
        typer.echo(f"error: {error}", err=True)
        raise typer.Exit(EXIT_AMBIGUOUS) from error
