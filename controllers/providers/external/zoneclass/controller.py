"""The external provider's ZoneClass controller, which maintains the Accepted condition."""

from __future__ import annotations

from controllers.providers.external.parameters import evaluate_parameters
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.zoneclass_rules import create_zone_class_controller
from controllers.runtime.controller import Controller, Watches
from kube.client import Client
from kube.objects import ObjectKey


def setup_zone_class_controller(client: Client, context: ControllerContext, watches: Watches) -> Controller[ObjectKey]:
    """Create the ZoneClass controller and register its watches."""
    return create_zone_class_controller("external-zone-class", client, context, watches, evaluate_parameters)
