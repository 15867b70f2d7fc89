"""Choose records for a hostname that both providers can publish while a zone moves from one provider to another.

Suppose that a zone moves from Route 53 to Cloudflare, and that `www` points to an AWS load balancer. The usual
conversion for Route 53 gives an alias. During the move, the same RecordSets are published at both providers. So this
module converts the hostname for each provider, with and without aliases, and picks a result that both providers can
express exactly, such as a CNAME.
"""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import replace

from controllers.api.endpoint import EndpointOptions, Fragment
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.api.move import Place
from controllers.api.record_set import RecordSetSpec
from controllers.api.translation import PORTABLE_TTLS_S, depends_on_provider, translate_exactly
from controllers.api.zone import other_place, pending_move
from controllers.apps.endpoint.conversion_client import EndpointConversionResult, EndpointFailure
from controllers.apps.endpoint.inputs import HostnameInputs
from controllers.apps.endpoint.plan import EndpointConversionRequest, build_request
from controllers.apps.endpoint.routing import has_own_options
from controllers.apps.endpoint.selection import Placement

type Converter = Callable[[EndpointConversionRequest], Awaitable[EndpointConversionResult]]


async def convert_for_all_places(
    request: EndpointConversionRequest, convert: Converter, inputs: HostnameInputs
) -> tuple[EndpointConversionRequest, EndpointConversionResult]:
    """Convert a hostname's targets into records for the Zone's provider or, during a move, for both providers.

    Returns the records with the conversion request whose provider the RecordSets must name. If no records suit both
    providers, this returns the usual conversion, and the Zone's status reports that the zone cannot move.
    """
    usual = await convert(request)
    zone, other = request.zone, other_place(request.zone)
    if other is None or other.provider == zone.spec.provider or isinstance(usual, EndpointFailure):
        return request, usual
    if other is pending_move(zone) and any(depends_on_provider(each.options) for each in usual):
        return request, usual

    forms = []
    for each in _alternatives(request, other, inputs):
        fragments = await convert(each)
        if isinstance(fragments, EndpointFailure):
            continue
        if _can_translate(fragments, each.zone.spec.provider, (zone.spec.provider, other.provider)):
            # The move can still be canceled, and a RecordSet's provider is immutable. So name the other provider in the
            # RecordSets only if the records need that provider's options.
            has_options = any(fragment.options for fragment in fragments)
            forms.append((each if has_options else request, fragments))
    return min(forms, key=lambda form: _drawbacks(form[1], request.spec.options), default=(request, usual))


def _alternatives(
    request: EndpointConversionRequest, other: Place, inputs: HostnameInputs
) -> Iterator[EndpointConversionRequest]:
    """Yield two conversion requests for each provider of a moving zone: one as requested, and one without aliases.

    A request is left out if its provider has no conversion API.
    """
    plain = request.spec.model_copy(update={"options": _without_aliases(request.spec.options)})
    for zone in (request.zone, replace(request.zone, spec=request.zone.spec.at(other))):
        for spec in (request.spec, plain):
            alternative = build_request(Placement(zone, spec=spec), inputs)
            if isinstance(alternative, EndpointConversionRequest):
                yield alternative


def _without_aliases(options: EndpointOptions) -> EndpointOptions:
    routing = options.routing
    if routing is not None and routing.sets and has_own_options(routing.sets):
        sets = tuple(each.model_copy(update={"alias": False}) for each in routing.sets)
        routing = routing.model_copy(update={"sets": sets})
    return options.model_copy(update={"alias": False, "routing": routing})


def _can_translate(fragments: Sequence[Fragment], source: ProviderRef, providers: Sequence[ProviderRef]) -> bool:
    references = {"zoneRef": NamespacedRef(name="").dump(), "provider": source.dump()}
    specs = [RecordSetSpec.model_validate(each.dump() | references) for each in fragments]
    return all(translate_exactly(spec, provider) is not None for spec in specs for provider in providers)


def _drawbacks(fragments: Sequence[Fragment], wanted: EndpointOptions) -> tuple[bool, bool]:
    """Return a sort key for one way to publish a hostname. The lowest key is the best.

    Records are best if they are an alias exactly when the source asks for an alias. Among equals, records whose TTL
    every built-in provider accepts come first.
    """
    is_alias = any("alias" in (each.options or {}) for each in fragments)
    has_extreme_ttl = any(each.ttl is not None and each.ttl not in PORTABLE_TTLS_S for each in fragments)
    return is_alias != bool(wanted.alias), has_extreme_ttl
