"""The Cloudflare provider's ZoneClass controller, which maintains the Accepted condition."""

from __future__ import annotations

from functools import partial

from controllers.providers.cloudflare.identity.resource import CloudflareIdentity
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
    identities: Informer[CloudflareIdentity],
    provider: ApiProvider,
) -> Controller[ObjectKey]:
    """Create the ZoneClass controller and register its watches."""
    rule = partial(check_zone_class, provider)
    controller = create_zone_class_controller("cloudflare-zone-class", client, context, watches, rule)
    watches.watch(identities, lambda change: KeyMapper(context).classes_using_identity(change.key), controller)
    return controller
