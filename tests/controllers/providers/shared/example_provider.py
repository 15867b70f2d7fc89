"""A provider written on the ledger package alone: it keeps zones in a notebook in memory, written with a pen that is its identity."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Annotated, Any, Self

from pydantic import Field

from controllers.api.condition import ConditionResult, ConditionStatus, Reason, condition_false, condition_unknown
from controllers.api.crd import AGE, KindDefinition
from controllers.api.group import PROVIDERS
from controllers.api.meta import ApiObject, make_parser
from controllers.api.zone_class import ZoneClass
from controllers.core.providercontract.conversion_queue import ConversionQueue
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.context import ControllerContext, ProviderContext
from controllers.providers.shared.controllers import ProviderControllers
from controllers.providers.shared.registration import (
    AttachedProvider,
    EnabledProvider,
    ProviderFlag,
    ProviderOptions,
    ProviderRegistration,
)
from controllers.providers.shared.reporter import StatusReporter
from controllers.providers.shared.status import BasicItem, ItemResult, StatusDelay, ZoneResult, basic_items
from controllers.providers.shared.view import (
    IDENTITY_REASONS,
    PROPAGATED_REASONS,
    ZoneUnitPhase,
    determine_phase,
    evaluate_unit_class,
    gather_zone_unit,
)
from controllers.runtime.controller import Controller, Requeue
from kube.informer import Change, Informer
from kube.objects import ObjectKey, ResourceRef
from zonemodel.field import FieldError
from zonemodel.model import Model

GROUP = "notebook.example"
BINDING = ProviderBinding.for_provider(GROUP)
PENS = ResourceRef(GROUP, "v1alpha1", "pens", "Pen")
RESYNC_S = 60.0
WRITTEN = ConditionResult(ConditionStatus.TRUE, Reason.PROGRAMMED)


class PenSpec(Model):
    """What a pen is."""

    colour: Annotated[str, Field(description="Colour of the ink.")]


class PenStatus(Model):
    """Pens have nothing to say."""


Pen = ApiObject[PenSpec, PenStatus]


@dataclass
class Notebook:
    """What the outside world holds, by domain: the page's number, and its lines by owner name and type."""

    pages: dict[str, int] = field(default_factory=dict)
    lines: dict[str, dict[tuple[str, str], Any]] = field(default_factory=dict)
    torn: bool = False
    """Whether writing is impossible at the moment."""


def validate_pen(obj: Mapping[str, Any], former: Mapping[str, Any] | None) -> Sequence[FieldError]:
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
    }
    return {
        "apiVersion": PROVIDERS.api_version,
        "kind": PROVIDERS.kind,
        "metadata": {"name": GROUP},
        "spec": {"display": {"name": "Notebook"}, "versions": [version]},
    }


class ZoneUnitReconciler:
    """The reconciler of zones."""

    def __init__(self, context: ControllerContext, provider: NotebookProvider) -> None:
        self._context = context
        self._provider = provider
        self._reporter = StatusReporter(context, {StatusDelay.PENDING: 0.0, StatusDelay.OUTAGE: 0.2})

    def forget_unit(self, key: ObjectKey) -> None:
        self._reporter.forget_unit(key)

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        view, reporter = gather_zone_unit(self._context, key), self._reporter
        book, main = self._provider.book, view.main
        match determine_phase(view, self._context.binding):
            case ZoneUnitPhase.IGNORE:
                reporter.forget_zone(key)
                return None
            case ZoneUnitPhase.WAIT:
                return Requeue(RESYNC_S)
            case ZoneUnitPhase.FINALIZE:
                book.lines.pop(view.parts[0].spec.zone.domain_name, None)
                await reporter.finalize(key, view.parts)
                return None
        assert main is not None
        passed_on = PROPAGATED_REASONS | IDENTITY_REASONS
        evaluation = evaluate_unit_class(view, main, self._context.binding, self._provider.rule, passed_on)
        items, domain = basic_items(view.parts), main.spec.zone.domain_name
        if evaluation.parameters is None or book.torn:
            down = condition_false(Reason.PROVIDER_UNAVAILABLE, "The notebook is torn.")
            results = [[ItemResult(down) for _ in part] for part in items]
            await reporter.report(key, view.parts, ZoneResult(evaluation.condition, down), items, results)
            return reporter.requeue_after(key, RESYNC_S)
        await reporter.add_finalizers(view.parts)
        noted = reporter.get_status(main).provider
        page = (noted.state or {}).get("page") if noted is not None else None
        if page is None:
            page = book.pages.setdefault(domain, len(book.pages) + 1)
            await reporter.save_state(main, {"page": page})
        written = [[self._write(domain, item) for item in part] for part in items]
        zone = ZoneResult(evaluation.condition, WRITTEN, ("shelf.example",), data={"page": page}, state={"ink": "wet"})
        await reporter.report(key, view.parts, zone, items, written)
        await reporter.finalize_drained(view.parts)
        return reporter.requeue_after(key, RESYNC_S)

    def _write(self, domain: str, item: BasicItem) -> ItemResult:
        lines, at = self._provider.book.lines.setdefault(domain, {}), (item.source.name, item.source.type.value)
        if item.source.deletion_requested:
            lines.pop(at, None)
            return ItemResult(WRITTEN, deleted=True)
        lines[at] = item.source.dump()
        return ItemResult(WRITTEN, data={"line": sorted(lines).index(at)}, state={"secret": True})


class NotebookProvider:
    """What the manager runs while it leads."""

    def __init__(
        self, provider_context: ProviderContext, pens: Informer[Pen], book: Notebook, binding: ProviderBinding
    ) -> None:
        self.book = book
        self._shared = provider_context.informers
        self._pens = pens
        self._controllers = ProviderControllers(
            "notebook", provider_context, binding, self.rule, lambda context: ZoneUnitReconciler(context, self)
        )
        self._controllers.watch(pens, self._zones_for_pen)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self._controllers.close()

    @property
    def controllers(self) -> Sequence[Controller[Any]]:
        return self._controllers.controllers

    @property
    def conversions(self) -> ConversionQueue:
        return self._controllers.conversions

    def rule(self, zone_class: ZoneClass) -> PenSpec | ConditionResult:
        ref = zone_class.spec.identity_ref
        pen = self._pens.get(ObjectKey(zone_class.meta.namespace, ref.name)) if ref is not None else None
        return pen.spec if pen is not None else condition_unknown(Reason.IDENTITY_NOT_RESOLVED, "There is no such pen.")

    def _zones_for_pen(self, change: Change[Pen]) -> Iterator[ObjectKey]:
        for key, zone_class in self._shared.zone_classes.items():
            ref = zone_class.spec.identity_ref
            if ref is not None and ObjectKey(key.namespace, ref.name) == change.key:
                self._controllers.enqueue_class(key)
        yield from ()


def registration(book: Notebook) -> ProviderRegistration:
    """The provider as a part of the product."""

    def configure(choice: ProviderOptions) -> EnabledProvider:
        def attach(context: ProviderContext) -> AttachedProvider:
            pens = Informer(context.client, PENS, make_parser(PenSpec, PenStatus))
            return AttachedProvider(lambda: NotebookProvider(context, pens, book, choice.binding), (pens,))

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
