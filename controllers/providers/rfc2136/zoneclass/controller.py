"""The RFC 2136 provider's ZoneClass controller, which maintains the Accepted condition."""

from __future__ import annotations

from functools import partial

from controllers.providers.rfc2136.identity.resource import Rfc2136Identity
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.lifecycle.access import check_zone_class
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from controllers.providers.shared.zoneclass_rules import create_zone_class_controller
from controllers.runtime.controller import Controller, Watches
from kube.client import Client
from kube.informer import Informer
from kube.objects import ObjectKey


def setup_zone_class_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    identities: Informer[Rfc2136Identity],
    provider: ApiProvider,
) -> Controller[ObjectKey]:
    """Create the ZoneClass controller and register its watches."""
    rule = partial(check_zone_class, provider)
    controller = create_zone_class_controller("rfc2136-zone-class", client, context, watches, rule)
    watches.watch(identities, lambda change: KeyMapper(context).classes_using_identity(change.key), controller)
    return controller
