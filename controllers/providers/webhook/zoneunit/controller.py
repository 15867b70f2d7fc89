"""The webhook provider's ZoneUnit controller. It sends the finalizer and status patches that the lifecycle computes."""

from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from controllers.providers.shared.lifecycle.reconciler import Lifecycle
from controllers.runtime.controller import BATCH_DELAY_S, Controller, Watches
from controllers.runtime.writes import send_patches
from lib.kube.client import Client
from lib.kube.objects import ObjectKey


def setup_zone_unit_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    provider: ApiProvider,
) -> Controller[ObjectKey]:
    """Create the ZoneUnit controller and register its watches."""
    lifecycle = Lifecycle(provider, context, lambda patches: send_patches(client, patches))
    controller = Controller(
        "webhook-zone-unit", lifecycle.reconcile, report_error=lifecycle.report_error, batch_delay_s=BATCH_DELAY_S
    )
    keys = KeyMapper(context)
    watches.on_delete(context.informers.zone_units, lifecycle.forget_unit)
    watches.watch(context.informers.zone_units, keys.zones_for_zone_unit, controller)
    watches.watch(context.informers.zone_classes, keys.zones_for_zone_class, controller)
    watches.watch(context.informers.providers, keys.zones_for_provider, controller)
    watches.watch(context.converted_classes, keys.zones_using_class, controller)
    watches.watch(context.health.changed, lambda zone: (zone,), controller)
    return controller
