"""What the pages that write have in common, and the page that creates a zone."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import Final

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.meta import ProviderRef
from controllers.api.zone import CATALOG_NOT_FOLLOWED
from controllers.api.zone_class import parse_zone_class
from controllers.runtime.rbac import Permission
from dns_api.cli.console.cluster import zone_path
from dns_api.cli.console.permissions import describe_refusal
from dns_api.cli.console.review import Dialog, review_change
from dns_api.cli.console.server import Page, Redirect, Request
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.rejection import rephrase
from dns_api.operations.diagnose.doctor.rbac import is_permitted
from dns_api.operations.input import reach
from dns_api.operations.input.values import (
    DEFAULT,
    InputError,
    domain_of_url,
    parse_domain,
)
from dns_api.operations.output.errors import CommandError, format_api_error, parse_causes
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.objects import StoredZone, parse_each
from dns_api.operations.read.reader import Reader
from dns_api.operations.zones import lifecycle
from dns_api.operations.zones.creation import CreateZone, describe_network
from dns_api.operations.zones.secondary import with_primaries
from dns_api.operations.zones.split import with_parents_records
from lib.kube.errors import AlreadyExists, BadRequest, Conflict, Forbidden, Invalid, NotFound
from lib.zonemodel.classless import reverse_zones
from lib.zonemodel.hosted_zone import validate_server_group
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import BODY_FIELDS

FIELD_MANAGER: Final = "dns-api-console"
CONNECT_WAIT_S: Final = 30
_FORM_FIELDS: Final = {"domainName": "zone", **dict.fromkeys(BODY_FIELDS, "values")}


@contextmanager
def collect_errors(errors: dict[str, str]) -> Iterator[None]:
    """Store a rejection in `errors` by form field. The empty key stands for the whole form."""
    try:
        yield
    except CommandError as error:
        errors[error.field if isinstance(error, InputError) else ""] = error.plain
    except (Conflict, AlreadyExists) as error:
        errors[""] = f"Conflict with another change: {error.message}"
    except Forbidden as error:
        errors[""] = describe_refusal(error)
    except (BadRequest, Invalid, NotFound) as error:
        for cause in parse_causes(error):
            name = re.split(r"[.\[]", cause.field.removeprefix("spec."))[0]
            errors.setdefault(_FORM_FIELDS.get(name, name), rephrase("the value", cause.message))
        errors.update({} if errors else {"": "; ".join(format_api_error(error))})


async def require_write_access(request: Request, namespace: str) -> None:
    """Refuse a user who cannot change records, before their text is parsed. Raises CommandError.

    The API server would refuse the change later, but crafted records take minutes to parse, while other users wait.
    """
    if not request.user:
        return
    for verb in ("create", "patch", "update"):
        permission = Permission(group=RECORD_SETS.group, resource=RECORD_SETS.plural, verb=verb, namespace=namespace)
        if await is_permitted(request.cluster.client, permission):
            return
    raise CommandError(
        f"{request.user} cannot change records in namespace {namespace}; ask the owner for the role edit"
    )


async def create_zone(request: Request) -> Page | Redirect:
    client, errors = request.cluster.client, dict[str, str]()
    namespace = request.field("namespace") or await _choose_namespace(request)
    if request.is_post and "back" not in request.form:
        with collect_errors(errors):
            return await _create_zones(request, namespace)
    try:
        classes = parse_each(parse_zone_class, await Reader(client, namespace).list_visible(ZONE_CLASSES))
    except Forbidden:
        classes = []
    has_signing = any(map(lifecycle.signs, classes))
    shown = {"classes": [str(each.key) for each in classes], "default_namespace": namespace, "has_signing": has_signing}
    return Page("create_zone", errors=errors, **shown)


async def _choose_namespace(request: Request) -> str:
    """A user with roles in several namespaces may be an admin of only one."""
    cluster = request.cluster
    for namespace in (cluster.namespace, *cluster.other_namespaces) if cluster.other_namespaces else ():
        if await is_permitted(cluster.client, Permission(ZONES.group, ZONES.plural, "create", namespace)):
            return namespace
    return cluster.namespace


async def _create_zones(request: Request, namespace: str) -> Page | Redirect:
    client, text = request.cluster.client, domain_of_url(request.field("zone"))
    reverse = reverse_zones(text)
    domains = reverse if len(reverse) > 1 else [parse_domain(text)]
    zones = parse_each(StoredZone.parse, await Reader(client, namespace).list_visible(ZONES))
    requests = [_zone_request(request, Fqdn(each), namespace) for each in domains]
    missing = [wanted for wanted in requests if not any(_satisfies(zone, wanted) for zone in zones)]
    if not missing:
        raise InputError("zone", f"a zone for {domains[0]} already exists; open it from the list of zones")
    delegate = False if "no-delegate" in request.form else None
    key_text = request.field("tsig") or None
    steps = [await CreateZone.build(client, each, delegate=delegate, key_text=key_text) for each in missing]
    reader = Reader(client, request.cluster.namespace)
    with_records = [each for step in steps for each in await with_parents_records(reader, step)]
    notes = describe_network(text, domains) or [f"This creates {steps[0]}."]
    proposal = Proposal(with_records, notes=[*notes, *steps[0].account_notes])

    dialog = Dialog("/", verb="Create all of them")
    if len(domains) == 1:
        dialog = Dialog(zone_path(steps[0].zone), verb="Create zone", always_asks=bool(proposal.changes))
    if missing[0].connection:  # A wrong address or key is shown in the form, where it can be corrected.
        dialog = replace(dialog, wait_s=CONNECT_WAIT_S)
    return await review_change(request, proposal, replace(dialog, heading=f"Create {text}", has_form=True))


def _zone_request(request: Request, domain: Fqdn, namespace: str) -> lifecycle.ZoneRequest:
    group = request.field("group")
    if group and request.field("class"):
        raise InputError("group", "the shared settings determine the server group; leave one of them empty")
    if request.field("servers") and request.field("class"):
        raise InputError("servers", "the shared settings determine the name servers; leave one of them empty")
    if group and (error := validate_server_group(group)):
        raise InputError("group", f"the server group {error}")
    primaries = request.field("primaries").split()
    if "catalog" in request.form and (primaries or "dnssec" in request.form):
        problem = "a catalog is neither signed nor copied from another server; clear those options"
        raise InputError("", f"{problem}. {CATALOG_NOT_FOLLOWED}" if primaries else problem)
    if request.field("tsig") and not primaries:
        raise InputError("primaries", "enter the server that the TSIG key is for")
    if primaries and "dnssec" in request.form:
        raise InputError("primaries", "a zone on another server is signed there; clear the DNSSEC option")
    wanted = lifecycle.ZoneRequest(
        domain,
        namespace,
        name=request.field("name") or None,
        zone_class=request.field("class") or None,
        provider=_read_provider(request),
        name_servers=request.field("servers").split(),
        dnssec="dnssec" in request.form,
        server_group=group,
        catalog="catalog" in request.form,
        derives_pointers=True,
        adopted_id=request.field("adopt") or None,
        reachable_from=reach.parse_reach(request.field(reach.FIELD) or DEFAULT),
    )
    return with_primaries(wanted, primaries, request.field("tsig") or None)


def _read_provider(request: Request) -> ProviderRef | None:
    """Return the chosen provider. A zone that stays on the user's server implies one, and needs an address and a key."""
    provider = lifecycle.parse_provider(request.field("provider"))
    if request.field("role") != "connect":
        return provider
    if not request.field("primaries"):
        raise InputError("primaries", "enter the address of the server that keeps the zone")
    if not request.field("tsig"):
        raise InputError("tsig", "enter the key that may transfer and update the zone")
    if provider not in (None, RFC2136):
        raise InputError("provider", "a zone that stays on your server uses rfc2136; leave this empty")
    return RFC2136


def _satisfies(zone: StoredZone, wanted: lifecycle.ZoneRequest) -> bool:
    """Return whether a Zone is the requested one, or holds its domain in another namespace."""
    is_held = zone.domain == wanted.domain and zone.meta.namespace != wanted.namespace
    return is_held or lifecycle.is_requested_zone(zone, wanted)
