"""`dns-api zone convert` and `retransfer`, and the parts of `zone create` for secondary and catalog zones."""

from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import typer

from controllers.api.zone import CATALOG_NOT_FOLLOWED
from dns_api.cli.change import run_change
from dns_api.cli.result import finish, writes
from dns_api.cli.write_flags import ForceOption, WriteFlags
from dns_api.cli.zone.arguments import ZoneArgument
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.result import Deed, Result, done, join_results
from dns_api.operations.change.review import Plan
from dns_api.operations.change.waiting import with_progress
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import find_owner, get_zone
from dns_api.operations.zones.connection import change_connection, uses_own_server
from dns_api.operations.zones.secondary import (
    describe_key_removal,
    describe_primaries,
    describe_retransfer,
    follow_transfer,
    only_primary,
    request_retransfer,
    set_primaries,
)
from dns_api.operations.zones.tsig import parse_primary_key
from lib.base.files import read_key_text
from lib.kube.client import Client
from lib.kube.objects import Manifest


@dataclass(frozen=True, slots=True)
class SecondaryFlags:
    primary: Annotated[
        list[str] | None,
        typer.Option(
            metavar="ADDRESS[:PORT]",
            help="Be a secondary of this server (repeatable) or, with rfc2136, update it.",
        ),
    ] = None
    tsig_keys: Annotated[
        Path | None, typer.Option(metavar="FILE", help="File with the TSIG key that the primary requires.")
    ] = None

    def read_new_key(self, *, catalog: bool, dnssec: bool) -> str | None:
        """Check the flags of `zone create` against each other, and return the key. Raises typer.BadParameter."""
        if self.tsig_keys and not self.primary:
            raise typer.BadParameter("requires --primary", param_hint="--tsig-keys")
        if self.primary and catalog:
            problem = f"cannot be combined with --primary, because {CATALOG_NOT_FOLLOWED}"
            raise typer.BadParameter(problem, param_hint="--catalog")
        if dnssec and (self.primary or catalog):
            raise typer.BadParameter("only a primary zone can be signed here", param_hint="--dnssec")
        return self.read_key()

    def read_key(self) -> str | None:
        return None if self.tsig_keys is None else read_key_text(self.tsig_keys)


async def _follow(client: Client, zone: Manifest, deeds: Sequence[Deed], flags: WriteFlags) -> Result:
    if flags.dry_run:
        return done(deeds, is_dry_run=True)
    return await with_progress(follow_transfer(client, zone, deeds, flags.timeout_s if flags.wait else None))


def change_source(
    names: Sequence[str], source: SecondaryFlags, flags: WriteFlags, *, remove_key: bool, force: bool
) -> None:
    """Carry out `zone set --primary` and the TSIG flags. No answer changes until a transfer succeeds, so it does not ask."""
    key_text, changed = source.read_key(), list[Manifest]()

    async def set_source(client: Client, zone: StoredZone, *, dry_run: bool) -> Manifest:
        return await set_primaries(client, zone, source.primary or (), key_text, remove_key=remove_key, dry_run=dry_run)

    async def reconnect(client: Client, zone: StoredZone, *, dry_run: bool) -> list[Deed]:
        if remove_key:
            raise CommandError(f"the updates of {zone.domain} need a TSIG key", cli_fix="replace it with --tsig-keys")
        address = only_primary(source.primary) if source.primary else None
        key = None if key_text is None else parse_primary_key(key_text)
        return await change_connection(client, zone, address, key, dry_run=dry_run)

    async def change(client: Client, namespace: str) -> Result:
        zones = [await get_zone(client, each, namespace) for each in names]
        for zone in zones:
            flags.require_namespace(zone.manifest, f"zone {zone.domain}")
            if owner := find_owner(zone.manifest):
                owner.require_editable(f"zone {zone.domain}", force or flags.dry_run)
            await (reconnect if uses_own_server(zone) else set_source)(client, zone, dry_run=True)
            if remove_key and zone.spec.secondary and zone.spec.secondary.tsig_secret_ref:
                warn(describe_key_removal(zone))
        results = []
        for zone in filter(uses_own_server, zones):
            deeds = await reconnect(client, zone, dry_run=flags.dry_run)
            results.append(done(deeds, is_dry_run=flags.dry_run, follows_later=True))
        secondaries = [each for each in zones if not uses_own_server(each)]
        changed.extend([await set_source(client, each, dry_run=flags.dry_run) for each in secondaries])
        for zone, stored in zip(secondaries, changed, strict=True):
            results.append(await _follow(client, stored, describe_primaries(zone, stored), flags))
        return join_results(results)

    finish(flags.write(change), flags.output, manifests=changed)


@writes
def retransfer_command(name: ZoneArgument, *, flags: WriteFlags) -> None:
    """Transfer a secondary zone again, even if the primary's serial is the same or lower.

    The current copy is served until the transfer has succeeded.
    """

    changed: list[Manifest] = []

    async def retransfer(client: Client, namespace: str) -> Result:
        zone = await get_zone(client, name, namespace)
        flags.require_namespace(zone.manifest, f"zone {zone.domain}")
        changed.append(await request_retransfer(client, zone, dry_run=flags.dry_run))
        return await _follow(client, changed[0], describe_retransfer(zone), flags)

    finish(flags.write(retransfer), flags.output, manifests=changed)


@writes
def convert_command(
    name: ZoneArgument,
    accept_losses: Annotated[
        bool, typer.Option("--accept-losses", help="Convert even if some records or the signatures cannot be kept.")
    ] = False,
    force: ForceOption = False,
    *,
    flags: WriteFlags,
) -> None:
    """Turn a secondary zone into a primary zone, without a gap.

    It first transfers any newer zone, and the records then become RecordSets. If the primary cannot be asked, it says
    how old the copy is, and asks.
    """
    from dns_api.operations.imports.conversion import may_be_outdated, propose_conversion  # Slow to import.

    if not flags.wait:
        raise typer.BadParameter("a conversion has steps that wait for each other", param_hint="--no-wait")

    async def propose(reader: Reader) -> Proposal:
        zone = await get_zone(reader.client, name, reader.namespace)
        flags.require_namespace(zone.manifest, f"zone {zone.domain}")
        timeout_s = None if flags.dry_run else flags.timeout_s
        proposal = await propose_conversion(
            reader.client, zone, force=force or flags.dry_run, refresh_timeout_s=timeout_s
        )
        if proposal.skipped and not accept_losses and not flags.dry_run:
            summary = "nothing was changed; to convert the zone without these, add --accept-losses"
            raise CommandError("\n  ".join([summary, *map(str, proposal.skipped)]))
        return proposal

    def ask(plan: Plan) -> str:
        return "Convert this copy anyway?" if may_be_outdated(plan.proposal) else ""

    async def advise(_client: Client, plan: Plan, _result: Result) -> AsyncIterator[str]:
        zone = plan.proposal.effects[0].zone
        yield f"to change its name servers, run `dns-api zone set {zone.key} --name-server NAME`"

    run_change(flags, propose, ask=ask, advise=advise)
