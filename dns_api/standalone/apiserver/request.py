"""An API request, and its target, user and query options."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Protocol

from dns_api.standalone.printing.table import IncludeObject
from dns_api.standalone.resource import Resource
from dns_api.standalone.schema.errors import FieldError, invalid, not_supported, too_long
from dns_api.standalone.status import bad_request, invalid_options
from dns_api.standalone.store.record import Key, Record
from dns_api.standalone.tokens import Binding
from lib.kube.client import SEARCH_PARAMETER


@dataclass(frozen=True, slots=True)
class RequestTarget:
    """The object or collection that a request addresses. `name` is empty for a collection."""

    resource: Resource
    namespace: str = ""
    name: str = ""
    subresource: str = ""

    @property
    def key(self) -> Key:
        return Key(*self.resource.storage_key, self.namespace, self.name)


@dataclass(frozen=True, slots=True)
class UserInfo:
    """An authenticated user (authentication.k8s.io/v1 UserInfo). `bindings` is None for one with full access."""

    name: str
    groups: tuple[str, ...] = field(default=("system:masters", "system:authenticated"))
    bindings: tuple[Binding, ...] | None = None
    is_client: bool = False
    """Whether the user is a person or a script, as opposed to a part of dns-api."""

    @property
    def is_limited(self) -> bool:
        return self.bindings is not None

    @property
    def is_trusted(self) -> bool:
        """Whether this is the owner or a controller, as opposed to a user with a role or a name server."""
        return self is OWNER or self is ADMIN

    @property
    def info(self) -> dict[str, object]:
        return {"username": self.name, "groups": list(self.groups)}


ADMIN = UserInfo("system:admin")
OWNER = UserInfo(ADMIN.name, is_client=True)
NAMESPACE_CONTROLLER = UserInfo("system:serviceaccount:kube-system:namespace-controller")
GARBAGE_COLLECTOR = UserInfo("system:serviceaccount:kube-system:generic-garbage-collector")
CRD_CONTROLLER = UserInfo("system:serviceaccount:kube-system:customresourcedefinition-controller")


MAX_MANAGER_BYTES = 128
_MAX_INTEGER_DIGITS = 20


class Query(Protocol):
    """Query parameters; a name may be given more than once."""

    def get(self, name: str, default: str, /) -> str: ...

    def getall(self, name: str, default: list[str], /) -> list[str]: ...

    def __contains__(self, name: object, /) -> bool: ...


class SingleValues(dict[str, str]):
    """Query parameters that are given at most once."""

    def getall(self, name: str, default: list[str], /) -> list[str]:
        return [self[name]] if name in self else default


@dataclass(frozen=True, slots=True)
class ApiRequest:
    """An authenticated request, from an HTTP connection or from this process. `path` is percent-encoded."""

    method: str
    path: str
    query: Query
    body: bytes
    content_type: str
    accept: str
    user_agent: str
    user: UserInfo = ADMIN


class FieldValidation(StrEnum):
    """The policy for unknown and duplicate fields in a request body."""

    IGNORE = "Ignore"
    WARN = "Warn"
    STRICT = "Strict"


_FIELD_VALIDATIONS = ("", *sorted(FieldValidation))


@dataclass(frozen=True, slots=True)
class WriteOptions:
    """Options for a create, update or patch. `manager` is the field manager."""

    manager: str
    explicit_manager: bool = True
    """False if the field manager was derived from the User-Agent header."""
    dry_run: bool = False
    force: bool = False
    field_validation: FieldValidation = FieldValidation.WARN
    duplicate_fields: tuple[str, ...] = ()
    """Paths of duplicate keys in the request body."""
    body_bytes: int = 0
    precondition_uid: str | None = None
    """The UID that a delete request names, which admission webhooks can see."""


@dataclass(frozen=True, slots=True)
class ListOptions:
    """Options for a list or watch. An unset `version` (None) has different semantics from 0."""

    label_selector: str = ""
    field_selector: str = ""
    search: str = ""
    """See `SEARCH_PARAMETER`. It does not apply to a watch."""
    limit: int = 0
    continue_token: str = ""
    version: int | None = None
    version_match: str = ""
    allow_bookmarks: bool = False
    send_initial_events: bool | None = None
    """Whether a watch starts with events for existing objects. If None, this depends on `version`."""
    timeout_s: float | None = None
    is_permitted: Callable[[Record], bool] | None = None
    """Selects the objects within the user's scope. None selects all."""


