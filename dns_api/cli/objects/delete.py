"""`dns-api delete`: delete objects and wait for their finalizers."""

import asyncio
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import groupby
from typing import TYPE_CHECKING, Annotated

import typer

from dns_api.cli.connection import CommandFailure, ConnectionFlags, SelectorOption, fail, print_error
from dns_api.cli.flags import OutputFormat, OutputFormatOption, parse_duration
from dns_api.cli.objects.apply import as_leftover, print_document_error, with_record_rows
from dns_api.cli.objects.arguments import parse_resource_args
from dns_api.cli.objects.wait import ObjectRef, print_unmet, resolve_objects, wait_until
from dns_api.cli.prompt import require_confirmation
from dns_api.cli.result import STRUCTURED, finish, reserve_stdout, writes
from dns_api.operations.change.bulk import send_all
from dns_api.operations.change.result import Deed, Result, Verb, done, reject_part
from dns_api.operations.output.errors import CommandError, NotInEffectError, format_api_error
from dns_api.operations.output.notices import warn
from dns_api.operations.read.conditions import DeletionGoal
from dns_api.operations.read.discovery import ResourceMapper, complete_resource_type
from lib.base import system
from lib.base.text import pluralize
from lib.kube.client import Client, PropagationPolicy
from lib.kube.documents import Document, read_documents
from lib.kube.errors import KubeError, NotFound, RetryableError
from lib.kube.objects import ObjectKey

if TYPE_CHECKING:
    from dns_api.operations.change.deletion import Deletion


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
    from dns_api.operations.change.deletion import Deletion  # Slow to import, and not needed for the help.

    deadline = system.monotonic() + timeout_s
    stages = await _plan_stages(client, await ResourceMapper.discover(client), request, documents, namespace)
    deletion = await Deletion.read(client, namespace, [(each.kind.ref, each.key) for stage in stages for each in stage])
    stages = _join_handovers(stages, deletion)
    if confirmed is None:
        for text in await deletion.list_warnings():
            warn(text)
    await _confirm_mass_deletion(deletion, request, confirmed)

    accepted, errors = list[ObjectRef](), list(unread)
    unfinished: NotInEffectError | None = None
    skipped: list[ObjectRef] = []
    for number, stage in enumerate(stages, start=1):
        responses = await _delete_stage(client, request, stage)
        accepted += responses.accepted(stage)
        errors += map(CommandError, responses.errors.values())
        if request.dry_run or not request.wait:
            responses.print_accepted(stage, is_dry_run=request.dry_run)
            continue
        skipped = [each for later in stages[number:] for each in later]
        try:
            await _wait_for_stage(deletion, stage, responses, deadline, timeout_s, len(skipped))
        except NotInEffectError as error:
            unfinished = error
            print_error(str(error))
            break

    deeds = [Deed(Verb.DELETE, str(each)) for each in accepted]
    result = done(deeds, is_dry_run=request.dry_run, follows_later=not request.wait or unfinished is not None)
    if not request.dry_run:
        result = deletion.with_action(result)
    if unfinished:
        leftovers = [CommandError(f"{each} is not deleted") for each in skipped]
        result = replace(result, error=unfinished, leftovers=leftovers)
    if request.output in STRUCTURED and (
        deleted := deletion.as_writes({(each.kind.ref, each.key) for each in accepted})
    ):
        result = await with_record_rows(result, client, namespace, deleted)
    if errors:
        return reject_part(result, CommandError(f"{pluralize(len(errors), 'object')} could not be deleted"), errors)
    return result


async def _wait_for_stage(
    deletion: Deletion,
    stage: Sequence[ObjectRef],
    responses: StageResult,
    deadline: float,
    timeout_s: float,
    later_count: int,
) -> None:
    """Wait until the objects are gone. Raises NotInEffectError after the timeout, or if a safeguard holds records."""
    goal, left_s = DeletionGoal(deletion.observe), max(0.0, deadline - system.monotonic())
    targets = responses.accepted(stage)
    waiting = wait_until(deletion.client, targets, goal, left_s, responses.terminating, gone=responses.gone)
    if remaining := await deletion.wait_unless_held(waiting, {each.kind.ref for each in stage}):
        print_unmet(remaining, "is still terminating")
        rest = f"; deletion of {later_count:,} more was not requested" if later_count else ""
        raise NotInEffectError(f"timed out after {timeout_s:g}s with {len(remaining):,} still terminating{rest}")


async def _confirm_mass_deletion(deletion: Deletion, request: DeleteRequest, confirmed: Collection[str] | None) -> None:
    """Mark the RecordSets, and those whose deletion the user has confirmed. Raises _MassDeletionError if the user must be asked."""
    if request.dry_run:
        for sentence in await deletion.describe_mass_deletions():
            warn(sentence)
    elif request.yes:
        await deletion.announce(deletion.uids)
    elif confirmed is None and (sentences := await deletion.describe_mass_deletions()):
        raise _MassDeletionError(sentences, deletion.uids)
    else:
        await deletion.announce(confirmed or ())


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
    return [
        list(dict.fromkeys(_document_ref(kinds, document, namespace) for document in stage))
        for _, stage in groupby(ordered, key=lambda each: each.stage)
    ]


def _join_handovers(stages: list[list[ObjectRef]], deletion: Deletion) -> list[list[ObjectRef]]:
    """Join the stages up to that of a Zone that is renamed or moved, because its records stay until it is deleted too.

    The RecordSets of other Zones still go first, so that a held deletion stops the command before it deletes their Zone.
    """
    for number, stage in enumerate(stages, start=1):
        if any(deletion.hands_over(each.kind.ref, each.key) for each in stage):
            joined = [each for earlier in stages[:number] for each in earlier]
            first = [each for each in joined if deletion.loses_records(each.kind.ref, each.key)]
            rest = [each for each in joined if not deletion.loses_records(each.kind.ref, each.key)]
            return [each for each in (first, rest, *stages[number:]) if each]
    return stages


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
        await send_all(partial(_delete_one, client, request, result), stage)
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
