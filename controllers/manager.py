"""The controller manager, which runs informers, webhooks, leader election and controllers.

Every replica serves admission once its caches have synced. Only the leader runs controllers.
"""

import asyncio
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, closing, nullcontext
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, Final

import structlog

from controllers.api.condition import ConditionStatus
from controllers.api.derived import is_for_source
from controllers.api.endpoint import EndpointConversion
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import NAMESPACES, PROVIDERS, RECORD_SETS, RESTORE_HOLDER, ZONES
from controllers.api.pause import LEASE_NAME
from controllers.api.provider import Provider, parse_provider
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone, parse_zone
from controllers.apps.endpoint.conversion_api import AggregatedApi, ConversionApi, front_proxy_informer, watch_client_ca
from controllers.apps.endpoint.resources import KINDS as ENDPOINT_KINDS
from controllers.apps.endpoint.resources import validate_endpoint
from controllers.apps.registry import AppsConfig, attach_apps
from controllers.apps.shared.context import AppContext, AttachedApp
from controllers.apps.update.gateway import UpdateGateway
from controllers.apps.update.view import Preview, UpdateContext
from controllers.audit.controller import Auditor
from controllers.audit.resolver import AuditConfig
from controllers.core.delegation.controller import DelegationReconciler
from controllers.core.history.controller import HistoryRecorder
from controllers.core.move.controller import MoveReconciler
from controllers.core.preview.zone_diff import find_rejection
from controllers.core.providercontract.contract import ContractCache
from controllers.core.state.delegation_reports import DelegationReports
from controllers.core.state.grant import evaluate_grants, has_grant
from controllers.core.state.inputs import ZONE_INDEX, CoreInformers
from controllers.core.state.withdrawal_informers import WithdrawalInformers
from controllers.core.validation.controller import InvalidObjects, admit
from controllers.core.waiver.controller import WaiverReconciler
from controllers.core.webhook.handler import AdmissionHandlers, LookupUnavailableError
from controllers.core.webhook.server import WebhookConfig, WebhookServer
from controllers.core.webhook.warnings import SettingWarnings
from controllers.core.zoneunit.controller import CoreReconciler
from controllers.core.zoneunit.metrics import UnprogrammedMetrics, export_orphans
from controllers.derived.clearance import Clearances
from controllers.pause import PauseReporter
from controllers.providers.registration import EnabledProvider, ProviderContext
from controllers.providers.shared.context import SharedInformers
from controllers.providers.shared.health.monitor import HealthConfig, HealthMonitor
from controllers.providers.shared.source_objects import is_absent
from controllers.runtime.controller import Controller
from controllers.runtime.recorder import EventRecorder
from lib.kube.client import Client
from lib.kube.errors import KubeError, NotFound, ResourceNotServed
from lib.kube.informer import Informer
from lib.kube.leader_election import LeaderElector
from lib.kube.objects import ObjectKey, ObjectMeta, ObjectReference, ResourceRef


class CachedReader:
    """An object reader for admission that falls back to the API server on a cache miss.

    Without the fallback, an object applied right after its dependency could be rejected.
    """

    def __init__(self, client: Client, informers: CoreInformers) -> None:
        self._client = client
        self._informers = informers

    async def provider(self, name: str) -> Provider | None:
        return await self._read(self._informers.providers, PROVIDERS, ObjectKey("", name), parse_provider)

    async def zone(self, key: ObjectKey) -> Zone | None:
        return await self._read(self._informers.zones, ZONES, key, parse_zone)

    async def is_terminating(self, namespace: str) -> bool:
        """Return whether a namespace is being deleted. This skips the cache, which the deletion can outrun."""
        try:
            return ObjectMeta.parse(await self._client.get(NAMESPACES, name=namespace)).deleting
        except KubeError as error:
            raise LookupUnavailableError(f"Namespace {namespace} cannot be read: {error}") from error

    async def _read[T](
        self, informer: Informer[T], ref: ResourceRef, key: ObjectKey, parse: Callable[[Mapping[str, Any]], T]
    ) -> T | None:
        cached = informer.get(key)
        if cached is not None:
            return cached
        try:
            return parse(await self._client.get(ref, name=key.name, namespace=key.namespace))
        except NotFound:
            return None
        except (KubeError, ValueError) as error:
            raise LookupUnavailableError(f"{ref.kind} {key} cannot be read: {error}") from error


_log = structlog.get_logger(__name__)

