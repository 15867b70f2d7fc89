"""Combine the weighted members that several namespaces request for one hostname.

Suppose that `shop` requests `www` with weight 90, and `canary` requests `www` with weight 10. The zone can publish only
one RecordSet for a name and type. So the RecordSets of both namespaces get both members. The RecordSet of the holder,
say `shop`, is published. The RecordSet of `canary` reports a conflict, and takes over if `shop` leaves. Each namespace,
except the Zone's own, needs a grant that lists the name.

Members can be combined only if they have the same *form*: all are addresses or all are CNAMEs, and all have the same
health check and backup. The published form stays for as long as any namespace requests it. If `shop` alone changes its
health check, the member of `shop` is left out, although `shop` is the holder.
"""

import json
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pydantic import ValidationError

from controllers.api.endpoint import (
    CONVERTED_TYPES,
    MAX_TARGETS,
    EndpointOptions,
    EndpointReason,
    EndpointRouting,
    EndpointTarget,
    Fragment,
    HostnameSpec,
    RoutingSet,
)
from controllers.api.equal_requests import weighted_members, without_members
from controllers.api.record_set import RecordSetSpec
from controllers.api.routing import MAX_CHECKED_VALUES, MAX_ID_CHARS, MAX_MEMBERS, WeightedMember
from controllers.apps.endpoint.conversion_client import EndpointFailure
from controllers.apps.endpoint.inputs import HostnameInputs, record_key
from controllers.apps.endpoint.plan import EndpointConversionRequest, HostnamePlan, build_request, relative_name
from controllers.apps.endpoint.portable import Converter
from controllers.apps.endpoint.routing import has_own_options
from controllers.apps.endpoint.selection import UNDECIDED, Placement
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType

_MEMBER_FIELDS: Final = ("weight", "values")
type Pause = Callable[[], Awaitable[None]]
"""Lets other tasks use the event loop."""
type _Form = frozenset[tuple[bool, str]]


@dataclass(frozen=True, slots=True)
class _Share:
    """The weighted members that one namespace requests for a hostname.

    `form` has the properties that must be equal in all namespaces: CNAME or not, the health check and the backup.
    """

    namespace: str
    targets: tuple[EndpointTarget, ...]
    routing: EndpointRouting
    form: _Form

    @property
    def sets(self) -> tuple[RoutingSet, ...]:
        return self.routing.sets or ()


@dataclass(frozen=True, slots=True)
class _Member:
    """One weighted member: all routing sets of one namespace that have the same set identifier."""

    namespace: str
    id: str | None
    sets: tuple[RoutingSet, ...]


async def add_other_members(
    request: EndpointConversionRequest, convert: Converter, inputs: HostnameInputs, pause: Pause
) -> EndpointConversionRequest | HostnamePlan:
    """Add to a conversion request the weighted members that other namespaces request for the same hostname.

    Return a failed plan if those members cannot be determined at the moment, so that the records stay as they are.
    """
    own = inputs.key.namespace
    specs = {}
    for namespace in _find_other_namespaces(request, inputs):
        # Each namespace has its own budget, so that a large request cannot use up the budget of the others. Nothing
        # bounds the sum of those budgets, so other tasks must be able to run in between.
        await pause()
        placement = inputs.placement_for(namespace, request.zone)
        if placement.blocked_by is not None and placement.blocked_by.reason in UNDECIDED:
            # The other namespace's members cannot be determined. For example, just after an edit of a label selector,
            # it is unknown whether the Zone selects that namespace's source. Fail instead of leaving those members out,
            # which would shift their traffic to the remaining members.
            message = "A weighted source in another namespace has not been compared with the Zone's selectors."
            return HostnamePlan(request.zone).with_failure(EndpointReason.SOURCE_UNKNOWN, message)
        # A request that is too large or has an invalid annotation has no spec, so only its own members are left out.
        if placement.spec is not None and placement.spec.options.is_weighted:
            specs[namespace] = placement.spec
    if not specs:
        return request
    if request.spec.options.is_weighted:
        specs[own] = request.spec

    shares = []
    for namespace, spec in specs.items():
        alone = build_request(Placement(request.zone, spec=spec), inputs)
        if isinstance(alone, HostnamePlan):
            return alone
        converted = await convert(alone)
        if isinstance(converted, EndpointFailure):
            if converted.reason is EndpointReason.CONVERSION_FAILED:
                # The provider cannot convert this namespace's members. Leave them out, so that one namespace's mistake
                # does not freeze the members of the other namespaces.
                continue
            return HostnamePlan(request.zone, failure=converted)
        if _can_share(namespace, alone, converted, inputs):
            shares.append(_build_share(namespace, spec, converted))

    chosen = _choose(shares, _published_form(request, inputs), own)
    if all(each.namespace == own for each in chosen):
        return request
    joined = build_request(Placement(request.zone, spec=_join(request.spec, chosen)), inputs)
    is_left_out = bool(request.spec.targets) and all(each.namespace != own for each in chosen)
    return replace(joined, omits_own_targets=is_left_out)


