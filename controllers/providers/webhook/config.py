"""Runtime configuration of the webhook provider, including the endpoints that the operator declares.

The protocol has no authentication, so endpoints come only from the manager's flags. A ZoneClass selects one by name.
"""

from collections import Counter
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Final

import yaml
from pydantic import Field

from controllers.providers.shared.api import Payload, ProviderBinding, parse_payload
from controllers.providers.shared.lifecycle import protocol
from lib.base.files import MAX_SETTINGS_BYTES, read_text
from lib.base.untrusted import DocumentError
from lib.base.untrusted.yaml import YamlBudget
from lib.zonemodel.records import RecordType

NAME: Final = "webhook"
GROUP: Final = f"{NAME}.dns.appthrust.io"
BINDING: Final = ProviderBinding.for_provider(GROUP)
NAME_PATTERN: Final = "^[a-z0-9]([-a-z0-9]{0,38}[a-z0-9])?$"
ALL_NAMESPACES: Final = "*"


class TxtFormat(StrEnum):
    """How a webhook expects TXT targets: in zone file syntax, or as the bare text."""

    QUOTED = "Quoted"
    PLAIN = "Plain"


class WebhookEndpoint(Payload):
    """A webhook, and what the operator says about it.

    Attributes:
        namespaces: The namespaces whose ZoneClasses may use it, or `*`.
        types: The record types that it both lists and writes. If it wrote one that it does not list, foreign records
            would be overwritten.
        properties: The provider-specific properties that RecordSets may set. Others are neither sent nor compared.
    """

    name: Annotated[str, Field(pattern=NAME_PATTERN)]
    url: Annotated[str, Field(pattern=r"^https?://[^/\s?#]+[^\s?#]*$")]
    namespaces: Annotated[tuple[str, ...], Field(min_length=1)]
    types: Annotated[tuple[RecordType, ...], Field(min_length=1)]
    properties: tuple[str, ...] = ()
    txt_format: TxtFormat = TxtFormat.QUOTED
    timeout_seconds: Annotated[float, Field(gt=0, le=600)] = 60.0

    def allows(self, namespace: str) -> bool:
        return ALL_NAMESPACES in self.namespaces or namespace in self.namespaces


def load_endpoints(value: str) -> tuple[WebhookEndpoint, ...]:
    """Parse a list in brackets, or else the YAML file with this path. Raises ValueError."""
    if not value:
        return ()
    is_inline = value.startswith("[")
    source = "the endpoints" if is_inline else f"the endpoints in {value}"
    try:
        text = value if is_inline else read_text(Path(value), MAX_SETTINGS_BYTES)
        YamlBudget().check(text)
        entries = yaml.load(text, Loader=yaml.CSafeLoader)
    except OSError as error:
        raise ValueError(f"cannot read {source}: {error.strerror}") from error
    except DocumentError as error:
        raise ValueError(f"cannot read {source}: the list {error}") from error
    except (yaml.YAMLError, RecursionError) as error:
        raise ValueError(f"cannot read {source}: {error}") from error
    if not isinstance(entries, list):
        raise ValueError("must be a list of endpoints, each with name, url, namespaces and types")
    endpoints = []
    for index, entry in enumerate(entries):
        endpoint = parse_payload(WebhookEndpoint, entry, f"endpoints[{index}]")
        if isinstance(endpoint, str):
            raise ValueError(endpoint)
        endpoints.append(endpoint)
    if repeated := [name for name, count in Counter(each.name for each in endpoints).items() if count > 1]:
        raise ValueError(f"endpoint names must be unique, but {repeated[0]} is repeated")
    return tuple(endpoints)


@dataclass(frozen=True, slots=True)
class Intervals(protocol.Intervals):
    """The lifecycle's intervals, and how long a record set must be missing from listings before it counts as deleted."""

    resync_s: float = 300.0
    change_poll_s: float = 2.0
    rejection_retry_s: float = 30.0
    max_retry_s: float = 120.0
    confirm_absence_s: float = 30.0


@dataclass(frozen=True, slots=True)
class WebhookConfig:
    endpoints: tuple[WebhookEndpoint, ...] = ()
    binding: ProviderBinding = BINDING
    intervals: Intervals = field(default_factory=Intervals)
