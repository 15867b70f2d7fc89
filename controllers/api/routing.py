"""The `options.routing` of a RecordSet: health checks, backup values and weights. See docs/guides/routing.md.

The core controller treats `routing` like any other provider option. A provider that supports routing includes these
models in its schema for options.

A *primary* is an address or CNAME target that is served while it is healthy. A *backup* is served only while all
primaries are unhealthy. A *member* is one of the alternative answers of a routing policy, such as one weighted answer.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from ipaddress import IPv4Address, IPv6Address
from typing import Annotated, Any, Final, override

from pydantic import ConfigDict, Field, ValidationError

from lib.base.address import split_host_port
from lib.base.field import format_location
from lib.base.model import Model
from lib.zonemodel.name import validate_domain_name
from lib.zonemodel.records import RecordBodies, RecordType, record_values
from lib.zonemodel.records.address import format_address

ROUTING: Final = "routing"
"""The key of the routing settings in a RecordSet's `spec.options`."""
PATH: Final = "options.routing"
ROUTED_TYPES: Final = (RecordType.A, RecordType.AAAA, RecordType.CNAME)
MAX_CHECKED_VALUES: Final = 32
"""The limit on a RecordSet's health-checked values. Each adds an entry to the RecordSet's and the ZoneUnit's status."""
MAX_MEMBERS: Final = 100
MAX_MEMBER_VALUES: Final = 32
MAX_WEIGHT: Final = 255
MAX_ID_CHARS: Final = 128
MAX_VALUE_CHARS: Final = 253
MAX_EXPECTED_STATUSES: Final = 16
_PLAIN_MESSAGES: Final = {
    "missing": "is required",
    "int_parsing": "must be a whole number",
    "greater_than_equal": "must be at least {ge}",
    "less_than_equal": "must be at most {le}",
    "too_long": "must have at most {max_length} entries",
    "string_too_long": "must have at most {max_length} characters",
    "string_pattern_mismatch": "has a character that is not allowed",
}
"""The words for each type of pydantic error."""
_STATUS_SCHEMA: Final[dict[str, Any]] = {
    "type": "integer",
    "minimum": 200,
    "maximum": 599,
    "description": "An HTTP status code.",
}


def value_list(description: str, max_items: int) -> Any:
    """Return the pydantic `Field` for a list of addresses or CNAME targets."""
    items = {"type": "string", "maxLength": MAX_VALUE_CHARS, "description": "An address or a CNAME target."}
    schema: dict[str, Any] = {"items": items, "x-kubernetes-list-type": "atomic"}
    return Field(min_length=1, max_length=max_items, description=description, json_schema_extra=schema)


