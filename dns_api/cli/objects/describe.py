"""`dns-api describe`: show an object's spec, conditions and events. Secret values are redacted."""

import json
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Annotated, Any, Final

import typer

from dns_api.cli.connection import AllNamespacesOption, ConnectionFlags, SelectorOption, print_error, run_with_client
from dns_api.cli.objects import events as event
from dns_api.cli.objects.events import EVENTS, Event
from dns_api.cli.objects.get import MAX_CONCURRENT_READS, GetFormat, GetRequest, fetch_all, objects_argument
from dns_api.operations.output.table import TableWriter
from dns_api.operations.read.conditions import get_conditions, observed_generation, pending_reasons
from dns_api.operations.read.discovery import API_GROUP
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.standalone.printing.age import format_age
from lib.base.ratelimit import map_concurrently
from lib.base.text import pluralize
from lib.base.timestamp import utc_now
from lib.kube.client import Client
from lib.kube.discovery import ApiResource
from lib.kube.errors import Forbidden
from lib.kube.objects import ObjectKey, ReadOnlyManifest

type Rows = list[tuple[str, ...]]

MAX_ROWS: Final = 60
MAX_EVENTS: Final = 20
MAX_VALUE_CHARS: Final = 300
_CONDITION_HEADERS: Final = ("TYPE", "STATUS", "REASON", "SINCE", "GENERATION", "MESSAGE")
_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"  # Hidden because it duplicates the spec.
_NON_SPEC_FIELDS: Final = frozenset({"apiVersion", "kind", "metadata", "status"})


def format_description(
    kind: ApiResource,
    obj: ReadOnlyManifest,
    events: Sequence[Event],
    now: datetime,
    claims: Sequence[ReadOnlyManifest] = (),
) -> list[str]:
    """Format an object. For a Zone, `claims` are its RecordSets."""
    lines = [f"{kind.label}/{obj['metadata']['name']}", *_indent(_metadata_rows(obj, now))]
    name = f"{kind.ref.plural} {obj['metadata']['name']}"
    lines += _section("Spec", _limit_rows(_spec_rows(obj), f"see dns-api get {name} -o yaml"))
    lines += _section("Conditions", _condition_rows(obj, now))
    status = obj.get("status") or {}
    lines += _section("Name servers", [(str(each),) for each in status.get("nameServers") or ()])
    data = (status.get("provider") or {}).get("data")
    lines += _section("Provider data", _limit_rows(list(_flatten("", data)), "") if data else [])
    lines += _section(
        "Record sets", _limit_rows(_record_set_rows(claims), "see dns-api get recordsets -A") if claims else []
    )
    pending = pending_reasons(obj)
    if pending or get_conditions(obj):
        lines += _section("Waiting for", [(text,) for text in pending or ["nothing (up to date)"]])
    lines += _section("Events", _event_rows(events, now) or [("none",)])
    return lines


def _metadata_rows(obj: ReadOnlyManifest, now: datetime) -> Rows:
    metadata = obj["metadata"]
    deleted = metadata.get("deletionTimestamp")
    created = metadata.get("creationTimestamp")
    rows = [
        ("Namespace", metadata.get("namespace")),
        ("Type", f"{obj.get('kind')} ({obj.get('apiVersion')})"),
        ("Created", f"{created} ({format_age(created, now)} ago)" if created else None),
        ("Deleted", f"{deleted} ({format_age(deleted, now)} ago), terminating" if deleted else None),
        ("Generation", metadata.get("generation")),
        ("UID", metadata.get("uid")),
        ("Labels", _format_pairs(metadata.get("labels"))),
        ("Annotations", _format_pairs(_without_last_applied(metadata.get("annotations")))),
        ("Finalizers", ", ".join(metadata.get("finalizers") or ())),
        ("Owned by", ", ".join(f"{each['kind']} {each['name']}" for each in metadata.get("ownerReferences") or ())),
    ]
    return [(name, str(value)) for name, value in rows if value]


def _without_last_applied(annotations: Mapping[str, str] | None) -> Mapping[str, str]:
    return {name: value for name, value in (annotations or {}).items() if name != _LAST_APPLIED}


def _spec_rows(obj: ReadOnlyManifest) -> Rows:
    """Return rows for the spec, or for the top-level fields of a kind without a spec."""
    if "spec" in obj:
        return list(_flatten("", obj["spec"]))
    fields = {name: value for name, value in obj.items() if name not in _NON_SPEC_FIELDS}
    if obj.get("kind") == "Secret":
        return [
            (f"{name}.{key}", "hidden") for name in ("data", "stringData") for key in sorted(fields.get(name) or {})
        ]
    return list(_flatten("", fields))


def _flatten(path: str, value: object) -> Iterator[tuple[str, ...]]:
    """Yield (field path, value) rows. A list of scalars takes one row; other lists take one row per item."""
    if isinstance(value, dict) and value:
        for name, inner in value.items():
            yield from _flatten(f"{path}.{name}" if path else str(name), inner)
    elif isinstance(value, list) and any(isinstance(each, dict | list) for each in value):
        for index, each in enumerate(value):
            yield f"{path}[{index}]", _truncate(_format_inline(each))
    elif isinstance(value, list):
        yield path, _truncate(", ".join(map(_format_scalar, value)) or "none")
    else:
        yield path, _truncate(_format_scalar(value))


def _format_inline(value: object) -> str:
    if isinstance(value, dict) and not any(isinstance(each, dict | list) for each in value.values()):
        return ", ".join(f"{name}: {_format_scalar(each)}" for name, each in value.items())
    return json.dumps(value, ensure_ascii=False)


