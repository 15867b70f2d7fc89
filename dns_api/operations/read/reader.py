"""Reading Zones and RecordSets with access to only some namespaces.

An object that the user cannot read has a *partial* manifest, which is built from what the user can find out about it.
Partial manifests are never written or printed. Such a Zone is a SharedZone.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import aclosing, nullcontext, suppress
from typing import Any, Final, override

from controllers.api.condition import ConditionStatus, ConditionType, Reason
from controllers.api.group import API_VERSION, RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.zone import parse_provider_hint
from dns_api.operations.output.notices import warn
from dns_api.operations.read.manifests import domain_of, find_invalid_spec, in_list_order, zone_ref_key
from dns_api.operations.read.objects import SharedZone, StoredZone, parse_each, parse_required, select_active_units
from dns_api.operations.read.selection import (
    EVERYTHING,
    ListRequest,
    Selection,
    at_names,
    below_domains,
    in_zones,
    units_of,
    with_domain,
)
from lib.kube.client import Client
from lib.kube.errors import BadRequest, Forbidden, Invalid, KubeError, NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.name import ancestors, with_ancestors

_FROZEN: Final = {
    "type": ConditionType.ACCEPTED.value,
    "status": ConditionStatus.FALSE.value,
    "reason": Reason.NOT_ALLOWED_BY_ZONE.value,
    "message": "The zone no longer allows this record, so it is not updated.",
}


def is_partial(obj: Mapping[str, Any]) -> bool:
    return "partial" in obj


async def fetch_zone(client: Client, key: ObjectKey) -> StoredZone:
    """Get a Zone. Raises KubeError, or CommandError if it is malformed."""
    return parse_required(StoredZone.parse, await client.get(ZONES, **key._asdict()))


async def get_optional(client: Client, ref: ResourceRef, key: ObjectKey) -> Manifest | None:
    """Return an object, or None if it does not exist or the user may not read it."""
    with suppress(Forbidden, NotFound, ResourceNotServed):
        return await client.get(ref, **key._asdict())
    return None


async def fetch_zones(client: Client, namespace: str = "", where: Selection = EVERYTHING) -> list[StoredZone]:
    """List the Zones of one namespace, or of all. Raises KubeError."""
    return parse_each(StoredZone.parse, await Reader(client, namespace).list_objects(ZONES, namespace, where))


class Reader:
    """A reader for a user whose own namespace is `namespace`."""

    is_remote = False
    """Whether the user may be on another machine, and so is not entitled to everything that this one can reach."""
    host_client: Client | None = None
    """For a remote user, the client of the process itself. It is used only to find the name servers on this machine."""

    def __init__(self, client: Client, namespace: str) -> None:
        self.client, self.namespace = client, namespace
        self.other_namespaces: tuple[str, ...] = ()
        """Further namespaces of a person who is in several groups."""
        self.partial_zones: dict[ObjectKey, StoredZone] = {}
        self._can_search = True

    async def compute[Result](self, work: Callable[[], Result]) -> Result:
        """Do work that takes seconds for a large change. The console overrides this to serve other pages meanwhile."""
        return work()

    async def list_objects(
        self, ref: ResourceRef, namespace: str = "", where: Selection = EVERYTHING
    ) -> list[Manifest]:
        """List the selected objects of one namespace, or of all. Raises KubeError."""
        full, requests = ListRequest(ref, namespace), where.requests(ref, namespace)
        if requests and self._prefers_full_list(full, requests):
            requests = [full]
        listed: list[Manifest] = []
        try:
            for request in requests:
                listed += await self._send(request)
        except BadRequest:  # Kubernetes 1.30 has no selectable fields by default, and older CRDs declare none.
            listed, requests = await self._send(full), [full]
        selected = self._select(listed, where, requests)
        return in_list_order(selected) if len(requests) > 1 else selected

    def _select(self, listed: list[Manifest], where: Selection, _requests: Sequence[ListRequest], /) -> list[Manifest]:
        """Return the selected objects among the results of the requests."""
        return list(filter(where.matches, listed)) if where.fields else listed

    def _prefers_full_list(self, full: ListRequest, requests: Sequence[ListRequest]) -> bool:
        """Return whether a cache makes it cheaper to filter the `full` list than to send `requests`."""
        return False

    async def _send(self, request: ListRequest) -> list[Manifest]:
        ref, namespace, selector, search = request
        listed = await self.client.list(ref, namespace=namespace, field_selector=selector, search=search)
        if search:
            self._can_search = listed.is_searched
        valid = []
        for each in listed.items:
            if problem := find_invalid_spec(each):
                warn(f"{ref.kind} {ObjectKey.parse(each)} is left out. {problem}")
            else:
                valid.append(each)
        return valid

    async def can_list_all(self, ref: ResourceRef) -> bool:
        """Return whether the user can list a kind in all namespaces. Raises KubeError."""
        try:
            async with aclosing(self.client.list_pages(ref, namespace="", limit=1)) as pages:
                await anext(pages, None)
        except Forbidden:
            return False
        return True

    async def list_visible(self, ref: ResourceRef, *namespaces: str, where: Selection = EVERYTHING) -> list[Manifest]:
        """List objects in all namespaces or, without that permission, in the user's own and in `namespaces`."""
        with suppress(Forbidden):
            return await self.list_objects(ref, where=where)
        return await self._list_own(ref, *namespaces, where=where)

    async def _list_own(self, ref: ResourceRef, *namespaces: str, where: Selection = EVERYTHING) -> list[Manifest]:
        return [item for items in (await self._list_each(ref, namespaces, where)).values() for item in items]

    async def _list_each(
        self, ref: ResourceRef, namespaces: Sequence[str], where: Selection
    ) -> dict[str, list[Manifest]]:
        lists, errors = {}, []
        for namespace in dict.fromkeys((self.namespace, *self.other_namespaces, *namespaces)):
            try:
                lists[namespace] = await self.list_objects(ref, namespace, where)
            except Forbidden as error:
                errors.append(error)
        if not lists:
            raise errors[0]
        return lists

    async def list_zones(self, *alternatives: Selection) -> list[StoredZone]:
        """List all Zones or, without that permission, those that the user's namespace contains or has a part in.

        With `alternatives`, a Zone must be in one of them.
        """
        alternatives = alternatives or (EVERYTHING,)
        with suppress(Forbidden):
            listed = [zone for each in alternatives for zone in await self.list_objects(ZONES, where=each)]
            return parse_each(StoredZone.parse, in_list_order(listed))
        zones = await self._list_tenant_zones()
        return [zone for zone in zones if any(each.matches(zone.manifest) for each in alternatives)]

    async def list_zones_above(self, names: Iterable[str]) -> list[StoredZone]:
        """Like `list_zones`, for those whose domain is or contains one of `names`."""
        return await self.list_zones(with_domain(with_ancestors(names)))

    async def list_zones_below(self, domains: Collection[str]) -> list[StoredZone]:
        """Like `list_zones`, for the subdomains of `domains`."""
        parents = set(domains)
        if not parents:
            return []
        with suppress(Forbidden):
            listed = await self.list_objects(ZONES, where=below_domains(parents))
            below = (each for each in listed if not parents.isdisjoint(ancestors(domain_of(each))))
            return parse_each(StoredZone.parse, below)
        return [each for each in await self._list_tenant_zones() if not parents.isdisjoint(ancestors(each.domain))]

    async def _list_tenant_zones(self) -> list[StoredZone]:
        zones, used = dict[ObjectKey, StoredZone](), set[ObjectKey]()
        with suppress(Forbidden):
            zones = {each.key: each for each in parse_each(StoredZone.parse, await self._list_own(ZONES))}
        try:
            used = {ObjectKey(*zone_ref_key(each)) for each in await self._list_own(RECORD_SETS)}
        except Forbidden:
            if not zones:
                raise
        has_own = bool(zones)
        try:
            used |= await self._find_shared_zones()
        except KubeError as error:
            if not has_own:
                raise
            warn(f"cannot look up the Zones that are shared with you: {error.message}")
        for key in sorted(used - zones.keys()):
            try:
                with suppress(NotFound):
                    zones[key] = await self.read_zone(key)
            except KubeError as error:  # The lookup needs admission, but reading the user's own Zones does not.
                if not has_own:
                    raise
                warn(f"skipped the shared Zone {key}: {error.message}")
        return list(zones.values())

    async def read_zone(self, key: ObjectKey) -> StoredZone:
        """Return a Zone, which is a SharedZone if the user cannot read it. Raises NotFound or Forbidden."""
        if key not in self.partial_zones:
            try:
                return await fetch_zone(self.client, key)
            except Forbidden:
                if key not in await self._find_shared_zones():
                    if (spec := await self._discover_zone(key)) is None:
                        raise
                    self._remember_zone(key, spec)
        return self.partial_zones[key]

    def _remember_zone(self, key: ObjectKey, spec: Manifest) -> None:
        self.partial_zones[key] = SharedZone.from_hint(key, spec)

    async def _find_shared_zones(self) -> set[ObjectKey]:
        """Return the Zones that the embedded API server says are shared with the user. Kubernetes names none."""
        from dns_api.operations.read.identity import read_identity  # Slow to import, and most users can read all Zones.

        try:
            identity = await read_identity(self.client)
        except Forbidden, NotFound, ResourceNotServed:
            return set()
        # With roles in several namespaces, a user can own a Zone that is shared with another of them.
        shared = {key: spec for key, spec in identity.shared_zones.items() if key.namespace not in identity.namespaces}
        for key, spec in shared.items():
            self._remember_zone(key, spec)
        return set(shared)

    async def _discover_zone(self, key: ObjectKey) -> Manifest | None:
        """Return a Zone's domain and provider, which admission names when a RecordSet has no provider."""
        metadata, spec = {"namespace": self.namespace, "name": "zone-lookup"}, {"zoneRef": key._asdict()}
        probe = {"apiVersion": API_VERSION, "kind": RECORD_SETS.kind, "metadata": metadata, "spec": spec}
        try:
            await self.client.create(RECORD_SETS, probe, dry_run=True)
        except Invalid as error:
            if found := parse_provider_hint(error.message):
                return found
            if any(cause.field == "spec.provider" for cause in error.causes):
                raise NotFound(f"Zone {key} does not exist; ask its owner for the object's name", code=404) from None
            raise
        except Forbidden as error:
            if "cannot create resource" not in error.message:  # An admission policy may deny only this request.
                raise
            # The user cannot write, so the domain is only displayed. Zones are usually named after it.
            for each in await self.list_objects(RECORD_SETS, self.namespace):
                if zone_ref_key(each) == key:
                    return {"domainName": key.name, "provider": each["spec"]["provider"]}
        return None

    async def list_record_sets(
        self, zones: Sequence[ObjectKey], *, complete: bool = False, names: Collection[str] | None = None
    ) -> list[Manifest]:
        """List the RecordSets of `zones`. Those in unreadable namespaces are partial, and come from the ZoneUnits.

        If the ZoneUnits are unreadable too, they are omitted or, with `complete`, Forbidden is raised. With `names`,
        RecordSets at other relative names may be left out.
        """
        where = in_zones(zones) if names is None else at_names(zones, names)
        try:
            listed = await self.list_objects(RECORD_SETS, where=where)
        except Forbidden:
            namespaces, published = {key.namespace for key in zones}, list[Manifest]()
            for namespace in sorted(namespaces):
                with nullcontext() if complete else suppress(Forbidden):
                    for unit in select_active_units(await self.list_objects(ZONE_UNITS, namespace, units_of(zones))):
                        published += _partial_record_sets(unit)
            namespaces |= {each["metadata"]["namespace"] for each in published}
            lists = await self._list_each(RECORD_SETS, sorted(namespaces), where)
            listed = [each for each in published if each["metadata"]["namespace"] not in lists]
            listed += (each for items in lists.values() for each in items)
        keys = set(zones)
        return [each for each in listed if zone_ref_key(each) in keys]