def _find_other_namespaces(request: EndpointConversionRequest, inputs: HostnameInputs) -> list[str]:
    """Return the other namespaces that request weighted members for the hostname in the request's Zone.

    A namespace is included only if both that namespace and this namespace have a grant that lists the name.
    """
    own = inputs.key.namespace

    # Check the grants before any conversion, so that a namespace without a grant for the name cannot cause conversions.
    def may_share(namespace: str) -> bool:
        return any(_is_listed(namespace, request, kind, inputs) for kind in CONVERTED_TYPES)

    others = inputs.weighted_namespaces() - {own}
    if not others or not may_share(own):
        return []
    return sorted(filter(may_share, others))


def _is_listed(namespace: str, request: EndpointConversionRequest, kind: RecordType, inputs: HostnameInputs) -> bool:
    """Return whether a namespace may contribute weighted members of one type to the hostname.

    The Zone's own namespace always may. Any other namespace needs a grant that lists the name and type, and must not be
    evicted from the name. An open grant is not enough.
    """
    zone, context = request.zone, inputs.context
    if namespace == zone.meta.namespace:
        return True
    name = relative_name(request.spec.hostname, zone)
    if any(each.namespace == namespace and each.covers(name, kind) for each in zone.spec.evictions or ()):
        return False
    meta = context.namespaces.get(ObjectKey("", namespace))
    return meta is not None and context.evaluate_grant(zone, meta.labels, name, kind, adopts=True).accepted


def _can_share(
    namespace: str, request: EndpointConversionRequest, fragments: Sequence[Fragment], inputs: HostnameInputs
) -> bool:
    """Return whether the weighted members of `namespace` may be put into the RecordSets that this reconcile plans.

    Both namespaces need a grant for each record type. The members must also be valid, because one invalid member would
    get the whole RecordSet rejected.
    """
    if not fragments or request.spec.is_own_target:
        return False
    for fragment in fragments:
        if not all(_is_listed(each, request, fragment.type, inputs) for each in (namespace, inputs.key.namespace)):
            return False
    return _are_members_valid(request.spec, fragments)


def _are_members_valid(spec: HostnameSpec, fragments: Sequence[Fragment]) -> bool:
    members = [{"id": each.id, "weight": each.weight} for each in _routing_of(spec).sets or ()]
    for fragment in fragments:
        for member in weighted_members(fragment.options):
            members.append({"id": "any", **{name: member.get(name) for name in _MEMBER_FIELDS}})
    try:
        for each in members:
            WeightedMember.model_validate(each)
    except ValidationError:
        return False
    return True


def _routing_of(spec: HostnameSpec) -> EndpointRouting:
    return spec.options.routing or EndpointRouting()


def _build_share(namespace: str, spec: HostnameSpec, fragments: Sequence[Fragment]) -> _Share:
    """Collect one namespace's weighted members, with the namespace's targets and options copied into each routing set.

    After the sets of several namespaces are joined, a hostname-wide option would apply to the other namespaces' sets
    too.
    """
    options, targets = spec.options, spec.targets or ()
    if has_own_options(_routing_of(spec).sets or ()):
        options = EndpointOptions(routing=options.routing)
    routing = options.for_targets(targets).routing or EndpointRouting()
    return _Share(namespace, targets, routing, _form_of(fragments))