UPDATE_LEASE_NAME: Final = "dns-api-update-gateway"
READ_ERROR_POLL_S: Final = 2.0


def build_app_context(
    client: Client, core: CoreInformers, recorder: EventRecorder, local_conversions: Sequence[EndpointConversion]
) -> AppContext:
    """Connect the apps to the core caches and rules."""
    withdrawals = core.withdrawals
    assert withdrawals is not None, "the manager always watches RecordWithdrawals"
    return AppContext(
        client=client,
        providers=core.providers,
        zone_classes=core.zone_classes,
        zones=core.zones,
        record_sets=core.record_sets,
        namespaces=core.namespaces,
        withdrawals=withdrawals.claims,
        count_withdrawals=lambda zone: len(withdrawals.for_zone(zone)),
        evaluate_grant=evaluate_grants,
        is_denied=core.directory.is_denied,
        children_in_other_views=core.directory.children_in_other_views,
        record_sets_of=partial(core.record_sets.by_index, ZONE_INDEX),
        zone_units=core.zone_units,
        units_of=partial(core.zone_units.by_index, ZONE_INDEX),
        recorder=recorder,
        local_conversions=local_conversions,
    )


def build_update_gateway(
    client: Client, core: CoreInformers, namespace: str, preview: Preview | None = None
) -> UpdateGateway:
    """Connect an update gateway to the core rules. Call this before starting the informers."""
    context = UpdateContext(
        client=client,
        zones=core.zones,
        record_sets=core.record_sets,
        zone_units=core.zone_units,
        all_units=core.all_units,
        namespaces=core.namespaces,
        evaluate_grant=evaluate_grants,
        has_grant=has_grant,
        preview=preview or partial(find_rejection, core, ContractCache()),
        own_namespace=namespace,
    )
    return UpdateGateway(context)


@dataclass(frozen=True, slots=True)
class ManagerConfig:
    """Manager settings. `identity` must be unique per process, and `namespace` holds the leader election Lease.

    Setting `webhook` or `apps` to None disables the webhook server or the endpoint controllers.
    `has_admission` says whether the API server calls the admission handlers. Otherwise, the manager applies their rules.
    """

    identity: str
    namespace: str = "dns-api-system"
    providers: tuple[EnabledProvider, ...] = ()
    webhook: WebhookConfig | None = None
    has_admission: bool = True
    apps: AppsConfig | None = None
    lease_duration_s: float = 15.0
    record_history: bool = False
    api_records_users: bool = False
    health: HealthConfig = field(default_factory=HealthConfig)
    audit: AuditConfig = field(default_factory=AuditConfig)


