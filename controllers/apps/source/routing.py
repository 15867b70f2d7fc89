"""Parse the annotations that give a source object a health check, or make it a member of a routing policy."""

import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from controllers.api.endpoint import EndpointRouting, EndpointTarget, RoutingSet
from controllers.api.endpoint_group import ENDPOINT_GROUP
from controllers.api.routing import (
    MAX_CHECKED_VALUES,
    MAX_ID_CHARS,
    MAX_WEIGHT,
    format_health_check,
    parse_health_check,
)
from controllers.api.traits import SettingScope
from controllers.apps.shared.hostnames import split_list
from controllers.apps.source.plan import classify_targets

HEALTH_CHECK_ANNOTATION: Final = f"{ENDPOINT_GROUP}/health-check"
BACKUP_ANNOTATION: Final = f"{ENDPOINT_GROUP}/backup"
OWN_ANNOTATIONS: Final = (HEALTH_CHECK_ANNOTATION, BACKUP_ANNOTATION)
_SET_PREFIX: Final = "set."


def _matching(pattern: str, expected: str) -> Callable[[str], str]:
    def parse(text: str) -> str:
        if not re.fullmatch(pattern, text):
            raise ValueError(f"must be {expected}")
        return text

    return parse


def _parse_weight(text: str) -> int:
    if not re.fullmatch("[0-9]{1,3}", text) or int(text) > MAX_WEIGHT:
        raise ValueError(f"must be 0 to {MAX_WEIGHT}")
    return int(text)


def _parse_role(text: str) -> str:
    return _matching("PRIMARY|SECONDARY", "PRIMARY or SECONDARY")(text).capitalize()


def _parse_health_check(text: str) -> tuple[str]:
    return (format_health_check(parse_health_check(text)),)


def _parse_backup(text: str) -> tuple[EndpointTarget, ...]:
    if text.count(",") >= MAX_CHECKED_VALUES:
        raise ValueError(f"must have at most {MAX_CHECKED_VALUES} items")
    targets = classify_targets(each.lower().removesuffix(".") for each in split_list(text))
    if targets.errors or not targets.valid:
        raise ValueError("must list IP addresses or hostnames")
    return targets.valid


_SET_FIELDS: Final[Mapping[str, tuple[str, Callable[[str], Any]]]] = {
    "set-identifier": ("id", _matching(f"[ -~]{{1,{MAX_ID_CHARS}}}", f"1 to {MAX_ID_CHARS} printable characters")),
    "aws-weight": ("weight", _parse_weight),
    "aws-failover": ("role", _parse_role),
    "aws-region": ("region", _matching("[a-z0-9-]{1,64}", "an AWS region such as eu-central-1")),
    "aws-geolocation-continent-code": ("continent", _matching("AF|AN|AS|EU|NA|OC|SA", "a continent code such as EU")),
    "aws-geolocation-country-code": ("country", _matching("[A-Z]{2}|[*]", "a country code such as DE, or *")),
    "aws-geolocation-subdivision-code": ("subdivision", _matching("[A-Z0-9]{1,3}", "a subdivision code such as CA")),
    # The presence of this annotation enables the policy, whatever its value, as in external-dns.
    "aws-multi-value-answer": ("multivalue", lambda _: True),
    "aws-health-check-id": ("health_check_id", _matching("[A-Za-z0-9-]{1,64}", "the ID of a Route 53 health check")),
}
ROUTING_FIELDS: Final[Mapping[str, tuple[str, Callable[[str], Any]]]] = {
    **{name: (_SET_PREFIX + field, parse) for name, (field, parse) in _SET_FIELDS.items()},
    HEALTH_CHECK_ANNOTATION.replace("/", "-"): ("health_checks", _parse_health_check),
    BACKUP_ANNOTATION.replace("/", "-"): ("backup", _parse_backup),
}
"""For each routing annotation, the key under which `parse_settings` stores its value, and the value's parser."""
ROUTING_SCOPES: Final = dict.fromkeys(_SET_FIELDS, SettingScope.ROUTING_POLICIES) | {"aws-weight": SettingScope.WEIGHTS}


def take_routing(values: dict[str, Any], report: Callable[[str, SettingScope | None], None]) -> EndpointRouting | None:
    """Remove the parsed routing settings from `values`, and combine them into one EndpointRouting, if there are any.

    `report` is called for an incomplete combination, such as a weight without a set identifier. It receives the message
    and the affected providers, where None means all providers.
    """
    checks, backup = values.pop("health_checks", None), values.pop("backup", None)
    fields = {name.removeprefix(_SET_PREFIX): values.pop(name) for name in list(values) if name.startswith(_SET_PREFIX)}
    routing_set = RoutingSet(**fields) if fields else None
    if routing_set is not None and (routing_set.id is None or len(routing_set.policies) != 1):
        scope = SettingScope.WEIGHTS if "weight" in fields else SettingScope.ROUTING_POLICIES
        report("Routing needs set-identifier and exactly one policy, such as aws-weight", scope)
        routing_set = None
    if backup and not checks:
        report(f"{BACKUP_ANNOTATION} requires {HEALTH_CHECK_ANNOTATION}", None)
    if routing_set is None and not checks:
        return None
    return EndpointRouting(health_checks=checks, backup=backup, sets=(routing_set,) if routing_set else None)
