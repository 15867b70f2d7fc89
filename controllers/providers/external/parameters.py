"""Parsing and validation of external ZoneClass parameters."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import Annotated, Final

from pydantic import Field, ValidationError

from controllers.api.condition import ConditionResult
from controllers.api.zone_class import ZoneClass
from controllers.probe.address import ADDRESS_SYNTAX, Address, ServerName, parse_server
from controllers.providers.shared.api import Payload
from controllers.providers.shared.ttl_history import DEFAULT_UNKNOWN_TTL_S, UnknownTTL
from controllers.providers.shared.zoneclass_errors import forbid_identity_ref, invalid_parameters, validate_entries
from lib.base import duration
from lib.base.field import FieldError, FieldErrorType, describe_value, format_location
from lib.zonemodel.records.model import ATOMIC_LIST

DURATION_PATTERN: Final = r"^([0-9]{1,5}h)?([0-9]{1,5}m)?([0-9]{1,6}s)?$"


class DeletionPolicy(StrEnum):
    """The policy that determines when a RecordSet deletion completes."""

    OBSERVE = "Observe"
    FORGET = "Forget"


class Parameters(Payload):
    """Parameters of an external ZoneClass."""

    name_servers: Annotated[
        tuple[str, ...],
        Field(
            max_length=32,
            description=(
                "Name servers to query, each an IP address or host name with an optional :port. "
                "Defaults to the servers in the zone's delegation."
            ),
        ),
        ATOMIC_LIST,
    ] = ()
    resolvers: Annotated[
        tuple[str, ...],
        Field(
            max_length=8,
            description=(
                "Recursive resolvers used to discover name servers, each an IP address with an optional :port. "
                "Defaults to the controller's system resolvers."
            ),
        ),
        ATOMIC_LIST,
    ] = ()
    probe_interval: Annotated[
        str,
        Field(
            pattern=DURATION_PATTERN,
            description="How often to query the name servers, such as 60s or 5m. The minimum is 10s.",
        ),
    ] = "60s"
    probe_timeout: Annotated[
        str, Field(pattern=DURATION_PATTERN, description="Timeout for each DNS query, from 1s to 30s.")
    ] = "5s"
    require_all_servers: Annotated[
        bool,
        Field(
            description="If true, a RecordSet is Programmed only when all servers serve it. If false, one is enough."
        ),
    ] = True
    deletion_policy: Annotated[
        DeletionPolicy,
        Field(
            description="Observe blocks RecordSet deletion until no server serves its records. Forget does not wait."
        ),
    ] = DeletionPolicy.OBSERVE
    unknown_ttl: UnknownTTL = DEFAULT_UNKNOWN_TTL_S


@dataclass(frozen=True, slots=True)
class ProbeSettings:
    """Parsed parameters. Empty `name_servers` enables discovery; empty `resolvers` uses the system resolvers."""

    name_servers: tuple[Address | ServerName, ...] = ()
    resolvers: tuple[Address, ...] = ()
    interval_s: int = 60
    timeout_s: int = 5
    require_all: bool = True
    deletion_policy: DeletionPolicy = DeletionPolicy.OBSERVE
    unknown_ttl_s: int = DEFAULT_UNKNOWN_TTL_S


def parse_duration(text: str) -> int:
    """Return the seconds of a duration that the schema allows: whole hours, minutes and seconds. Raises ValueError."""
    if not text or not re.fullmatch(DURATION_PATTERN, text):
        raise ValueError(f"must be a duration such as 90s, 5m or 1h30m, got {text!r}")
    return int(duration.parse_duration(text))


PARAMETERS_PATH: Final = "spec.parameters"
MIN_INTERVAL_S: Final = 10
MAX_INTERVAL_S: Final = 86_400
MAX_TIMEOUT_S: Final = 30
RESOLVER_DESCRIPTION: Final = "an IP address with an optional :port"


def evaluate_parameters(zone_class: ZoneClass) -> ProbeSettings | ConditionResult:
    """Parse a ZoneClass in the storage version, or return the condition that rejects it."""
    if rejection := forbid_identity_ref(zone_class):
        return rejection
    try:
        parameters = Parameters.model_validate(zone_class.spec.parameters or {}, strict=False)
    except ValidationError as error:
        return invalid_parameters(_schema_errors(error))
    servers, resolvers = parameters.name_servers, parameters.resolvers
    errors = [
        *validate_entries(f"{PARAMETERS_PATH}.nameServers", servers, ADDRESS_SYNTAX, parse_server, "server"),
        *validate_entries(f"{PARAMETERS_PATH}.resolvers", resolvers, RESOLVER_DESCRIPTION, _parse_resolver, "server"),
        *_validate_duration("probeInterval", parameters.probe_interval, MIN_INTERVAL_S, MAX_INTERVAL_S),
        *_validate_duration("probeTimeout", parameters.probe_timeout, 1, MAX_TIMEOUT_S),
    ]
    if errors:
        return invalid_parameters(errors)
    return ProbeSettings(
        name_servers=tuple(map(parse_server, servers)),
        resolvers=tuple(map(_parse_resolver, resolvers)),
        interval_s=parse_duration(parameters.probe_interval),
        timeout_s=parse_duration(parameters.probe_timeout),
        require_all=parameters.require_all_servers,
        deletion_policy=parameters.deletion_policy,
        unknown_ttl_s=parameters.unknown_ttl,
    )


def _parse_resolver(text: str) -> Address:
    server = parse_server(text)
    if isinstance(server, ServerName):
        raise ValueError(f"must be {RESOLVER_DESCRIPTION}, got {text!r}")
    return server


def _validate_duration(name: str, text: str, min_s: int, max_s: int) -> Iterator[FieldError]:
    allowed = f"a duration of {min_s} s to {max_s} s, such as 90s, 5m or 1h30m"
    try:
        duration_s = parse_duration(text)
    except ValueError:
        duration_s = -1
    if not min_s <= duration_s <= max_s:
        yield FieldError(f"{PARAMETERS_PATH}.{name}", describe_value(text), allowed)


def _schema_errors(error: ValidationError) -> Iterator[FieldError]:
    for each in error.errors(include_url=False):
        path = PARAMETERS_PATH + format_location(each["loc"])
        if each["type"] == "extra_forbidden":
            yield FieldError(path, describe_value(each["input"]), "no value (unknown field)", FieldErrorType.FORBIDDEN)
        else:
            message = each["msg"].removeprefix("Input should be ")
            yield FieldError(
                path, describe_value(each["input"]), message[0].lower() + message[1:], FieldErrorType.TYPE_INVALID
            )