def member_list(description: str) -> Any:
    """Return the pydantic `Field` for the list of a routing policy's members, which is keyed by `id`."""
    schema: dict[str, Any] = {"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["id"]}
    return Field(min_length=1, max_length=MAX_MEMBERS, description=description, json_schema_extra=schema)


class UnmatchedValueError(ValueError):
    """An address or CNAME target is only in the RecordSet's own values, or only in a member of its routing policy."""

    def __init__(self, message: str, value: str) -> None:
        super().__init__(message)
        self.value = value


class StrictModel(Model):
    """A part of `options.routing`. Unknown fields are rejected."""

    model_config = ConfigDict(extra="forbid")


class CheckProtocol(StrEnum):
    """The protocol of a health check."""

    HTTP = "HTTP"
    HTTPS = "HTTPS"
    TCP = "TCP"


DEFAULT_PORTS: Final = {CheckProtocol.HTTP: 80, CheckProtocol.HTTPS: 443}


class HealthCheck(StrictModel):
    """How the manager checks each value of a RecordSet."""

    protocol: Annotated[
        CheckProtocol,
        Field(description="HTTP and HTTPS send a GET and check the status. TCP only connects."),
    ]
    port: Annotated[
        int | None, Field(ge=1, le=65535, description="Port to connect to. Defaults to 80 or 443. Required for TCP.")
    ] = None
    path: Annotated[
        str | None, Field(max_length=255, pattern="^/[!-~]*$", description="Path and query to request. Defaults to /.")
    ] = None
    host: Annotated[
        str | None,
        Field(
            max_length=MAX_VALUE_CHARS,
            pattern="^[a-z0-9_]([a-z0-9_.-]*[a-z0-9])?$",
            description="Host header and TLS server name. Defaults to the value that is checked.",
        ),
    ] = None
    expected_statuses: Annotated[
        tuple[Annotated[int, Field(ge=200, le=599)], ...] | None,
        Field(
            min_length=1,
            max_length=MAX_EXPECTED_STATUSES,
            description="HTTP status codes of a healthy server. Defaults to all from 200 to 399.",
            json_schema_extra={"items": _STATUS_SCHEMA, "x-kubernetes-list-type": "atomic"},
        ),
    ] = None
    interval_seconds: Annotated[int, Field(ge=1, le=3600, description="Seconds between two checks of a value.")] = 10
    timeout_seconds: Annotated[
        int, Field(ge=1, le=30, description="Seconds after which a check fails. The interval limits it too.")
    ] = 5
    failure_threshold: Annotated[
        int, Field(ge=1, le=10, description="Consecutive failures after which a value is unhealthy.")
    ] = 3
    success_threshold: Annotated[
        int, Field(ge=1, le=10, description="Consecutive successes after which an unhealthy value is healthy again.")
    ] = 3

    @override
    def __str__(self) -> str:
        return f"{self.protocol.lower()}://{self.host or ''}{f':{self.port}' if self.port else ''}{self.path or ''}"


class Member(StrictModel):
    """One of several alternative answers."""

    id: Annotated[
        str,
        Field(
            min_length=1,
            max_length=MAX_ID_CHARS,
            pattern="^[ -~]+$",
            description="Unique name of the member. On Route 53, it is the set identifier.",
        ),
    ]
    value: Annotated[
        str | None,
        Field(
            max_length=MAX_VALUE_CHARS,
            description="Address or CNAME target to answer with. Defaults to all values of the RecordSet.",
        ),
    ] = None
    values: Annotated[
        tuple[str, ...] | None, value_list("Addresses to answer with together, instead of value.", MAX_MEMBER_VALUES)
    ] = None


class WeightedMember(Member):
    """An answer that is given to a share of the queries."""

    weight: Annotated[
        int, Field(ge=0, le=MAX_WEIGHT, description="Share of the answers, relative to the sum of all weights.")
    ]


class Routing(StrictModel):
    """Health checks and failover."""

    health_check: Annotated[
        HealthCheck | None, Field(description="Check that the manager runs. Unhealthy values are left out of answers.")
    ] = None
    backup: Annotated[
        tuple[str, ...] | None,
        value_list("Values to answer with while all others are unhealthy. Requires healthCheck.", MAX_CHECKED_VALUES),
    ] = None

    @property
    def weighted_members(self) -> Sequence[WeightedMember]:
        """The members of `weighted`. Only subclasses have that field, so the result is empty for plain `Routing`."""
        return getattr(self, "weighted", None) or ()


class WeightedRouting(Routing):
    """Health checks, failover and weights."""

    weighted: Annotated[
        tuple[WeightedMember, ...] | None, member_list("Alternative answers, one of which is chosen for each query.")
    ] = None


class HealthState(StrEnum):
    """The result of the health check of one address or CNAME target.

    An Unhealthy value is left out of DNS answers if the RecordSet has another value that works. A value that becomes
    Unknown stays served, or left out, as before.
    """

    HEALTHY = "Healthy"
    UNHEALTHY = "Unhealthy"
    UNKNOWN = "Unknown"
    PENDING = "Pending"
    NOT_CHECKED = "NotChecked"


class ValueHealth(Model):
    """The health of one value."""

    value: Annotated[str, Field(description="Address or CNAME target.")]
    state: Annotated[
        HealthState,
        Field(
            description=(
                "Healthy, Unhealthy, Unknown if the manager cannot tell, Pending before the first result, "
                "or NotChecked if checks are denied."
            )
        ),
    ]
    served: Annotated[bool, Field(description="Whether the value is selected for answers.")]
    backup: Annotated[bool | None, Field(description="Whether the value is a backup.")] = None
    message: Annotated[str | None, Field(description="Why the value is Unhealthy, Unknown or NotChecked.")] = None


HEALTH: Final = "health"
"""The key of the health check results in a RecordSet's `status.provider.data`."""


class HealthData(Model):
    """The results of a RecordSet's health check."""

    health: Annotated[
        tuple[ValueHealth, ...], Field(description="Health of each value, if it has a health check.")
    ] = ()


def read_health(data: Mapping[str, Any] | None) -> tuple[ValueHealth, ...]:
    """Return the health of each value in `status.provider.data`. Malformed entries count as absent."""
    if not data or HEALTH not in data:
        return ()
    try:
        return HealthData.model_validate(data).health
    except ValidationError:
        return ()


def parse_routing[RoutingT: Routing](model: type[RoutingT], payload: object) -> RoutingT:
    """Parse the value of `options.routing`. Raises ValueError with the path of an invalid field, relative to spec."""
    try:
        return model.model_validate(payload)
    except ValidationError as error:
        detail = error.errors(include_url=False, include_input=False)[0]
        path = PATH + format_location(detail["loc"])
        if detail["type"] == "extra_forbidden":
            raise ValueError(f"{path}: is not supported by this provider") from error
        message = detail["msg"].removeprefix("Value error, ")
        if plain := _PLAIN_MESSAGES.get(detail["type"]):
            message = plain.format_map(detail.get("ctx", {}))
        raise ValueError(f"{path}: {message[:1].lower()}{message[1:]}") from error


def canonical_value(record_type: RecordType, text: str, path: str) -> str:
    """Return the normalized form of an address or CNAME target. Raises ValueError that starts with `path`."""
    if record_type is RecordType.CNAME:
        if error := validate_domain_name(text):
            raise ValueError(f"{path}: {error}")
        return text
    is_ipv4 = record_type is RecordType.A
    try:
        address = IPv4Address(text) if is_ipv4 else IPv6Address(text)
    except ValueError:
        address = None
    if address is None or "%" in text:
        raise ValueError(f'{path}: must be an IPv{4 if is_ipv4 else 6} address, got "{text[:64]}"')
    return format_address(address)


def _canonical_values(record_type: RecordType, texts: Iterable[str], path: str) -> tuple[str, ...]:
    values = tuple(canonical_value(record_type, text, path) for text in texts)
    if len(set(values)) < len(values):
        raise ValueError(f"{path}: must not list a value twice")
    return values


def body_values(record_type: RecordType, bodies: RecordBodies) -> tuple[str, ...]:
    """Return the normalized addresses or CNAME target of a RecordSet with routing. An alias has no such values.

    Raises ValueError if a value is invalid or repeated, or if the record type does not support routing.
    """
    if record_type not in ROUTED_TYPES:
        raise ValueError(f"{PATH}: requires type A, AAAA or CNAME, got {record_type}")
    return _canonical_values(record_type, record_values(record_type, bodies), record_type.field)


def member_values(record_type: RecordType, member: Member, default: tuple[str, ...], path: str) -> tuple[str, ...]:
    """Return the normalized addresses or CNAME target of one member of a routing policy, or `default` if it has none.

    Raises ValueError with a message that starts with `path`, the member's field path.
    """
    if member.values is None:
        if member.value is not None:
            return (canonical_value(record_type, member.value, f"{path}.value"),)
        if len(default) > MAX_MEMBER_VALUES:
            raise ValueError(
                f"{path}: can have at most {MAX_MEMBER_VALUES} values, but the RecordSet has {len(default)}"
            )
        return default
    if member.value is not None:
        raise ValueError(f"{path}: must not have both value and values")
    if record_type is RecordType.CNAME and len(member.values) > 1:
        raise ValueError(f"{path}.values: a CNAME answer has one target")
    return _canonical_values(record_type, member.values, f"{path}.values")


def check_members(
    record_type: RecordType, body: Sequence[str], members: Sequence[tuple[str, Sequence[str]]], path: str
) -> None:
    """Raise ValueError unless a routing policy's members have unique IDs, and together have the values in `body`.

    `members` has each member's ID and values. `body` has the values of the RecordSet itself, such as
    `spec.a.addresses`. Code that knows nothing about routing reads only `body`, so a member must not have additional
    values. A CNAME is the exception, because `spec.cname` has a single target.
    """
    ids = [member_id for member_id, _ in members]
    if len(set(ids)) < len(ids):
        raise ValueError(f"{path}: each member must have its own id")
    listed = {value for _, values in members for value in values}
    for value in body:
        if value not in listed:
            raise UnmatchedValueError(f"{path}: no member has the value {value}; add one, or remove the value", value)
    unknown = sorted(listed.difference(body))
    if unknown and record_type is not RecordType.CNAME:
        problem = f"{path}: {unknown[0]} must also be listed in spec.{record_type.field}.addresses"
        raise UnmatchedValueError(problem, unknown[0])


@dataclass(frozen=True, slots=True)
class Variant:
    """A weighted member with normalized values."""

    id: str
    weight: int
    values: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Policy:
    """The validated routing of a RecordSet.

    Attributes:
        primaries: The addresses or CNAME targets to serve while they are healthy, in order of preference. A value is
            omitted if only members with a weight of 0 have it, unless all weights are 0.
        backups: The values to serve while all primaries are unhealthy.
        variants: The weighted members. Empty if the RecordSet has no weights.
    """

    type: RecordType
    health_check: HealthCheck | None
    primaries: tuple[str, ...]
    backups: tuple[str, ...]
    variants: tuple[Variant, ...]

    @property
    def values(self) -> tuple[str, ...]:
        """Every address or CNAME target that can appear in a DNS answer."""
        return self.primaries + self.backups

    def select(self, unhealthy: Collection[str]) -> tuple[str, ...]:
        """Return the values to serve: the healthy primaries, or else the healthy backups, or else all primaries.

        For a CNAME, only the first of those values is returned, unless they are the targets of weighted members.
        """
        primaries = tuple(value for value in self.primaries if value not in unhealthy)
        backups = tuple(value for value in self.backups if value not in unhealthy)
        # If every value is unhealthy, serve all primaries anyway, because an empty answer would fail for certain.
        selected = primaries or backups or self.primaries
        has_one_target = self.type is RecordType.CNAME
        if has_one_target and not (self.variants and selected[0] in self.primaries):
            return selected[:1]
        return selected


def build_policy(record_type: RecordType, bodies: RecordBodies, routing: Routing) -> Policy:
    """Validate the routing of a RecordSet against its values. Raises ValueError with a path relative to spec."""
    body = body_values(record_type, bodies)
    if not body:
        raise ValueError(f"{PATH}: requires values in spec.{record_type.field}, so it cannot be used with an alias")
    variants = _build_variants(record_type, body, routing.weighted_members)
    backups = _canonical_values(record_type, routing.backup or (), f"{PATH}.backup")
    policy = Policy(record_type, routing.health_check, _primaries(body, variants), backups, variants)

    declared = {*body, *(value for variant in variants for value in variant.values)}
    if repeated := [value for value in backups if value in declared]:
        raise ValueError(f"{PATH}.backup: {repeated[0]} is already one of the values")
    if routing.health_check is not None:
        _check_health_check(routing.health_check, len(policy.values))
    elif backups:
        raise ValueError(f"{PATH}.backup: requires healthCheck")
    return policy


def _build_variants(
    record_type: RecordType, body: tuple[str, ...], members: Sequence[WeightedMember]
) -> tuple[Variant, ...]:
    path = f"{PATH}.weighted"
    variants = tuple(
        Variant(member.id, member.weight, member_values(record_type, member, body, f"{path}[{index}]"))
        for index, member in enumerate(members)
    )
    if variants:
        check_members(record_type, body, [(each.id, each.values) for each in variants], path)
    return variants


def _primaries(body: tuple[str, ...], variants: Sequence[Variant]) -> tuple[str, ...]:
    if not variants:
        return body
    # Ignore the members with a weight of 0. If all weights are 0, the members count as equally weighted instead.
    active = [variant for variant in variants if variant.weight] or variants
    listed = dict.fromkeys(value for variant in active for value in variant.values)
    return tuple(sorted(listed, key=lambda value: value not in body))


def _check_health_check(check: HealthCheck, value_count: int) -> None:
    path = f"{PATH}.healthCheck"
    if value_count > MAX_CHECKED_VALUES:
        raise ValueError(f"{path}: can check at most {MAX_CHECKED_VALUES} values including backups, got {value_count}")
    if check.protocol is not CheckProtocol.TCP:
        return
    if check.port is None:
        raise ValueError(f"{path}.port: is required for TCP")
    if check.path is not None or check.host is not None:
        raise ValueError(f"{path}: path and host require HTTP or HTTPS")
    if check.expected_statuses is not None:
        raise ValueError(f"{path}.expectedStatuses: requires HTTP or HTTPS")


_EXPECTED_STATUSES: Final = "expectedStatuses"
_URL_FIELDS: Final = {
    "status": _EXPECTED_STATUSES,
    "interval": "intervalSeconds",
    "timeout": "timeoutSeconds",
    "failures": "failureThreshold",
    "successes": "successThreshold",
}
HEALTH_CHECK_SYNTAX: Final = "http://[HOST][:PORT][/PATH], the same with https, or tcp://:PORT"


def parse_health_check(text: str) -> HealthCheck:
    """Parse the short form of a health check, such as `http://:8080/healthz interval=5`. Raises ValueError.

    The host in the URL sets the `host` field for the Host header, and does not select the server to check. The URL can
    be followed by the settings in `_URL_FIELDS`. The setting `status` takes a list, such as `200,401`.
    """
    url, *settings = text.split() or [""]
    scheme, separator, rest = url.partition("://")
    if not separator or scheme.upper() not in CheckProtocol.__members__:
        raise ValueError(f'must be {HEALTH_CHECK_SYNTAX}, got "{text[:64]}"')
    authority, slash, path = rest.partition("/")
    try:
        host, port = split_host_port(authority.removesuffix(":"), listening=True)  # The host may be empty.
    except ValueError as error:
        raise ValueError(f'must be {HEALTH_CHECK_SYNTAX}, got "{text[:64]}"; {error}') from error
    fields: dict[str, object] = {"protocol": scheme.upper(), "host": host, "port": port, "path": slash + path}
    for setting in settings:
        name, _, value = setting.partition("=")
        if name not in _URL_FIELDS or not value:
            raise ValueError(f'"{setting[:64]}" is not one of {", ".join(f"{each}=N" for each in _URL_FIELDS)}')
        field = _URL_FIELDS[name]
        if field in fields:
            raise ValueError(f'"{name}" must not be set twice')
        fields[field] = value.split(",") if field == _EXPECTED_STATUSES else value
    try:
        check = parse_routing(
            Routing, {"healthCheck": {name: each for name, each in fields.items() if each not in (None, "")}}
        )
        assert check.health_check is not None
        _check_health_check(check.health_check, value_count=0)
    except ValueError as error:
        path, _, problem = str(error).removeprefix(f"{PATH}.healthCheck").partition(": ")
        field = path.removeprefix(".").partition("[")[0]
        typed = next((name for name, each in _URL_FIELDS.items() if each == field), field)
        raise ValueError(f"{typed} {problem}".strip()) from error
    return check.health_check


def format_health_check(check: HealthCheck) -> str:
    """Format a health check in the short form that `parse_health_check` reads, such as `tcp://:5432 interval=5`."""
    fields = dump_compact(check)
    if check.expected_statuses is not None:
        fields[_EXPECTED_STATUSES] = ",".join(map(str, check.expected_statuses))
    return " ".join([str(check), *(f"{name}={fields[key]}" for name, key in _URL_FIELDS.items() if key in fields)])


def dump_compact(model: Model) -> dict[str, Any]:
    """Serialize a part of `options.routing` without its default values."""
    return model.model_dump(mode="json", by_alias=True, exclude_defaults=True)