def _form_of(record_sets: Iterable[Fragment | RecordSetSpec]) -> _Form:
    return frozenset(
        (each.type is RecordType.CNAME, json.dumps(without_members(each.options), sort_keys=True))
        for each in record_sets
    )


def _published_form(request: EndpointConversionRequest, inputs: HostnameInputs) -> _Form:
    """Return the properties that new members must share with this namespace's published weighted RecordSets.

    These are whether the type is CNAME, the health check and the backup. The result is empty if this namespace has no
    published weighted RecordSet, for example because another namespace holds the name.
    """
    published = []
    for each in inputs.record_sets:
        is_in_zone = record_key(each)[0] == request.zone.key and not each.deleting
        if is_in_zone and weighted_members(each.spec.options) and inputs.is_published(each):
            published.append(each.spec)
    return _form_of(published)


def _choose(shares: Sequence[_Share], published: _Form, own: str) -> list[_Share]:
    """Choose the namespaces whose weighted members are combined in this namespace's RecordSets.

    Members must agree on being a CNAME, on the health check and on the backup. Choose the namespaces that agree with
    the `published` records. If no namespace does, choose the namespaces that agree with the namespace `own`. Skip a
    namespace that would exceed the limits on members and targets.
    """
    candidates = [each for each in shares if each.form == published]
    if not candidates:
        own_form = next((each.form for each in shares if each.namespace == own), None)
        candidates = [each for each in shares if each.form == own_form]
    chosen: list[_Share] = []
    # Take the namespaces with the fewest members and targets first, so that a large request cannot crowd out the
    # others. The order does not depend on `own`, so the reconciles of all namespaces use the same order.
    for share in sorted(candidates, key=lambda each: (max(len(each.sets), len(each.targets)), each.namespace)):
        if _fit_together([*chosen, share]):
            chosen.append(share)
    return chosen


def _fit_together(shares: Sequence[_Share]) -> bool:
    routing = shares[0].routing
    max_targets = MAX_CHECKED_VALUES - len(routing.backup or ()) if routing.health_checks else MAX_TARGETS
    targets = {target for each in shares for target in each.targets}
    return len(targets) <= max_targets and sum(len(each.sets) for each in shares) <= MAX_MEMBERS


def _join(own: HostnameSpec, shares: Sequence[_Share]) -> HostnameSpec:
    """Return the spec `own` with its targets and options replaced by the weighted members of all `shares`."""
    members = _distinct_members(shares)
    # The conversion merges sets with the same identifier, which would let one namespace add targets to the member of
    # another. So if any identifiers collide, prefix every identifier with its namespace.
    has_duplicates = len({each.id for each in members}) < len(members)
    sets = []
    for member in members:
        set_id = f"{member.namespace}/{member.id}"[:MAX_ID_CHARS] if has_duplicates else member.id
        sets += [each.model_copy(update={"id": set_id}) for each in member.sets]
    routing = shares[0].routing.model_copy(update={"sets": tuple(sorted(sets, key=lambda each: each.id or ""))})
    targets = tuple(dict.fromkeys(target for share in shares for target in share.targets))
    return own.model_copy(update={"targets": targets, "options": EndpointOptions(routing=routing)})


def _distinct_members(shares: Sequence[_Share]) -> list[_Member]:
    """Return the weighted members of all namespaces, without duplicates.

    Several namespaces can request the same member, for example through routes on one Gateway. Members that differ only
    in their TTL count as the same.
    """
    members: dict[frozenset[RoutingSet], _Member] = {}
    for share in shares:
        for set_id in dict.fromkeys(each.id for each in share.sets):
            sets = tuple(each for each in share.sets if each.id == set_id)
            without_ttls = frozenset(each.model_copy(update={"ttl": None}) for each in sets)
            members.setdefault(without_ttls, _Member(share.namespace, set_id, sets))
    return list(members.values())
