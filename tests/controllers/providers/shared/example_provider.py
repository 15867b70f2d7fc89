"""A provider without the lifecycle library. Its backend is an in-memory Notebook, and its identity kind is Pen."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass, field
from functools import partial
from typing import Annotated, Any

from pydantic import Field

from controllers.api.condition import ConditionResult, ConditionStatus, Reason, condition_false, condition_unknown
from controllers.api.crd import AGE, KindDefinition
from controllers.api.group import PROVIDERS
from controllers.api.meta import ApiObject, make_parser
from controllers.api.zone_class import ZoneClass
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.providers.registration import (
    AttachedProvider,
    EnabledProvider,
    ProviderContext,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
    RunningProvider,
)
from controllers.providers.shared.api import ProviderBinding, identity_key
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.keys import KeyMapper
from controllers.providers.shared.reporter import StatusReporter
from controllers.providers.shared.status import BasicItem, ItemResult, StatusDelay, ZoneResult, basic_items
from controllers.providers.shared.view import (
    IDENTITY_REASONS,
    PROPAGATED_REASONS,
    ZoneUnitPhase,
    determine_phase,
    evaluate_unit_class,
    find_managed_main,
    gather_zone_unit,
)
from controllers.providers.shared.zoneclass_rules import zone_class_patches
from controllers.runtime.controller import BATCH_DELAY_S, Controller, Requeue, Watches, own_key
from controllers.runtime.writes import send_patches
from lib.base.field import FieldError
from lib.base.model import Model
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ResourceRef

GROUP = "notebook.example"
BINDING = ProviderBinding.for_provider(GROUP)
PENS = ResourceRef(GROUP, "v1alpha1", "pens", "Pen")
RESYNC_S = 60.0
WRITTEN = ConditionResult(ConditionStatus.TRUE, Reason.PROGRAMMED)


class PenSpec(Model):
    """Desired state of the example identity."""

    colour: Annotated[str, Field(description="Colour of the ink.")]


class PenStatus(Model):
    """Observed state of the example identity. It has no fields."""


type Pen = ApiObject[PenSpec, PenStatus]


@dataclass
class Notebook:
    """The fake DNS service. `pages` maps domains to zone IDs, and `lines` maps them to record sets."""

    pages: dict[str, int] = field(default_factory=dict)
    lines: dict[str, dict[tuple[str, str], Any]] = field(default_factory=dict)
    unavailable: bool = False
    """Whether to simulate an outage."""


def validate_pen(obj: Mapping[str, Any], old: Mapping[str, Any] | None) -> Sequence[FieldError]:
    colour = obj["spec"].get("colour")
    return [] if colour in {"blue", "black"} else [FieldError("spec.colour", f'"{colour}"', "blue or black")]


KINDS = (ExtensionKind(KindDefinition(PENS, "A pen.", PenSpec, PenStatus, (AGE,)), validate_pen),)


def provider_manifest() -> dict[str, Any]:
    anything = {
        "openAPIV3Schema": {"type": "object", "description": "Anything.", "x-kubernetes-preserve-unknown-fields": True}
    }
    version = {
        "name": "v1alpha1",
        "served": True,
        "storage": True,
        "identity": {"resource": {"group": GROUP, "kind": "Pen", "scope": "Namespaced"}},
        "zoneClass": {"schemas": {"parameters": anything}},
        "zone": {"schemas": {"adoption": anything, "statusProviderData": anything}},
        "recordSet": {
            "supportedTypes": ["A", "TXT"],
            "schemas": {"options": anything, "adoption": anything, "statusProviderData": anything},
        },
        "zoneUnit": {"parts": True},
    }
    return {
        "apiVersion": PROVIDERS.api_version,
        "kind": PROVIDERS.kind,
        "metadata": {"name": GROUP},
        "spec": {"display": {"name": "Notebook"}, "versions": [version]},
    }


class ZoneUnitReconciler:
    def __init__(self, client: Client, context: ControllerContext, identities: Informer[Pen], book: Notebook) -> None:
        self._client = client
        self._context = context
        self._rule = partial(resolve_pen, identities)
        self._book = book
        self._reporter = StatusReporter(context, {StatusDelay.PENDING: 0.0, StatusDelay.OUTAGE: 0.2})

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        view, reporter = gather_zone_unit(self._context, key), self._reporter
        reporter.start_reconcile(key)
        book, main = self._book, view.main
        match determine_phase(view, self._context.binding):
            case ZoneUnitPhase.IGNORE:
                reporter.forget_zone(key)
                return None
            case ZoneUnitPhase.WAIT:
                return Requeue(RESYNC_S)
            case ZoneUnitPhase.FINALIZE:
                book.lines.pop(view.parts[0].spec.zone.domain_name, None)
                await send_patches(self._client, reporter.finalize(key, view.parts))
                return None
        assert main is not None
        propagated = PROPAGATED_REASONS | IDENTITY_REASONS
        evaluation = evaluate_unit_class(view, main, self._context.binding, self._rule, propagated)
        items, domain = basic_items(view.parts), main.spec.zone.domain_name
        if evaluation.parameters is None or book.unavailable:
            down = condition_false(Reason.PROVIDER_UNAVAILABLE, "The notebook backend is unavailable.")
            results = [[ItemResult(down) for _ in part] for part in items]
            await send_patches(
                self._client, reporter.report(key, view.parts, ZoneResult(evaluation.condition, down), items, results)
            )
            return reporter.requeue_after(key, RESYNC_S)
        await send_patches(self._client, reporter.add_finalizers(view.parts))
        saved = reporter.get_status(main).provider
        page = (saved.state or {}).get("page") if saved is not None else None
        if page is None:
            page = book.pages.setdefault(domain, len(book.pages) + 1)
            await send_patches(self._client, reporter.save_state(main, {"page": page}))
        written = [[self._write(domain, item) for item in part] for part in items]
        zone = ZoneResult(evaluation.condition, WRITTEN, ("shelf.example",), data={"page": page}, state={"ink": "wet"})
        await send_patches(self._client, reporter.report(key, view.parts, zone, items, written))
        await send_patches(self._client, reporter.finalize_drained(view.parts))
        return reporter.requeue_after(key, RESYNC_S)

    async def report_error(self, key: ObjectKey, message: str) -> None:
        await send_patches(self._client, self._reporter.report_error(find_managed_main(self._context, key), message))

    def _write(self, domain: str, item: BasicItem) -> ItemResult:
        lines, at = self._book.lines.setdefault(domain, {}), (item.source.name, item.source.type.value)
        if item.source.deletion_requested:
            lines.pop(at, None)
            return ItemResult(WRITTEN, deleted=True)
        lines[at] = item.source.dump()
        return ItemResult(WRITTEN, data={"line": sorted(lines).index(at)}, state={"secret": True})


def resolve_pen(pens: Informer[Pen], zone_class: ZoneClass) -> PenSpec | ConditionResult:
    pen = pens.get(key) if (key := identity_key(zone_class)) else None
    return pen.spec if pen is not None else condition_unknown(Reason.IDENTITY_NOT_RESOLVED, "The Pen does not exist.")


def setup_zone_class_controller(
    client: Client, context: ControllerContext, watches: Watches, identities: Informer[Pen]
) -> Controller[ObjectKey]:
    """Create the ZoneClass controller and register its watches."""

    async def reconcile(key: ObjectKey) -> None:
        await send_patches(client, zone_class_patches(context, key, partial(resolve_pen, identities)))

    controller = Controller("notebook-zone-class", reconcile, workers=1)
    keys = KeyMapper(context)
    watches.watch(context.informers.zone_classes, own_key, controller)
    watches.watch(context.informers.providers, keys.classes_for_provider, controller)
    watches.watch(context.converted_classes, lambda key: (key,), controller)
    watches.watch(identities, lambda change: keys.classes_using_identity(change.key), controller)
    return controller


def setup_zone_unit_controller(
    client: Client, context: ControllerContext, watches: Watches, identities: Informer[Pen], book: Notebook
) -> Controller[ObjectKey]:
    """Create the ZoneUnit controller and register its watches."""
    reconciler = ZoneUnitReconciler(client, context, identities, book)
    controller = Controller(
        "notebook-zone-unit", reconciler.reconcile, report_error=reconciler.report_error, batch_delay_s=BATCH_DELAY_S
    )
    keys = KeyMapper(context)
    watches.watch(context.informers.zone_units, keys.zones_for_zone_unit, controller)
    watches.watch(context.informers.zone_classes, keys.zones_for_zone_class, controller)
    watches.watch(context.informers.providers, keys.zones_for_provider, controller)
    watches.watch(context.converted_classes, keys.zones_using_class, controller)
    watches.watch(identities, lambda change: keys.zones_using_identity(change.key), controller)
    return controller


@asynccontextmanager
async def lead(
    manager: ProviderContext, pens: Informer[Pen], book: Notebook, binding: ProviderBinding
) -> AsyncIterator[RunningProvider]:
    """Set up the provider's controllers for one leadership term."""
    client, context = manager.client, manager.for_controllers(binding)
    with closing(Watches()) as watches:
        controllers = (
            setup_zone_class_controller(client, context, watches, pens),
            setup_zone_unit_controller(client, context, watches, pens, book),
        )
        yield RunningProvider(controllers, context.stored_classes.queue)


def registration(book: Notebook) -> ProviderRegistration:

    def configure(options: ProviderOptions) -> EnabledProvider:
        def attach(context: ProviderContext) -> AttachedProvider:
            pens = Informer(context.client, PENS, make_parser(PenSpec, PenStatus))
            return AttachedProvider(lambda: lead(context, pens, book, options.binding), (pens,))

        return EnabledProvider(attach, KINDS)

    return ProviderRegistration(
        "notebook",
        "Notebook",
        BINDING,
        provider_manifest,
        configure,
        KINDS,
        flags=(ProviderFlag("page_size", 10, "Lines on a page."),),
    )