class CachingReader(Reader):
    """A reader that makes each list request once, for the steps of one command."""

    def __init__(self, client: Client, namespace: str) -> None:
        super().__init__(client, namespace)
        self._lists: dict[ListRequest, list[Manifest]] = {}
        self._denials: dict[tuple[ResourceRef, str], Forbidden] = {}
        self._tenant_zones: list[StoredZone] | None = None

    @override
    def _prefers_full_list(self, full: ListRequest, requests: Sequence[ListRequest]) -> bool:
        return full in self._lists

    @override
    async def _send(self, request: ListRequest) -> list[Manifest]:
        wider = request._replace(search=())
        for each in (request, wider):
            if each in self._lists:
                return self._lists[each]
        if denial := self._denials.get((request.ref, request.namespace)):
            raise denial
        try:
            listed = await super()._send(request)
        except Forbidden as error:
            self._denials[request.ref, request.namespace] = error
            raise
        # Kubernetes ignores a search, so it would send the same objects for the next one.
        self._lists[request if self._can_search else wider] = listed
        return listed

    @override
    async def _list_tenant_zones(self) -> list[StoredZone]:
        if self._tenant_zones is None:
            self._tenant_zones = await super()._list_tenant_zones()
        return self._tenant_zones


def _partial_record_sets(unit: Manifest) -> Iterator[Manifest]:
    """Yield the RecordSets that other namespaces publish in a ZoneUnit."""
    from controllers.api.zone_history import CONTENT_FIELDS  # Slow to import, and most users can read all RecordSets.

    results = unit.get("status", {}).get("recordSets", ())
    statuses = {(each["recordSetNamespace"], each["recordSetName"]): each for each in results}
    refs = {"zoneRef": unit["spec"]["zone"]["ref"], "provider": unit["spec"]["provider"]}
    for item in unit["spec"].get("recordSets", ()):
        key = ObjectKey(item["recordSetNamespace"], item["recordSetName"])
        is_deleted = item.get("deletionRequested") or "deletedAt" in item.get("declared", {}).get("held", {})
        if key.namespace != unit["metadata"]["namespace"] and not is_deleted:
            status = statuses.get(key, {})
            # The conditions refer to the ZoneUnit's generation.
            conditions = [
                each | {"observedGeneration": status["observedGeneration"]} for each in status.get("conditions", ())
            ]
            if item.get("allowed") is False:  # The provider's conditions still say that all is well.
                refusal = _FROZEN | {"observedGeneration": item["observedGeneration"]}
                conditions = [refusal, *(each for each in conditions if each["type"] != ConditionType.ACCEPTED)]
            yield {
                "partial": True,
                "metadata": {**key._asdict(), "generation": item["observedGeneration"]},
                "spec": {name: item[name] for name in CONTENT_FIELDS & item.keys()} | refs,
                "status": {"conditions": conditions} | ({"cause": status["cause"]} if "cause" in status else {}),
            }
