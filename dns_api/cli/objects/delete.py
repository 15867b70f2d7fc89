"""`dns-api delete`: delete objects and wait for their finalizers."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import groupby
from typing import Annotated, Final

import typer

from controllers.api.group import MOVE_TO, RECORD_SETS, ZONES
from dns_api.cli.change import require_confirmation
from dns_api.cli.connection import CommandFailure, ConnectionFlags, SelectorOption, fail, print_error
from dns_api.cli.flags import OutputFormat, OutputFormatOption, parse_duration
from dns_api.cli.objects.apply import as_leftover, print_document_error, with_record_rows
from dns_api.cli.objects.arguments import parse_resource_args
from dns_api.cli.objects.wait import ObjectRef, print_unmet, resolve_objects, wait_until
from dns_api.cli.result import STRUCTURED, finish, reserve_stdout, writes
from dns_api.operations.change.blocks import BlockObserver
from dns_api.operations.change.manifests import Write
from dns_api.operations.change.mass_deletion import (
    confirm_deletions,
    describe_mass_deletions,
    read_record_sets,
    read_zones_of,
)
from dns_api.operations.change.result import Deed, Result, Verb, done, reject_part
from dns_api.operations.change.writes import check_deletions
from dns_api.operations.output.errors import CommandError, NotInEffectError, UnconfirmedError, format_api_error
from dns_api.operations.output.notices import warn
from dns_api.operations.read.conditions import DeletionGoal
from dns_api.operations.read.discovery import ResourceMapper, complete_resource_type
from dns_api.operations.read.reader import CachingReader, Reader
from dns_api.operations.read.store import StoredRecordSet
from lib.base import system
from lib.base.ratelimit import map_concurrently
from lib.base.text import pluralize
from lib.kube.client import Client, PropagationPolicy
from lib.kube.documents import Document, read_documents
from lib.kube.errors import Forbidden, KubeError, NotFound, RetryableError
from lib.kube.objects import ObjectKey

MAX_CONCURRENT_DELETES: Final = 16


@dataclass(slots=True)
class StageResult:
    """The responses to the delete requests of one stage, in the order in which they arrived."""

    gone: set[ObjectRef] = field(default_factory=set)
    terminating: dict[ObjectRef, str] = field(default_factory=dict)
    """The UID of each object that finalizers keep."""
    errors: dict[ObjectRef, str] = field(default_factory=dict)

    def accepted(self, stage: Sequence[ObjectRef]) -> list[ObjectRef]:
        return [target for target in stage if target in self.gone or target in self.terminating]

    def print_accepted(self, stage: Sequence[ObjectRef], *, is_dry_run: bool) -> None:
        for target in self.accepted(stage):
            state = "deleted" if target in self.gone else "deleting"
            typer.echo(f"{target} {'deleted (dry run)' if is_dry_run else state}")


@dataclass(frozen=True, slots=True)
class DeleteRequest:
    args: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="TYPE[,TYPE…] NAME… | TYPE/NAME…", autocompletion=complete_resource_type, help="Objects to delete."
        ),
    ] = None
    filenames: Annotated[
        list[str] | None,
        typer.Option("--filename", "-f", metavar="FILE|DIR|-", help="Delete the objects defined in these manifests."),
    ] = None
    selector: SelectorOption = None
    all_of_kind: Annotated[bool, typer.Option("--all", help="Delete all objects of the type in the namespace.")] = False
    ignore_not_found: Annotated[bool, typer.Option("--ignore-not-found", help="Treat missing objects as deleted.")] = (
        False
    )
    wait: Annotated[bool, typer.Option("--wait/--no-wait", help="Wait for deletion to complete.")] = True
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait, such as 30s or 5m.")] = "5m"
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Check the deletion without making it.")] = False
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do not ask before deleting much of a zone.")] = False
    output: OutputFormatOption = OutputFormat.TABLE


class _MassDeletionError(Exception):
    """Nothing is deleted yet, because the user must first confirm the deletion of the RecordSets with these UIDs."""

    def __init__(self, sentences: Sequence[str], uids: Collection[str]) -> None:
        super().__init__(" ".join(sentences))
        self.uids = uids


@writes
def delete_command(request: DeleteRequest, flags: ConnectionFlags) -> None:
    """Delete objects and wait for deletion to complete.

    A Zone is removed after its RecordSets, and a RecordSet after its records are no longer served. Progress
    messages show what is blocking each object. The command asks before a mass deletion in a zone with deletion
    protection.

    Exit codes: 0 success; 1 an object was not found, or its deletion is held or has timed out; 2 usage error.
    """
    if bool(request.args) is bool(request.filenames):
        raise typer.BadParameter("specify either TYPE and names, or manifests with -f")
    if request.filenames and request.selector:
        raise typer.BadParameter("cannot be combined with -f", param_hint="--selector")
    timeout_s = parse_duration(request.timeout, "--timeout")
    documents, load_errors = read_documents(request.filenames or ())
    for error in load_errors:
        print_document_error(error)
    if load_errors and not documents:
        raise CommandFailure("\n".join(str(as_leftover(each)) for each in load_errors))
    for document in documents:
        found = document.content["metadata"].get("namespace")
        if flags.namespace and found and found != flags.namespace:
            problem = (
                f"{document.location}: metadata.namespace must match --namespace {flags.namespace!r}, got {found!r}"
            )
            raise fail(f"{problem}; nothing was deleted")
    try:
        with reserve_stdout(request.output):
            unread = list(map(as_leftover, load_errors))
            delete = partial(_delete, request, documents, timeout_s, unread=unread)
            try:
                result = flags.write(delete)
            except _MassDeletionError as question:
                require_confirmation(f"{question} Continue?")
                result = flags.write(partial(delete, confirmed=question.uids))
    except KeyboardInterrupt:
        typer.echo("interrupted; deletions that were already requested will continue", err=True)
        raise
    finish(result, request.output, has_text=True)


async def _delete(
    request: DeleteRequest,
    documents: Sequence[Document],
    timeout_s: float,
    client: Client,
    namespace: str,
    *,
    unread: Sequence[CommandError],
    confirmed: Collection[str] | None = None,
) -> Result:
    kinds = await ResourceMapper.discover(client)
    deadline = system.monotonic() + timeout_s
    stages = await _plan_stages(client, kinds, request, documents, namespace)
    targets = [each for stage in stages for each in stage]
    reader = CachingReader(client, namespace)
    if confirmed is None:
        await _warn_about_effects(reader, targets)
    record_sets = await read_record_sets(reader, {each.key for each in targets if each.kind.ref == RECORD_SETS})
    # A Zone's replacement takes its records over. Until it has, deletion protection reports them as blocked.
    loses_records = not await _hands_over_domain(client, targets)
    if loses_records:
        await _confirm_mass_deletion(reader, request, record_sets, confirmed)
    zones, blocks = await read_zones_of(reader, record_sets), BlockObserver()
    deletions = [Write(RECORD_SETS, dict(each.manifest), None) for each in record_sets if request.output in STRUCTURED]
    accepted, errors = list[ObjectRef](), list(unread)
    unfinished: NotInEffectError | None = None
    for number, stage in enumerate(stages, start=1):
        stage_result = await _delete_stage(client, request, stage)
        accepted += stage_result.accepted(stage)
        errors += map(CommandError, stage_result.errors.values())
        if request.dry_run or not request.wait:
            stage_result.print_accepted(stage, is_dry_run=request.dry_run)
            continue
        left_s = max(0.0, deadline - system.monotonic())
        waiting = wait_until(
            client,
            stage_result.accepted(stage),
            DeletionGoal(blocks.observe) if loses_records else DeletionGoal(),
            left_s,
            stage_result.terminating,
            gone=stage_result.gone,
        )
        remaining = await blocks.cut_short(waiting)
        skipped = [each for later in stages[number:] for each in later]
        try:
            if loses_records and any(each.kind.ref == RECORD_SETS for each in stage):
                await blocks.require_none(client, zones, record_sets)
        except UnconfirmedError as error:
            unfinished = error
            print_error(str(error))
            break
        if remaining:
            print_unmet(remaining, "is still terminating")
            rest = f"; deletion of {len(skipped):,} more was not requested" if skipped else ""
            unfinished = NotInEffectError(
                f"timed out after {timeout_s:g}s with {len(remaining):,} still terminating{rest}"
            )
            print_error(str(unfinished))
            break
    deeds = [Deed(Verb.DELETE, str(each)) for each in accepted]
    result = done(deeds, is_dry_run=request.dry_run, follows_later=not request.wait or unfinished is not None)
    if unfinished:
        result = replace(
            result, error=unfinished, leftovers=[CommandError(f"{each} is not deleted") for each in skipped]
        )
    if deletions:
        deleted = {(each.kind.ref, each.key) for each in accepted}
        deletions = [each for each in deletions if (each.ref, ObjectKey.parse(each.manifest)) in deleted]
        result = await with_record_rows(result, client, namespace, deletions)
    if errors:
        return reject_part(result, CommandError(f"{pluralize(len(errors), 'object')} could not be deleted"), errors)
    return result


async def _warn_about_effects(reader: Reader, targets: Sequence[ObjectRef]) -> None:
    record_sets, zones = ({each.key for each in targets if each.kind.ref == ref} for ref in (RECORD_SETS, ZONES))
    if record_sets or zones:
        for concern in await check_deletions(reader, record_sets, zones):
            warn(concern.text)


async def _confirm_mass_deletion(
    reader: Reader, request: DeleteRequest, record_sets: Sequence[StoredRecordSet], confirmed: Collection[str] | None
) -> None:
    """Mark the RecordSets whose deletion the user has confirmed. Raises _MassDeletionError if the user must be asked."""
    if request.dry_run:
        for sentence in await describe_mass_deletions(reader, record_sets):
            warn(sentence)
    elif request.yes:
        await confirm_deletions(reader.client, record_sets)
    elif confirmed is not None:
        await confirm_deletions(reader.client, [each for each in record_sets if each.meta.uid in confirmed])
    elif sentences := await describe_mass_deletions(reader, record_sets):
        raise _MassDeletionError(sentences, {each.meta.uid for each in record_sets})


async def _plan_stages(
    client: Client, kinds: ResourceMapper, request: DeleteRequest, documents: Sequence[Document], namespace: str
) -> list[list[ObjectRef]]:
    """Group the objects into stages, with dependents before their dependencies."""
    if not documents:
        args = parse_resource_args(kinds, request.args or ())
        bare = [resource_arg.kind.ref.plural for resource_arg in args if not resource_arg.name]
        if bare and not request.all_of_kind and not request.selector:
            raise CommandError(f"{bare[0]}: specify object names, a selector with -l, or --all")
        return [list(dict.fromkeys(await resolve_objects(client, args, namespace, request.selector)))]
    ordered = sorted(documents, key=lambda each: -each.stage)
    stages = [
        list(dict.fromkeys(_document_ref(kinds, document, namespace) for document in stage))
        for _, stage in groupby(ordered, key=lambda each: each.stage)
    ]
    for number, stage in enumerate(stages, start=1):
        if await _hands_over_domain(client, stage):
            # The RecordSets of a Zone that is renamed or moved stay until the Zone is deleted too.
            return [[each for earlier in stages[:number] for each in earlier], *stages[number:]]
    return stages


async def _hands_over_domain(client: Client, stage: Sequence[ObjectRef]) -> bool:
    """Return whether a Zone in `stage` has a replacement: in another namespace, or with its domain in the same one."""
    zones = [each.key for each in stage if each.kind.ref == ZONES]
    for namespace in {key.namespace for key in zones}:
        with suppress(Forbidden):
            listed = (await client.list(ZONES, namespace=namespace)).items
            deleted = [each for each in listed if ObjectKey.parse(each) in zones]
            staying = {each["spec"]["domainName"] for each in listed if ObjectKey.parse(each) not in zones}
            for zone in deleted:
                if MOVE_TO in zone["metadata"].get("annotations", {}) or zone["spec"]["domainName"] in staying:
                    return True
    return False


def _document_ref(kinds: ResourceMapper, document: Document, namespace: str) -> ObjectRef:
    kind = kinds.for_kind(document.api_version, document.kind)
    metadata = document.content["metadata"]
    return ObjectRef(
        kind, ObjectKey(metadata.get("namespace") or namespace if kind.ref.namespaced else "", metadata["name"])
    )


async def _delete_stage(client: Client, request: DeleteRequest, stage: Sequence[ObjectRef]) -> StageResult:
    """Send the requests concurrently, and print their errors in the order of `stage`. Raises KubeError."""
    result = StageResult()
    try:
        await map_concurrently(partial(_delete_one, client, request, result), stage, MAX_CONCURRENT_DELETES)
    except KubeError, asyncio.CancelledError:
        result.print_accepted(
            stage, is_dry_run=request.dry_run
        )  # The command ends here, but these deletions have happened.
        raise
    finally:
        for target in stage:
            if target in result.errors:
                print_error(result.errors[target])
    return result


async def _delete_one(client: Client, request: DeleteRequest, result: StageResult, target: ObjectRef) -> None:
    """Delete one object, and add the response to `result`. Raises KubeError if the server is unreachable."""
    ref, (namespace, name) = target.kind.ref, target.key
    try:
        response = await client.delete(
            ref, namespace=namespace, name=name, propagation=PropagationPolicy.BACKGROUND, dry_run=request.dry_run
        )
    except NotFound as error:
        if not request.ignore_not_found:
            result.errors[target] = error.message
        return
    except KubeError as error:
        if isinstance(error, RetryableError) and not error.code:
            raise
        result.errors[target] = "\n  ".join([f"cannot delete {target}:", *format_api_error(error)])
        return
    metadata = response.get("metadata") or {}
    if response.get("kind") == "Status" or not metadata.get("deletionTimestamp"):
        result.gone.add(target)
    else:
        result.terminating[target] = str(metadata["uid"])