def _format_scalar(value: object) -> str:
    """Format a value as JSON, leaving strings unquoted when that is unambiguous."""
    if isinstance(value, str) and value and value == " ".join(value.split()) and "," not in value:
        return value
    return json.dumps(value, ensure_ascii=False)


def _truncate(text: str) -> str:
    return text if len(text) <= MAX_VALUE_CHARS else f"{text[:MAX_VALUE_CHARS]}… ({len(text):,} characters)"


def _limit_rows(rows: Rows, hint: str) -> Rows:
    if len(rows) <= MAX_ROWS:
        return rows
    return [*rows[:MAX_ROWS], (f"… and {len(rows) - MAX_ROWS:,} more", hint)]


def _condition_rows(obj: ReadOnlyManifest, now: datetime) -> Rows:
    rows = [
        (
            str(each["type"]),
            str(each.get("status", "")),
            str(each.get("reason", "")),
            format_age(each.get("lastTransitionTime"), now),
            _format_generation(obj, each),
            " ".join(str(each.get("message", "")).split()),
        )
        for each in get_conditions(obj)
    ]
    return [_CONDITION_HEADERS, *rows] if rows else []


def _record_set_rows(claims: Sequence[ReadOnlyManifest]) -> Rows:
    """Return a summary row and one row for each RecordSet that is not ready."""
    pending = [(each, reasons) for each in claims if (reasons := pending_reasons({**each, "kind": "RecordSet"}))]
    ready = len(claims) - len(pending)
    rows: Rows = [(f"{pluralize(len(claims), 'record set')}: {ready:,} ready, {len(pending):,} not ready",)]
    rows += [
        (f"{each['metadata']['namespace']}/{each['metadata']['name']}: {'; '.join(reasons)}",)
        for each, reasons in pending
    ]
    return rows


def _format_generation(obj: ReadOnlyManifest, condition: ReadOnlyManifest) -> str:
    """Format the observed generation, adding the current generation if it differs."""
    observed, now = observed_generation(obj, condition), obj["metadata"].get("generation")
    if observed is None or observed == now:
        return "" if observed is None else str(observed)
    return f"{observed} of {now}"


def _event_rows(events: Sequence[Event], now: datetime) -> Rows:
    rows = [event.event_row(each, now) for each in event.sort_events(events)[-MAX_EVENTS:]]
    return [event.HEADERS, *rows] if rows else []


def _format_pairs(values: Mapping[str, str] | None) -> str:
    return ", ".join(f"{name}={_truncate(value)}" for name, value in sorted((values or {}).items()))


def _section(title: str, rows: Rows) -> list[str]:
    return ["", title, *_indent(rows)] if rows else []


def _indent(rows: Rows) -> list[str]:
    return [f"  {line}" for line in TableWriter().format_rows(rows)]


def describe_command(
    args: Annotated[list[str], objects_argument("Objects to describe.")],
    all_namespaces: AllNamespacesOption = False,
    selector: SelectorOption = None,
    *,
    flags: ConnectionFlags,
) -> None:
    """Show an object's metadata, spec, conditions and events."""
    connection = flags.connect(all_namespaces=all_namespaces)
    request = GetRequest(args, connection.namespace, GetFormat.JSON, selector)
    run_with_client(connection, lambda client: _describe_objects(client, request))


async def _describe_objects(client: Client, request: GetRequest) -> int:
    results = await fetch_all(client, request)
    objects = [(each.kind, obj) for each in results for obj in each.objects()]
    failed = any(each.failed for each in results)
    if not objects and not failed:
        where = f" in namespace {request.namespace}" if request.namespace else ""
        typer.echo(f"no {', '.join(each.kind.ref.plural for each in results)} found{where}", err=True)
    if objects:
        typer.echo("\n\n\n".join(await _format_objects(client, objects)))
    return int(failed)


async def _format_objects(client: Client, objects: Sequence[tuple[ApiResource, dict[str, Any]]]) -> list[str]:
    events = await map_concurrently(partial(_list_events, client), [obj for _, obj in objects], MAX_CONCURRENT_READS)
    zones = next((kind for kind, _ in objects if _is_zone(kind)), None)
    claims_by_zone = await _list_record_sets(client, zones) if zones is not None else {}
    now, descriptions = utc_now(), []
    for (kind, obj), object_events in zip(objects, events, strict=True):
        claims = claims_by_zone.get(ObjectKey.parse(obj), ()) if _is_zone(kind) else ()
        descriptions.append("\n".join(format_description(kind, obj, object_events, now, claims)))
    return descriptions


async def _list_events(client: Client, obj: dict[str, Any]) -> list[Event]:
    selector = f"involvedObject.uid={obj['metadata']['uid']}"
    namespace = obj["metadata"].get("namespace") or ""
    try:
        return [*(await client.list(EVENTS, namespace=namespace, field_selector=selector)).items]
    except Forbidden as error:
        print_error(f"cannot list events: {error.message}")
        return []


async def _list_record_sets(client: Client, zones: ApiResource) -> dict[tuple[str, str], list[dict[str, Any]]]:
    """List the RecordSets in all namespaces, grouped by Zone."""
    results = defaultdict(list)
    try:
        record_sets = replace(zones.ref, plural="recordsets", kind="RecordSet")
        for item in (await client.list(record_sets, allow_filtered=True)).items:
            results[zone_ref_key(item)].append(item)
    except Forbidden as error:
        print_error(f"cannot list RecordSets: {error.message}")
    return results


def _is_zone(kind: ApiResource) -> bool:
    return (kind.ref.group, kind.ref.kind) == (API_GROUP, "Zone")
