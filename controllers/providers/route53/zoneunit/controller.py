"""The Route 53 provider's ZoneUnit controller. It sends the finalizer and status patches that the lifecycle computes."""

from typing import Final

from controllers.providers.route53.identity.resource import Route53Identity
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from controllers.providers.shared.lifecycle.reconciler import Lifecycle
from controllers.runtime.controller import BATCH_DELAY_S, Controller, Watches
from controllers.runtime.writes import send_patches
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey

GATHER_S: Final = 3 * BATCH_DELAY_S
"""The core can write the A and AAAA records of a hostname one pause apart. This delay lets them share a batch."""


def setup_zone_unit_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    identities: Informer[Route53Identity],
    provider: ApiProvider,
) -> Controller[ObjectKey]:
    """Create the ZoneUnit controller and register its watches."""
    lifecycle = Lifecycle(provider, context, lambda patches: send_patches(client, patches))
    controller = Controller(
        "route53-zone-unit",
        lifecycle.reconcile,
        report_error=lifecycle.report_error,
        workers=8,
        batch_delay_s=BATCH_DELAY_S,
    )
    keys = KeyMapper(context)
    watches.on_delete(context.informers.zone_units, lifecycle.forget_unit)
    watches.watch(context.informers.zone_units, keys.zones_for_zone_unit, controller, delay_s=GATHER_S)
    watches.watch(context.informers.zone_classes, keys.zones_for_zone_class, controller)
    watches.watch(context.informers.providers, keys.zones_for_provider, controller)
    watches.watch(context.converted_classes, keys.zones_using_class, controller)
    watches.watch(context.health.changed, lambda zone: (zone,), controller)
    watches.watch(identities, lambda change: lifecycle.zones_using_identity(change.key), controller)
    return controller
