"""Registration and configuration of the endpoint controller and its sources."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from controllers.apps.endpoint import controller as endpoint
from controllers.apps.endpoint.conversion_client import CONVERSION_TIMEOUT_S
from controllers.apps.gateway.controller import GATEWAY_SOURCE
from controllers.apps.gateway.plan import ACCEPTANCE_GRACE_S
from controllers.apps.service.controller import SERVICE_SOURCE
from controllers.apps.shared.context import AppContext, AttachedApp, SourceContext
from controllers.apps.shared.endpoint import NO_TARGETS_GRACE_S

SOURCES: Final = (GATEWAY_SOURCE, SERVICE_SOURCE)


@dataclass(frozen=True, slots=True)
class AppsConfig:
    """Settings for the endpoint controller and its sources.

    RecordSets are created in `record_set_namespace`, or in their EndpointRecordSet's namespace if it is None.
    Existing EndpointRecordSets are published even if their source is not in `sources`. The grace periods set how
    long records are kept after a route is rejected or an object loses all its addresses.
    """

    record_set_namespace: str | None = None
    sources: frozenset[str] = frozenset(source.name for source in SOURCES if source.enabled)
    conversion_timeout_s: float = CONVERSION_TIMEOUT_S
    acceptance_grace_s: float = ACCEPTANCE_GRACE_S
    no_targets_grace_s: float = NO_TARGETS_GRACE_S


def attach_apps(config: AppsConfig, context: AppContext) -> Iterator[AttachedApp]:
    """Create the endpoint app and the enabled sources. Call this before starting any informer."""
    app, informers = endpoint.attach(
        context, namespace=config.record_set_namespace, timeout_s=config.conversion_timeout_s
    )
    yield app
    source_context = SourceContext(context, informers.endpoints, config.acceptance_grace_s, config.no_targets_grace_s)
    yield from (source.attach(source_context) for source in SOURCES if source.name in config.sources)
