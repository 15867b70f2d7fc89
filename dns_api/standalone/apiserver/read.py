"""The get and list verbs, including pagination and resourceVersion semantics."""

import base64
import binascii
from dataclasses import dataclass

import orjson

from dns_api.standalone.apiserver.context import ApiContext
from dns_api.standalone.apiserver.request import ListOptions, RequestTarget
from dns_api.standalone.apiserver.selector import (
    Matcher,
    build_matcher,
    build_search,
    get_indexed_terms,
    get_selected_name,
    index_terms,
    restrict,
)
from dns_api.standalone.resource import JsonObject, Resource
from dns_api.standalone.schema.errors import forbidden, not_supported
from dns_api.standalone.status import ApiError, bad_request, invalid_options, list_expired, not_found, version_too_large
from dns_api.standalone.store.errors import VersionTooOldError
from dns_api.standalone.store.field_index import FieldIndex
from dns_api.standalone.store.record import Key, Record
from lib.base.fairness import TimeSlice
from lib.base.untrusted import decode_json
from lib.kube.client import FILTERED_FIELD, SEARCH_PARAMETER

EXACT = "Exact"
NOT_OLDER_THAN = "NotOlderThan"
LIST_OPTIONS = "ListOptions"
RESOURCE_VERSION_MATCH = "resourceVersionMatch"


@dataclass(frozen=True, slots=True)
class Page:
    """One page of a list at resource version `version`. `remaining` is None if the count is unknown."""

    records: list[Record]
    version: int
    continue_token: str = ""
    remaining: int | None = None
    filtered: str = ""
    """Why the list lacks the objects of some namespaces. Kubernetes would deny such a list instead."""
    is_searched: bool = False

    @property
    def metadata(self) -> JsonObject:
        metadata: JsonObject = {"resourceVersion": str(self.version)}
        if self.continue_token:
            metadata["continue"] = self.continue_token
        if self.remaining:
            metadata["remainingItemCount"] = self.remaining
        if self.filtered:
            metadata[FILTERED_FIELD] = self.filtered
        if self.is_searched:
            metadata[SEARCH_PARAMETER] = True
        return metadata


@dataclass(frozen=True, slots=True)
class _ContinueToken:
    """A pagination cursor: the list's resource version and the last (namespace, name) returned."""

    version: int
    after: tuple[str, str]

    def encode(self) -> str:
        content = orjson.dumps({"v": "meta.k8s.io/v1", "rv": self.version, "start": self.after})
        return base64.urlsafe_b64encode(content).decode()

    @classmethod
    def decode(cls, token: str) -> _ContinueToken:
        try:
            content = decode_json(base64.urlsafe_b64decode(token))
            namespace, name = content["start"]
            return cls(int(content["rv"]), (str(namespace), str(name)))
        except (binascii.Error, ValueError, KeyError, TypeError) as error:
            raise bad_request(f"continue key is not valid: {error}") from error


def get(api: ApiContext, target: RequestTarget, options: ListOptions) -> Record:
    """Return one stored object. Raises ApiError 404 or 504."""
    check_version(api, options.version)
    record = api.store.get(target.key)
    if record is None:
        raise not_found(target.resource, target.name)
    return record


async def list_page(api: ApiContext, target: RequestTarget, options: ListOptions) -> Page:
    """Return a page of matching objects, sorted by namespace and name. Raises ApiError 400, 410 or 504."""
    _check_options(options)
    position = _ContinueToken.decode(options.continue_token) if options.continue_token else None
    matches = build_matcher(target.resource, options.label_selector, options.field_selector)
    matches = restrict(matches, build_search(options.search))
    matches = restrict(matches, options.is_permitted)
    if get_indexed_terms(target.resource, options.field_selector):
        await _update_index(api, target.resource)
    records, version = _read_snapshot(api, target, options, position)
    if matches is not None:
        records = await _filter_records(records, matches, options.limit + 1 if options.limit else None)
    if not options.limit or len(records) <= options.limit:
        return Page(records, version, is_searched=bool(options.search))
    page = records[: options.limit]
    last = page[-1].key
    token = _ContinueToken(version, (last.namespace, last.name)).encode()
    remaining = len(records) - len(page) if matches is None else None
    return Page(page, version, token, remaining, is_searched=bool(options.search))