class Manager:
    """The informers, webhooks and controllers of one process."""

    def __init__(self, client: Client, config: ManagerConfig) -> None:
        self._client = client
        self._config = config
        self._core = CoreInformers.from_client(client, WithdrawalInformers.from_client(client))
        self._recorder = EventRecorder(
            client, "dns-api", instance=config.identity, is_for_source=self._is_for_source, find_uid=self._find_uid
        )
        shared = SharedInformers(self._core.providers, self._core.zone_classes, self._core.all_units)
        shared.register_indexes()
        self._health = HealthMonitor(config.health)
        context = ProviderContext(client, shared, self._recorder, health=self._health, is_absent=self._is_source_absent)
        self._reverts = context.reverts
        self._providers = [provider.attach(context) for provider in config.providers]
        self.conversion_apis = tuple(
            ConversionApi(item.endpoint) for item in config.providers if item.endpoint is not None
        )
        """The endpoint conversion APIs of the enabled providers."""
        served = config.webhook is not None and self.conversion_apis
        self._front_proxy = front_proxy_informer(client) if served else None
        extension_kinds = [*ENDPOINT_KINDS, *(kind for provider in config.providers for kind in provider.kinds)]
        reader = CachedReader(client, self._core)
        self.admission = AdmissionHandlers(
            reader, extension_kinds, self._core.all_units.get, reader.is_terminating, SettingWarnings(self._core)
        )
        self._clearances: Clearances | None = None
        self._apps = self._attach_apps(config.apps) if config.apps is not None else []
        self._invalid_objects: InvalidObjects | None = None
        if not config.has_admission:
            validate = partial(validate_endpoint, old=None)
            self._invalid_objects = InvalidObjects(client, self._informers(), extension_kinds, validate)
        self.synced = asyncio.Event()
        """Set when all required informers have synced."""
        self._stopping = False
        self._rolled_back = False
        self._reconciler: CoreReconciler | None = None
        """The core reconciler, while it follows the informers."""
        self._controllers: asyncio.Task[None] | None = None
        for informer in self._informers():
            informer.on_rollback = self._on_rollback

    def is_ready(self) -> bool:
        """Return whether the caches have synced and shutdown has not begun."""
        return self.synced.is_set() and not self._stopping

    def attach_update_gateway(self) -> UpdateGateway:
        """Create an update gateway that shares the manager's caches. Call this before `run`."""
        from_scratch = partial(find_rejection, self._core, ContractCache())

        def preview(zone: ObjectKey, changed: Sequence[RecordSet]) -> tuple[ConditionStatus, str] | None:
            if self._reconciler is None:
                return from_scratch(zone, changed)
            return self._reconciler.find_rejection(zone, changed)

        return build_update_gateway(self._client, self._core, self._config.namespace, preview)

    def _is_source_absent(self, resource: str) -> bool:
        return is_absent((each for app in self._apps for each in (*app.informers, *app.optional_informers)), resource)

    def _attach_apps(self, config: AppsConfig) -> list[AttachedApp]:
        conversions = [each.local_endpoint for each in self._config.providers if each.local_endpoint]
        context = build_app_context(self._client, self._core, self._recorder, conversions)
        if not self._config.has_admission:
            context = replace(context, admit=partial(admit, self.admission.hooks()))
        self._clearances = context.clearances
        return list(attach_apps(config, context))

    async def run(self) -> None:
        """Run informers, webhooks and leader election until cancelled, and run the controllers while leading.

        Raises ListenError in an ExceptionGroup if the webhook address cannot be bound.
        """
        elector = self._build_elector()
        async with asyncio.TaskGroup() as tasks:
            for informer in (*self._informers(), *self._optional_informers()):
                tasks.create_task(informer.run())
            tasks.create_task(self._recorder.run())
            for informer in self._informers():
                await informer.synced.wait()
            self.synced.set()
            _log.info("caches synced")
            # The webhook server must outlive the controllers, because their writes may be sent to this replica for
            # admission.
            async with self._build_webhook_server():
                try:
                    await elector.run(partial(self._lead, elector))
                finally:
                    self._stopping = True

    def _build_elector(self) -> LeaderElector:
        config = self._config
        return LeaderElector(
            self._client,
            config.namespace,
            LEASE_NAME,
            config.identity,
            lease_duration_s=config.lease_duration_s,
            renew_deadline_s=config.lease_duration_s * 2 / 3,
            renew_period_s=config.lease_duration_s / 3,
            on_read=PauseReporter().observe,
        )

    def _build_webhook_server(self) -> AbstractAsyncContextManager[object]:
        config = self._config.webhook
        if config is None:
            return nullcontext()
        mounts = []
        if self._front_proxy is not None:
            watch_client_ca(self._front_proxy, config.certificate.set_client_ca)
            mounts.append(AggregatedApi(self.conversion_apis, self._front_proxy).mount)
        return WebhookServer(
            self.admission.hooks(),
            config.certificate,
            host=config.host,
            port=config.port,
            mounts=mounts,
            drain_delay_s=config.drain_delay_s,
        )

    def _on_rollback(self) -> None:
        """Stop the controllers, which would otherwise write discarded state from other caches to restored objects."""
        for informer in (*self._informers(), *self._optional_informers()):
            informer.invalidate()
        if self._controllers is not None and not self._controllers.cancelling():
            self._rolled_back = self._controllers.cancel()

    async def _lead(self, elector: LeaderElector) -> None:
        """Run the controllers, and restart them after each rollback."""
        # A watch may not show the last writes of a restore yet. With the restored ZoneUnit but an earlier RecordSet in
        # the caches, the core controller would publish the replaced or pruned records again.
        if elector.predecessor == RESTORE_HOLDER:
            await asyncio.gather(*(each.refresh() for each in (*self._informers(), *self._optional_informers())))
        while True:
            try:
                self._controllers = asyncio.create_task(self._run_controllers())
                return await self._controllers
            except asyncio.CancelledError:
                task = asyncio.current_task()
                if not self._rolled_back or task is None or task.cancelling():
                    raise
            finally:
                self._rolled_back = False

    async def _run_controllers(self) -> None:
        """Run new controller instances, since state from an earlier leader term may be stale."""
        for informer in self._informers():
            await informer.listed.wait()
        endpoint_namespace = self._config.apps.record_set_namespace if self._config.apps is not None else None
        reports = DelegationReports()
        # It subscribes before the core controller, so that its report is ready when the same event changes a status.
        delegations = DelegationReconciler(self._client, self._core, reports)
        reconciler = CoreReconciler(
            self._client,
            self._core,
            self._recorder,
            delegation_reports=reports,
            clearances=self._clearances,
            endpoint_namespace=endpoint_namespace,
        )
        assert self._core.withdrawals is not None
        waivers = WaiverReconciler(self._client, self._core.withdrawals, self._recorder)
        with (
            closing(delegations),
            closing(reconciler),
            closing(waivers),
            closing(UnprogrammedMetrics()) as unprogrammed,
            export_orphans(self._core.zones),
        ):
            unprogrammed.watch(self._core)
            async with AsyncExitStack() as stack:
                self._reconciler = reconciler
                stack.callback(setattr, self, "_reconciler", None)
                controllers: list[Controller[Any]] = [
                    reconciler.controller,
                    delegations.controller,
                    stack.enter_context(closing(MoveReconciler(self._client, self._core, self._recorder))).controller,
                    waivers.controller,
                    self._health.controller,
                    stack.enter_context(closing(self._build_auditor())).controller,
                ]
                stack.callback(self._health.clear)
                conversions = [reconciler.conversions]
                for provider in self._providers:
                    running = await stack.enter_async_context(provider.lead())
                    controllers += running.controllers
                    conversions.append(running.conversions)
                for app in self._apps:
                    controllers += stack.enter_context(app.lead())
                if self._invalid_objects is not None:
                    controllers.append(stack.enter_context(self._invalid_objects.lead()))
                async with asyncio.TaskGroup() as tasks:
                    if self._config.record_history:
                        tasks.create_task(self._build_history_recorder().run())
                    for controller in controllers:
                        tasks.create_task(controller.run())
                    for queue in conversions:
                        tasks.create_task(queue.run())
                    tasks.create_task(self._report_read_errors(reconciler))

    def _is_for_source(self, key: ObjectKey) -> bool:
        record_set = self._core.record_sets.get(key)
        return record_set is not None and is_for_source(record_set)

    def _find_uid(self, reference: ObjectReference) -> str:
        key = ObjectKey(reference.namespace, reference.name)
        found: Zone | RecordSet | None = None
        if reference.kind == ZONES.kind:
            found = self._core.zones.get(key)
        elif reference.kind == RECORD_SETS.kind:
            found = self._core.record_sets.get(key)
        return found.meta.uid if found is not None else ""

    def _build_history_recorder(self) -> HistoryRecorder:
        informers = (each for app in self._apps for each in app.informers)
        endpoints = next((each for each in informers if each.ref == ENDPOINT_RECORD_SETS), None)
        trusts_users = self._config.api_records_users
        return HistoryRecorder(self._client, self._core, endpoints, self._reverts, trusts_users=trusts_users)

    def _build_auditor(self) -> Auditor:
        core = self._core
        members = partial(core.record_sets.keys_by_index, ZONE_INDEX)
        return Auditor(self._client, core.zones, core.record_sets, members, self._recorder, self._config.audit)

    async def _report_read_errors(self, reconciler: CoreReconciler) -> None:
        while True:
            # An optional resource may never have been readable, or its CRD may have been uninstalled.
            in_use = [
                each
                for each in self._optional_informers()
                if each is not self._front_proxy
                and each.synced.is_set()
                and not isinstance(each.persistent_error, NotFound | ResourceNotServed)
            ]
            failing = ", ".join(
                sorted(
                    {
                        f"{each.resource} (HTTP {error.code})"
                        for each in (*self._informers(), *in_use)
                        if (error := each.persistent_error) is not None
                    }
                )
            )
            message = (
                f"The manager cannot read {failing} and may miss changes. Check its RBAC rules and the API server."
            )
            reconciler.set_read_error(message if failing else "")
            await asyncio.sleep(READ_ERROR_POLL_S)

    def _optional_informers(self) -> Iterator[Informer[Any]]:
        """Yield informers that do not block startup, because their resources may be missing or forbidden."""
        for app in self._apps:
            yield from app.optional_informers
        if self._front_proxy is not None:
            yield self._front_proxy

    def _informers(self) -> Iterator[Informer[Any]]:
        yield from self._core
        for provider in self._providers:
            yield from provider.informers
        for app in self._apps:
            yield from app.informers
