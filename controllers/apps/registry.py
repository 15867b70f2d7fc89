"""Which apps a manager runs, as one value, and attaching them in their order."""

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
    """`record_set_namespace` is where generated RecordSets go, None for the namespace of their EndpointRecordSet.

    `sources` names the enabled sources; endpoints that are there are published in any case. The graces are the seconds for which
    a route that is refused and an object without any address keep what is published.
    """

    record_set_namespace: str | None = None
    sources: frozenset[str] = frozenset(source.name for source in SOURCES if source.enabled)
    conversion_timeout_s: float = CONVERSION_TIMEOUT_S
    acceptance_grace_s: float = ACCEPTANCE_GRACE_S
    no_targets_grace_s: float = NO_TARGETS_GRACE_S


def attach_apps(config: AppsConfig, context: AppContext) -> Iterator[AttachedApp]:
    """Attach every app that is switched on; before any cache runs."""
    app, informers = endpoint.attach(
        context, namespace=config.record_set_namespace, timeout_s=config.conversion_timeout_s
    )
    yield app
    source_context = SourceContext(context, informers.endpoints, config.acceptance_grace_s, config.no_targets_grace_s)
    yield from (source.attach(source_context) for source in SOURCES if source.name in config.sources)
