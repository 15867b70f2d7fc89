"""The hosted provider's ZoneClass controller, which maintains the Accepted condition."""

from controllers.providers.hosted.parameters import evaluate_parameters
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.zoneclass_rules import zone_class_patches
from controllers.runtime.controller import Controller, Watches, own_key, same_cost
from controllers.runtime.writes import send_patches
from lib.kube.client import Client
from lib.kube.objects import ObjectKey


def setup_zone_class_controller(client: Client, context: ControllerContext, watches: Watches) -> Controller[ObjectKey]:
    """Create the ZoneClass controller and register its watches."""

    async def reconcile(key: ObjectKey) -> None:
        await send_patches(client, zone_class_patches(context, key, evaluate_parameters))

    controller = Controller("hosted-zone-class", reconcile, workers=1, initial_cost=same_cost)
    keys = KeyMapper(context)
    watches.watch(context.informers.zone_classes, own_key, controller)
    watches.watch(context.informers.providers, keys.classes_for_provider, controller)
    watches.watch(context.converted_classes, lambda key: (key,), controller)
    return controller
