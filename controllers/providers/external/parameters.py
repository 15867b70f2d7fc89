"""Parameters of an external ZoneClass: as they are written, and as the prober reads them.

Whether a ZoneClass of ours can be followed: it has no identity, and parameters that mean something.

Pure. All faults are told at once, by field path.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Any, Final, TypeVar

from pydantic import ConfigDict, Field, ValidationError

from controllers.api.condition import ConditionResult
from controllers.api.zone_class import ZoneClass
from controllers.probe.address import Address, ServerName, parse_server
from controllers.providers.shared.zoneclass_rules import forbid_identity_ref, invalid_parameters
from zonemodel.field import FieldError, FieldErrorType, describe_value
from zonemodel.model import Model

DURATION_PATTERN: Final = r"^([0-9]{1,5}h)?([0-9]{1,5}m)?([0-9]{1,6}s)?$"
ATOMIC: Final[dict[str, Any]] = {"x-kubernetes-list-type": "atomic"}
_UNITS_S: Final = (3600, 60, 1)


class DeletionPolicy(StrEnum):
    """When the deletion of a record set is complete."""

    OBSERVE = "Observe"
    FORGET = "Forget"


class Parameters(Model):
    """What stands in spec.parameters."""

    model_config = ConfigDict(extra="forbid")

    name_servers: Annotated[
        tuple[str, ...],
        Field(
            max_length=32,
            description=(
                "Servers to ask, each an address or a name, with :port if it is not 53; when left out, those that the delegation of "
                "the zone leads to."
            ),
            json_schema_extra=ATOMIC,
        ),
    ] = ()
    resolvers: Annotated[
        tuple[str, ...],
        Field(
            max_length=8,
            description=(
                "Addresses of resolvers that find the delegation and the addresses of servers, with :port if it is not 53; when left "
                "out, those of the controller's host."
            ),
            json_schema_extra=ATOMIC,
        ),
    ] = ()
    probe_interval: Annotated[
        str,
        Field(
            pattern=DURATION_PATTERN,
            description="Time between two looks at all servers, such as 60s or 5m; 10s or more.",
            json_schema_extra={"default": "60s"},
        ),
    ] = "60s"
    probe_timeout: Annotated[
        str,
        Field(
            pattern=DURATION_PATTERN,
            description="Time that a server has to answer one question, 1s to 30s.",
            json_schema_extra={"default": "5s"},
        ),
    ] = "5s"
    require_all_servers: Annotated[
        bool,
        Field(
            description="Whether every server must serve a record set before it counts as programmed, or one is enough.",
            json_schema_extra={"default": True},
        ),
    ] = True
    deletion_policy: Annotated[
        DeletionPolicy,
        Field(
            description="Observe waits until no server serves a deleted record set any more, Forget does not look.",
            json_schema_extra={"default": "Observe"},
        ),
    ] = DeletionPolicy.OBSERVE


@dataclass(frozen=True, slots=True)
class ProbeSettings:
    """The parameters, read; no `name_servers` means discovery, no `resolvers` those of this host."""

    name_servers: tuple[Address | ServerName, ...] = ()
    resolvers: tuple[Address, ...] = ()
    interval_s: int = 60
    timeout_s: int = 5
    require_all: bool = True
    deletion_policy: DeletionPolicy = DeletionPolicy.OBSERVE


def parse_duration(text: str) -> int:
    """Return seconds. Raises ValueError for what is no duration such as 90s, 5m or 1h30m."""
    match = re.match(DURATION_PATTERN, text)
    if match is None or not text:
        raise ValueError(f"found {text!r}, allowed: a duration such as 90s, 5m or 1h30m")
    parts = (int(part[:-1]) if part else 0 for part in match.groups())
    return sum(part * unit_s for part, unit_s in zip(parts, _UNITS_S, strict=True))


PARAMETERS_PATH: Final = "spec.parameters"
MIN_INTERVAL_S: Final = 10
MAX_INTERVAL_S: Final = 86_400
MAX_TIMEOUT_S: Final = 30
RESOLVER_DESCRIPTION: Final = "the address of a resolver, with :port if it is not 53"

T = TypeVar("T", bound=Address | ServerName)


def evaluate_parameters(zone_class: ZoneClass) -> ProbeSettings | ConditionResult:
    """Return the settings of a class in the storage version, or what stands against it."""
    if rejection := forbid_identity_ref(zone_class):
        return rejection
    try:
        parameters = Parameters.model_validate(zone_class.spec.parameters or {}, strict=False)
    except ValidationError as error:
        return invalid_parameters(_schema_errors(error))
    errors: list[FieldError] = []
    settings = ProbeSettings(
        name_servers=tuple(_parse_unique("nameServers", parameters.name_servers, _parse_name_server, errors)),
        resolvers=tuple(_parse_unique("resolvers", parameters.resolvers, _parse_resolver, errors)),
        interval_s=_parse_bounded_duration(
            "probeInterval", parameters.probe_interval, MIN_INTERVAL_S, MAX_INTERVAL_S, errors
        ),
        timeout_s=_parse_bounded_duration("probeTimeout", parameters.probe_timeout, 1, MAX_TIMEOUT_S, errors),
        require_all=parameters.require_all_servers,
        deletion_policy=parameters.deletion_policy,
    )
    return invalid_parameters(errors) if errors else settings


def _parse_unique(
    name: str, texts: tuple[str, ...], parse: Callable[[str], T], errors: list[FieldError]
) -> Iterator[T]:
    """Yield what the texts mean, each once; what means nothing is a fault."""
    first: dict[T, int] = {}
    for index, text in enumerate(texts):
        path = f"{PARAMETERS_PATH}.{name}[{index}]"
        try:
            parsed = parse(text)
        except ValueError as error:
            errors.append(FieldError(path, describe_value(text), str(error).partition("allowed: ")[2]))
            continue
        if parsed in first:
            expected = f"each server once; it is the same as {PARAMETERS_PATH}.{name}[{first[parsed]}]"
            errors.append(FieldError(path, describe_value(text), expected, FieldErrorType.DUPLICATE))
            continue
        first[parsed] = index
        yield parsed


def _parse_name_server(text: str) -> Address | ServerName:
    return parse_server(text)


def _parse_resolver(text: str) -> Address:
    server = parse_server(text)
    if isinstance(server, ServerName):
        raise ValueError(f"found {text!r}, allowed: {RESOLVER_DESCRIPTION}")
    return server


def _parse_bounded_duration(name: str, text: str, min_s: int, max_s: int, errors: list[FieldError]) -> int:
    allowed = f"a duration of {min_s} s to {max_s} s, such as 90s, 5m or 1h30m"
    try:
        duration_s = parse_duration(text)
    except ValueError:
        duration_s = -1
    if not min_s <= duration_s <= max_s:
        errors.append(FieldError(f"{PARAMETERS_PATH}.{name}", describe_value(text), allowed))
    return duration_s


def _schema_errors(error: ValidationError) -> Iterator[FieldError]:
    for each in error.errors(include_url=False):
        path = PARAMETERS_PATH + "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in each["loc"])
        if each["type"] == "extra_forbidden":
            yield FieldError(
                path, describe_value(each["input"]), "nothing, since there is no such field", FieldErrorType.FORBIDDEN
            )
        else:
            message = each["msg"]
            yield FieldError(
                path, describe_value(each["input"]), message[0].lower() + message[1:], FieldErrorType.TYPE_INVALID
            )