def _get_index(api: ApiContext, resource: Resource) -> FieldIndex:
    return api.store.field_index(*resource.storage_key, (resource.api_version, resource.selectable_fields))


async def _update_index(api: ApiContext, resource: Resource) -> None:
    """Index the objects that have changed. The index is then current until the caller's next `await`."""
    index, time_slice = _get_index(api, resource), TimeSlice()
    while index.stale:
        if (record := api.store.get(index.stale.pop())) is not None:
            index.put(record.key, index_terms(resource, record))
        await time_slice.yield_if_spent()


async def _filter_records(records: list[Record], matches: Matcher, limit: int | None) -> list[Record]:
    """Return up to `limit` matching records."""
    found: list[Record] = []
    time_slice = TimeSlice()
    for record in records:
        await time_slice.yield_if_spent()
        if matches(record):
            found.append(record)
            if len(found) == limit:
                break
    return found


def check_version(api: ApiContext, version: int | None) -> None:
    """Raise ApiError 504 if `version` is newer than the store's resource version."""
    if version and version > api.store.version:
        raise version_too_large(version, api.store.version)


def _read_snapshot(
    api: ApiContext, target: RequestTarget, options: ListOptions, position: _ContinueToken | None
) -> tuple[list[Record], int]:
    store, resource = api.store, target.resource
    is_exact = options.version_match == EXACT or (options.limit and not options.version_match)
    exact = (options.version or None) if is_exact else None
    requested_version = position.version if position else exact
    check_version(api, requested_version or options.version)
    after = position.after if position else ("", "")
    if requested_version is None or requested_version == store.version:
        return _list_current(api, resource, target.namespace, options, after), store.version
    try:
        return store.records_at(*resource.storage_key, target.namespace, requested_version, after), requested_version
    except VersionTooOldError as error:
        token = _ContinueToken(store.version, position.after).encode() if position else None
        raise list_expired(token) from error


def _list_current(
    api: ApiContext, resource: Resource, namespace: str, options: ListOptions, after: tuple[str, str]
) -> list[Record]:
    """List the current records that sort after `after`, or only those that the field selector can match."""
    name = get_selected_name(options.field_selector)
    if name is not None and (namespace or not resource.namespaced):
        record = api.store.get(Key(*resource.storage_key, namespace, name))
        return [record] if record is not None and record.key[2:] > after else []
    if terms := get_indexed_terms(resource, options.field_selector):
        fewest = min(map(_get_index(api, resource).find, terms), key=len)
        last = Key(*resource.storage_key, *after)
        keys = sorted(key for key in fewest if key > last and namespace in ("", key.namespace))
        return list(filter(None, map(api.store.get, keys)))
    return api.store.records(*resource.storage_key, namespace, after)


def _check_options(options: ListOptions) -> None:
    """Reject invalid combinations of ListOptions."""
    match = options.version_match
    if match and match not in (EXACT, NOT_OLDER_THAN):
        raise invalid_options(LIST_OPTIONS, not_supported(RESOURCE_VERSION_MATCH, match, (EXACT, NOT_OLDER_THAN)))
    if match and options.version is None:
        raise match_forbidden(f"{RESOURCE_VERSION_MATCH} is forbidden unless resourceVersion is provided")
    if match and options.continue_token:
        raise match_forbidden(f"{RESOURCE_VERSION_MATCH} is forbidden when continue is provided")
    if match == EXACT and options.version == 0:
        raise match_forbidden(f'{RESOURCE_VERSION_MATCH} "{EXACT}" is forbidden for resourceVersion "0"')
    if options.send_initial_events is not None:
        raise invalid_options(LIST_OPTIONS, forbidden("sendInitialEvents", "sendInitialEvents is forbidden for list"))
    if options.continue_token and options.version:
        raise bad_request("specifying resource version is not allowed when using continue")


def match_forbidden(detail: str) -> ApiError:
    """Build the error for a resourceVersionMatch that conflicts with other options."""
    return invalid_options(LIST_OPTIONS, forbidden(RESOURCE_VERSION_MATCH, detail))
