"""`dns-api wait`: wait for a condition or for deletion."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from typing import Annotated, Any, Final, override

import typer

from dns_api.cli.connection import AllNamespacesOption, ConnectionFlags, SelectorOption, print_error
from dns_api.cli.flags import parse_duration
from dns_api.cli.objects.arguments import ResourceArg, parse_resource_args
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.conditions import ConditionGoal, DeletionGoal, Goal, WaitState, find_condition, is_current
from dns_api.operations.read.discovery import ResourceMapper, complete_resource_type
from lib.base import system
from lib.kube.client import Client
from lib.kube.discovery import ApiResource
from lib.kube.errors import KubeError
from lib.kube.objects import ObjectKey
from lib.kube.watch import ObjectChange, WatchScope, list_and_watch

FIRST_PROGRESS_S: Final = 1.0
REPEATED_PROGRESS_S: Final = 30.0
EQUAL_REQUEST_POLL_S: Final = 0.5
MAX_WATCHES: Final = 16
MAX_REPORTED_ERRORS: Final = 20


@dataclass(frozen=True, slots=True)
class ObjectRef:
    kind: ApiResource
    key: ObjectKey

    @override
    def __str__(self) -> str:
        return f"{self.kind.label}/{self.key.name}"


async def resolve_objects(
    client: Client, args: Iterable[ResourceArg], namespace: str, selector: str | None
) -> list[ObjectRef]:
    """Resolve arguments to objects, listing each type that has no name. Named objects need not exist.

    An empty namespace means all namespaces. Raises CommandError or KubeError.
    """
    found: list[ObjectRef] = []
    for kind, name in ((resource_arg.kind, resource_arg.name) for resource_arg in args):
        where = namespace if kind.ref.namespaced else ""
        if name and selector:
            raise CommandError(f"cannot combine the name {name!r} with the selector {selector!r}")
        if not name:
            listed = await client.list(kind.ref, namespace=where, label_selector=selector)
            found += [ObjectRef(kind, ObjectKey.parse(obj)) for obj in listed.items]
        elif kind.ref.namespaced and not where:
            raise CommandError(f"{kind.ref.plural} {name!r}: a name requires a single namespace; use -n instead of -A")
        else:
            found.append(ObjectRef(kind, ObjectKey(where, name)))
    return found


@dataclass(slots=True)
class WaitTracker:
    """The progress of a wait. `pending` and `failed` map each object to the reason it has not reached the goal.

    `conflicts` has the pending RecordSets whose name another RecordSet holds. `providers` has the names of the
    Providers of the objects that have been pending.
    """

    goal: Goal
    pending: dict[ObjectRef, str]
    uids: Mapping[ObjectRef, str] = field(default_factory=dict)
    failed: dict[ObjectRef, str] = field(default_factory=dict)
    conflicts: dict[ObjectRef, Mapping[str, Any]] = field(default_factory=dict)
    providers: set[str] = field(default_factory=set)
    done: asyncio.Event = field(default_factory=asyncio.Event)
    api_error: str = ""
    _unprinted: deque[ObjectRef] = field(init=False)

    def __post_init__(self) -> None:
        self._unprinted = deque(self.pending)

    def observe(self, kind: ApiResource, changes: Iterable[ObjectChange]) -> None:
        """Evaluate changed objects. A different UID means that the original object was deleted."""
        self.api_error = ""
        for key, obj in changes:
            target = ObjectRef(kind, key)
            if target in self.pending:
                self._evaluate(target, obj)
        # Objects are printed in the order of the request, whichever finishes first.
        while self._unprinted and self._unprinted[0] not in self.pending:
            self._print_if_reached(self._unprinted.popleft())

    def print_remaining(self) -> None:
        """Print the objects that reached the goal behind one that is still pending."""
        while self._unprinted:
            self._print_if_reached(self._unprinted.popleft())

    def _print_if_reached(self, target: ObjectRef) -> None:
        if target not in self.pending and target not in self.failed:
            typer.echo(f"{target} {self.goal.label}")

    def observe_missing(self, kind: ApiResource, seen: set[ObjectKey], namespace: str) -> None:
        """Treat pending objects that are missing from a full list as deleted."""
        absent = [
            each
            for each in self.pending
            if each.kind == kind and (not namespace or each.key.namespace == namespace) and each.key not in seen
        ]
        self.observe(kind, [ObjectChange(each.key, None) for each in absent])

    def _evaluate(self, target: ObjectRef, obj: Mapping[str, Any] | None) -> None:
        uid = self.uids.get(target)
        if obj is not None and uid is not None and obj["metadata"]["uid"] != uid:
            obj = None
        if obj is not None:
            obj = {**obj, "kind": target.kind.ref.kind}  # Lists of built-in objects omit the kind of each item.
        result = self.goal.evaluate(obj)
        if result.reached or result.terminal:
            self.finish(target, result)
            return
        self.pending[target] = result.message
        if provider := _find_provider_name(obj):
            self.providers.add(provider)
        if obj is not None and _is_in_conflict(obj):
            self.conflicts[target] = obj
        else:
            self.conflicts.pop(target, None)

    def finish(self, target: ObjectRef, result: WaitState) -> None:
        self.conflicts.pop(target, None)
        del self.pending[target]
        if result.terminal:
            self.failed[target] = result.message
        if not self.pending:
            self.done.set()


def _find_provider_name(obj: Mapping[str, Any] | None) -> str:
    """Return `spec.provider.name`, or "". The object can be of any kind, so `spec.provider` can have any shape."""
    match obj:
        case {"spec": {"provider": {"name": str(name)}}}:
            return name
    return ""


def _is_in_conflict(obj: Mapping[str, Any]) -> bool:
    accepted = find_condition(obj, "Accepted") or {}
    return accepted.get("reason") == "RecordSetConflict" and is_current(obj, accepted)


async def _finish_equal_requests(client: Client, tracker: WaitTracker) -> None:
    """Stop waiting for the RecordSets whose records another holder publishes.

    Suppose that Ingresses in `shop` and `blog` request `www` with the same address. The RecordSet of `blog` stays in
    conflict, and only its EndpointRecordSet says that the hostname is live.
    """
    while True:
        await asyncio.sleep(EQUAL_REQUEST_POLL_S)
        conflicts = dict(tracker.conflicts)
        if not conflicts:
            continue
        # These are slow to import, and most waits meet no conflict.
        from dns_api.operations.read.reader import Reader
        from dns_api.operations.read.store import find_live_requests

        reader = Reader(client, next(iter(conflicts)).key.namespace)
        with suppress(KubeError):  # The watches report an outage.
            live = await find_live_requests(reader, [dict(each) for each in conflicts.values()])
            for target, obj in conflicts.items():
                if target.key in live and tracker.conflicts.get(target) is obj:
                    tracker.finish(target, WaitState(True))


async def wait_until(
    client: Client,
    targets: Sequence[ObjectRef],
    goal: Goal,
    timeout_s: float,
    uids: Mapping[ObjectRef, str] | None = None,
    *,
    gone: Iterable[ObjectRef] = (),
) -> dict[ObjectRef, str]:
    """Wait for the targets, printing progress, and return a reason for each one that did not reach the goal.

    `uids` distinguishes a target from a recreated object with the same name. `gone` are targets that are known to
    be deleted. Output and result follow the order of `targets`. Raises KubeError if the initial list fails.
    """
    tracker = WaitTracker(goal, dict.fromkeys(targets, "not seen yet"), uids or {})
    for target in gone:
        tracker.observe(target.kind, [ObjectChange(target.key, None)])
    if not tracker.pending:
        return tracker.failed
    scopes = _watch_scopes(list(tracker.pending))
    watchers = [asyncio.create_task(_watch(client, scope, kind, tracker)) for kind, scope in scopes]
    if goal.label.lower() == "programmed":
        watchers.append(asyncio.create_task(_finish_equal_requests(client, tracker)))
    progress = asyncio.create_task(_report_progress(tracker))
    advice = asyncio.create_task(_warn_about_controllers(client, tracker))
    ended = asyncio.create_task(tracker.done.wait())
    try:
        await asyncio.wait({ended, *watchers}, timeout=timeout_s, return_when=asyncio.FIRST_COMPLETED)
        for watcher in watchers:
            if watcher.done():
                watcher.result()
    finally:
        tracker.print_remaining()
        for task in (progress, advice, ended, *watchers):
            task.cancel()
        await asyncio.gather(progress, advice, ended, *watchers, return_exceptions=True)
    suffix = f"; the API server is unavailable: {tracker.api_error}" if tracker.api_error else ""
    unmet = tracker.failed | {target: missing + suffix for target, missing in tracker.pending.items()}
    return {target: unmet[target] for target in targets if target in unmet}


def print_unmet(unmet: Mapping[ObjectRef, str], state: str) -> None:
    """Print why each object did not reach the goal, up to MAX_REPORTED_ERRORS objects."""
    for target, missing in list(unmet.items())[:MAX_REPORTED_ERRORS]:
        print_error(f"{target} {state}: {missing}")
    if len(unmet) > MAX_REPORTED_ERRORS:
        print_error(f"and {len(unmet) - MAX_REPORTED_ERRORS:,} more")


def _watch_scopes(targets: Sequence[ObjectRef]) -> list[tuple[ApiResource, WatchScope]]:
    """Return the narrowest watches that cover the targets, or cluster-wide watches if there would be too many."""
    groups: dict[tuple[ApiResource, str], list[str]] = {}
    for each in targets:
        groups.setdefault((each.kind, each.key.namespace), []).append(each.key.name)
    if len(groups) > MAX_WATCHES:
        return [(kind, WatchScope(kind.ref)) for kind in dict.fromkeys(kind for kind, _ in groups)]
    return [
        (kind, WatchScope(kind.ref, namespace, names[0] if len(names) == 1 else ""))
        for (kind, namespace), names in groups.items()
    ]


async def _watch(client: Client, scope: WatchScope, kind: ApiResource, tracker: WaitTracker) -> None:
    def on_error(message: str) -> None:
        tracker.api_error = message

    first = True
    async with aclosing(list_and_watch(client, scope, on_error)) as steps:
        async for changes in steps:
            tracker.observe(kind, changes)
            if first:
                tracker.observe_missing(kind, {key for key, _ in changes}, scope.namespace)
                first = False


async def _warn_about_controllers(client: Client, tracker: WaitTracker) -> None:
    """Name the providers that are off. The wait continues, because the user can turn them on in the meantime."""
    await asyncio.sleep(FIRST_PROGRESS_S)
    from dns_api.operations.read.switches import explain_disabled_provider  # Slow to import, and most waits end sooner.

    for name in sorted(tracker.providers):
        if problem := await explain_disabled_provider(client, name):
            typer.echo(f"warning: {problem}", err=True)


async def _report_progress(tracker: WaitTracker, clock: Callable[[], float] = system.monotonic) -> None:
    """Print the progress when it changes, and repeat it every REPEATED_PROGRESS_S."""
    started = printed_at = clock()
    last_text = ""
    while True:
        await asyncio.sleep(FIRST_PROGRESS_S)
        text = _format_progress(tracker)
        if text and (text != last_text or clock() - printed_at >= REPEATED_PROGRESS_S):
            typer.echo(f"waiting ({clock() - started:.0f}s): {text}", err=True)
            last_text, printed_at = text, clock()


def _format_progress(tracker: WaitTracker) -> str:
    if tracker.api_error:
        return f"the API server is unavailable, retrying: {tracker.api_error}"
    if not tracker.pending:
        return ""
    target, missing = next(iter(tracker.pending.items()))
    others = f" (and {len(tracker.pending) - 1:,} more)" if len(tracker.pending) > 1 else ""
    return f"{target}: {missing}{others}"


def wait_command(
    args: Annotated[
        list[str],
        typer.Argument(
            metavar="TYPE[,TYPE…] [NAME…] | TYPE/NAME…",
            autocompletion=complete_resource_type,
            help="Objects to wait for.",
        ),
    ],
    goal_text: Annotated[
        str,
        typer.Option(
            "--for", metavar="GOAL", help="State to wait for: Programmed, Accepted, delete or condition=TYPE[=STATUS]."
        ),
    ] = "Programmed",
    timeout: Annotated[str, typer.Option(metavar="DURATION", help="How long to wait, such as 30s or 5m.")] = "60s",
    all_namespaces: AllNamespacesOption = False,
    selector: SelectorOption = None,
    *,
    flags: ConnectionFlags,
) -> None:
    """Wait until objects reach a condition (Programmed by default) or are deleted.

    Without names, waits for all existing objects of the type. Conditions from older generations are ignored.
    A source's RecordSet counts as Programmed if another namespace publishes the same records.
    An EndpointRecordSet (ers) is Programmed when its hostnames are live.

    Exit codes: 0 success; 1 timeout or object not found; 2 usage error.
    """
    goal = parse_goal(goal_text)
    timeout_s = parse_duration(timeout, "--timeout")

    async def wait(client: Client, namespace: str) -> int:
        resources = parse_resource_args(await ResourceMapper.discover(client), args)
        targets = await resolve_objects(client, resources, namespace, selector)
        if not targets and not isinstance(goal, DeletionGoal):
            where = f" in namespace {namespace}" if namespace else ""
            raise CommandError(f"no matching objects found{where}")
        unmet = await wait_until(client, targets, goal, timeout_s)
        if unmet:
            print_unmet(unmet, f"is not {goal.label}")
            typer.echo(f"{len(unmet):,} of {len(targets):,} not {goal.label}", err=True)
        return int(bool(unmet))

    flags.run(wait, all_namespaces=all_namespaces)


def parse_goal(text: str) -> Goal:
    """Parse the value of `--for`. Raises typer.BadParameter."""
    if text.lower() == "delete":
        return DeletionGoal()
    kind, equals, rest = text.partition("=")
    if kind.lower() == "condition" and equals:
        name, _, status = rest.partition("=")
        goal = ConditionGoal(name, status or "True")
    else:
        goal = ConditionGoal(text)
    if not goal.type.isalnum() or goal.status.lower() not in ("true", "false", "unknown"):
        allowed = "Programmed, Accepted, delete or condition=TYPE[=True|False|Unknown]"
        raise typer.BadParameter(f"must be {allowed}, got {text!r}", param_hint="--for")
    return goal
