"""The RFC 2136 provider's ZoneClass controller, which maintains the Accepted condition."""

from functools import partial

from controllers.providers.rfc2136.identity.resource import Rfc2136Identity
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.lifecycle.access import check_zone_class
from controllers.providers.shared.lifecycle.protocol import ApiProvider
from controllers.providers.shared.zoneclass_rules import zone_class_patches
from controllers.runtime.controller import Controller, Watches, own_key
from controllers.runtime.writes import send_patches
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey


def setup_zone_class_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    identities: Informer[Rfc2136Identity],
    provider: ApiProvider,
) -> Controller[ObjectKey]:
    """Create the ZoneClass controller and register its watches."""

    async def reconcile(key: ObjectKey) -> None:
        await send_patches(client, zone_class_patches(context, key, partial(check_zone_class, provider)))

    controller = Controller("rfc2136-zone-class", reconcile, workers=1)
    keys = KeyMapper(context)
    watches.watch(context.informers.zone_classes, own_key, controller)
    watches.watch(context.informers.providers, keys.classes_for_provider, controller)
    watches.watch(context.converted_classes, lambda key: (key,), controller)
    watches.watch(identities, lambda change: keys.classes_using_identity(change.key), controller)
    return controller