def parse_write_options(query: Query, user_agent: str, kind: str, body_bytes: int = 0) -> WriteOptions:
    """Parse write options. `kind` is CreateOptions, UpdateOptions or PatchOptions. Raises ApiError 422."""
    manager = query.get("fieldManager", "")
    validation = query.get("fieldValidation", "")
    errors = [*_validate_dry_run(query.getall("dryRun", [])), *_validate_manager(manager)]
    if validation not in _FIELD_VALIDATIONS:
        errors.append(not_supported("fieldValidation", validation, _FIELD_VALIDATIONS))
    if errors:
        raise invalid_options(kind, *errors)
    return WriteOptions(
        manager=manager or user_agent.partition("/")[0][:MAX_MANAGER_BYTES] or "unknown",
        explicit_manager=bool(manager),
        dry_run="dryRun" in query,
        force=parse_bool(query, "force"),
        field_validation=FieldValidation(validation or FieldValidation.WARN),
        body_bytes=body_bytes,
    )


def parse_list_options(query: Query) -> ListOptions:
    """Parse list and watch options. Raises ApiError 400 for invalid values."""
    return ListOptions(
        label_selector=query.get("labelSelector", ""),
        field_selector=query.get("fieldSelector", ""),
        search=query.get(SEARCH_PARAMETER, ""),
        limit=_parse_int(query, "limit") or 0,
        continue_token=query.get("continue", ""),
        version=_parse_int(query, "resourceVersion"),
        version_match=query.get("resourceVersionMatch", ""),
        allow_bookmarks=parse_bool(query, "allowWatchBookmarks"),
        send_initial_events=parse_bool(query, "sendInitialEvents") if query.get("sendInitialEvents", "") else None,
        timeout_s=_parse_int(query, "timeoutSeconds"),
    )


def parse_include_object(query: Query) -> IncludeObject:
    """Parse the includeObject parameter of meta/v1 TableOptions. Raises ApiError 400."""
    value = query.get("includeObject", "")
    if value in ("", "Metadata"):
        return "Metadata"
    if value == "Object":
        return "Object"
    if value == "None":
        return "None"
    raise bad_request(f'includeObject: Unsupported value: "{value}": supported values: "Metadata", "Object", "None"')


def parse_bool(query: Query, name: str) -> bool:
    return query.get(name, "") in ("1", "true", "True", "TRUE")


def parse_dry_run(directives: Sequence[str], kind: str) -> bool:
    """Return whether a dry run is requested. Raises ApiError 422 for any directive other than `All`."""
    if errors := _validate_dry_run(directives):
        raise invalid_options(kind, *errors)
    return bool(directives)


def _validate_dry_run(directives: Sequence[str]) -> list[FieldError]:
    return [not_supported("dryRun", list(directives), ["All"])] if set(directives) - {"All"} else []


def _validate_manager(manager: str) -> list[FieldError]:
    if len(manager.encode()) > MAX_MANAGER_BYTES:
        return [too_long("fieldManager", MAX_MANAGER_BYTES)]
    if manager.isprintable():
        return []
    return [
        invalid("fieldManager", manager, f"invalid character U+{ord(character):04X} (at position {position})")
        for position, character in enumerate(manager)
        if not character.isprintable()
    ]


def _parse_int(query: Query, name: str) -> int | None:
    value = query.get(name, "")
    if not value:
        return None
    if not value.isascii() or not value.isdigit() or len(value) > _MAX_INTEGER_DIGITS:
        raise bad_request(f'{name}: Invalid value: "{value}": must be a non-negative integer')
    return int(value)
