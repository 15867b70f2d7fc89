"""Checks for the names that a change takes offline, for example with a delegation or a new child zone."""

from collections import defaultdict
from collections.abc import AsyncIterator, Mapping, Sequence

from controllers.api.group import ZONES
from controllers.api.server_group import group_in
from controllers.api.wildcards import describe_lost_names, keeps_answering, names_in_child
from controllers.api.zone import covers_child, is_usable
from controllers.api.zone_tree import Servers, is_cut_off
from dns_api.operations.change.checks.evidence import MAX_LISTED, Evidence, find_parents
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.occlusion import ZoneAfterChanges, find_answered_below, find_wildcard_above
from dns_api.operations.change.proposal import Effect, Fate
from dns_api.operations.change.surroundings import read_surroundings
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.objects import StoredZone, parse_each, servers_of
from dns_api.operations.read.selection import MAX_REQUESTS, below_domains, with_domain
from dns_api.operations.read.store import Record, short_name
from lib.base.text import format_list
from lib.kube.errors import Forbidden
from lib.zonemodel.name import APEX, is_at_or_below, relative_to, with_ancestors
from lib.zonemodel.records import RecordType


async def hidden_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn about records that will not be served because a delegation, DNAME or child zone hides them.

    That covers the records that the change writes, and existing records that a new NS or DNAME record hides.
    A new name also hides the wildcard that has answered for it so far.
    """
    for effect in evidence.having(Fate.KEPT, Fate.CREATED):
        if all(each.removes_records for each in effect.changes):
            continue
        children = await _read_children(evidence, effect)
        if not children and await read_surroundings(evidence.reader, effect.changes):
            continue  # There is no delegation or DNAME above the changed names.
        after = ZoneAfterChanges(effect.zone.domain, await evidence.read_records(effect.zone), effect.changes)
        for record, occlusion in after.written_but_hidden(children):
            text = f"{record} is not served, because it is {occlusion}; add it to the zone that answers for it"
            yield Concern(text, Severity.HIDDEN, hidden=record.key)
        if hidden := after.newly_hidden():
            yield Concern(f"this change hides {format_list(hidden, MAX_LISTED)}", Severity.OUTAGE)
        domain = effect.zone.domain
        for wildcard, names in after.taken_from_wildcards(effect.zone).items():
            # A file that has both the wildcard and the new name gives the same answers on any name server.
            severity = Severity.WARNING if f"{wildcard}.{domain}" in effect.restated else Severity.OUTAGE
            yield Concern(describe_lost_names(wildcard, names, domain), severity)


async def _read_children(evidence: Evidence, parent: Effect) -> list[StoredZone]:
    """Return the child Zones that contain a changed name, and that are on the same name servers as a hosted parent.

    These servers answer from the child even without a delegation, so the parent's records at such a name are not
    served.
    """
    zone = parent.zone
    if not is_hosted(zone) or not zone.is_readable:
        return []
    domains = with_ancestors(each.record.fqdn for each in parent.changes) - with_ancestors([zone.domain])
    where = with_domain(domains) if len(domains) <= MAX_REQUESTS else below_domains([zone.domain])
    try:
        zones = parse_each(StoredZone.parse, await evidence.reader.list_visible(ZONES, where=where))
    except Forbidden:
        return []
    servers = Servers.of_zone(zone, parent.server_group or group_in(zone.provider_data))
    below = [each for each in zones if each.domain != zone.domain and is_at_or_below(each.domain, zone.domain)]
    children = [each for each in below if each.status.name_servers and servers.are_shared_with(servers_of(each))]
    for created in evidence.having(Fate.CREATED):
        is_neighbor = servers.are_shared_with(created.servers)
        if is_neighbor and created.zone.domain in domains:
            children.append(created.zone)
    return children


async def names_of_parent(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn about the records of a parent zone that a new child zone would hide.

    Suppose that example.com has `api.shop`, and the change creates shop.example.com without `api`. The name would stop
    resolving once the child takes over.
    """
    for child in evidence.having(Fate.CREATED):
        own = (change for each in evidence.effects if each.zone.key == child.zone.key for change in each.changes)
        taken_over = {str(each.new) for each in own if each.new and not each.new.disabled}
        for parent in await evidence.read_parents(child):
            below = find_answered_below(await evidence.read_answers(parent, child), child.zone.domain)
            staying = [each for each in below if not _follows_source(each, child.zone)]
            if hidden := [each for each in staying if str(each) not in taken_over]:
                problem = f"the new zone {child.zone.domain} hides {format_list(hidden, MAX_LISTED)}"
                fix = "it takes over only after you add them to it, or confirm their loss"
                if parent.spec.secondary is not None:
                    fix = "they stop resolving at once, so import them into the new zone, or delegate it on the primary"
                yield Concern(f"{problem} of Zone {short_name(parent.key)}; {fix}", Severity.OUTAGE)
            # A command moves records from the parent to the new zone. Manifests can only add copies, so remind the user
            # to delete the originals.
            copied = [each for each in staying if str(each) in taken_over]
            if copied and evidence.is_declared:
                problem = f"the new zone {child.zone.domain} hides {format_list(copied, MAX_LISTED)}"
                yield Concern(
                    f"{problem} of Zone {short_name(parent.key)}; delete the originals once the copies are live"
                )


def _follows_source(record: Record, child: StoredZone) -> bool:
    """Return whether a parent's record comes from a source, such as an Ingress, and will be published in `child` too.

    That requires the record to be in the child's namespace, or the child to have a grant for the record.
    """
    from controllers.api.grants import covers  # Loads RE2, which an edit does not need.

    name = relative_to(record.fqdn, child.domain)
    if name is None or not record.is_for_source:
        return False
    if record.key.namespace == child.key.namespace:
        return True
    # The user may not be allowed to read the namespace's labels. So match the grants against the only label that
    # Kubernetes sets on every namespace.
    labels = {"kubernetes.io/metadata.name": record.key.namespace}
    grants = (each for each in child.spec.allowed_record_sets if each.namespaces.matches(labels))
    return any(covers(each, name, record.type) for grant in grants for each in grant.granted)


async def sources_of_other_views(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if a new child zone takes the hostnames of sources away from a parent Zone in a different view.

    Sources publish a hostname only in the Zones with the closest domain. Suppose that the public example.com has
    `app.lab` for an Ingress, and the change creates an internal lab.example.com. The hostname is then published in the
    child, and the public record is frozen.
    """
    for child in evidence.having(Fate.CREATED):
        domain = child.zone.domain
        zones = await evidence.read_zones(with_domain(with_ancestors([domain])))
        parents = find_parents(child, zones)
        for view in zones:
            if view.domain == domain or not view.is_readable or covers_child(view, child.zone):
                continue
            is_frozen = _would_freeze(view, child, zones, evidence)
            is_own_view = parents == [view] or view.class_key == child.zone.class_key
            can_cover = view.key.namespace == child.zone.key.namespace
            if not is_frozen and (is_own_view or not can_cover):
                continue
            below = find_answered_below(await evidence.read_records(view), domain)
            if affected := [each for each in below if each.is_for_source]:
                text = _describe_taken(view, domain, format_list(affected, MAX_LISTED), is_frozen=is_frozen)
                fix = (
                    "; to prevent that, turn on the option cover-child-zones in that Zone's sources, "
                    "which then also publishes the internal sources that it selects there"
                )
                # Only the core controller knows whether a parent consents to a Zone of another namespace.
                caveat = "; without that Zone's consent, the new zone is rejected and nothing is frozen"
                yield Concern(text + (fix if can_cover else caveat), Severity.OUTAGE)


def _would_freeze(parent: StoredZone, child: Effect, zones: Sequence[StoredZone], evidence: Evidence) -> bool:
    """Return whether creating the zone `child` would freeze the records in `parent` that lie in the child's domain.

    That happens to the records of sources if the clients of `parent` can reach none of the Zones for that domain.
    """
    domain = child.zone.domain
    existing = [each for each in zones if each.domain == domain and is_usable(each)]
    created = [each for each in evidence.having(Fate.CREATED) if each.zone.domain == domain]
    children = [(each, servers_of(each)) for each in existing]
    children += [(each.zone, each.servers) for each in created]
    return is_cut_off(servers_of(parent), children)


def _describe_taken(view: StoredZone, domain: str, records: str, *, is_frozen: bool) -> str:
    name = short_name(view.key)
    if not is_frozen:
        return f"the new zone {domain} takes {records} out of Zone {view.key.name} once it is delegated"
    return (
        f"the new zone {domain} is in another view, so {records} in Zone {name} will be frozen: the records keep "
        f"their present values until that Zone's owner deletes them with `dns-api zone confirm {view.key}`"
    )


async def wildcards_of_parent(evidence: Evidence) -> AsyncIterator[Concern]:
    """Ask if a wildcard in the parent zone will stop answering for the names in a new child zone.

    For example, `*.example.com` answers for lab.example.com and app.lab.example.com only until the zone lab.example.com
    takes over. No record shows which of these names are in use, so the child needs the wildcard's records too.
    """
    for child in evidence.having(Fate.CREATED):
        domain = child.zone.domain
        own = (change for each in evidence.effects if each.zone.key == child.zone.key for change in each.changes)
        types_at: dict[str, set[RecordType]] = defaultdict(set)
        for record in (each.new for each in own if each.new and not each.new.disabled):
            types_at[record.name].add(record.type)
        for parent in await evidence.read_parents(child):
            lost: dict[str, list[str]] = defaultdict(list)
            for wildcard in find_wildcard_above(await evidence.read_answers(parent, child), parent, domain):
                for name in names_in_child(wildcard.type):
                    if not keeps_answering(wildcard.type, types_at[name]):
                        lost[str(wildcard)].append(name)
            if lost:
                yield Concern(_describe_lost_wildcards(lost, parent, domain), Severity.OUTAGE)


def _describe_lost_wildcards(lost: Mapping[str, Sequence[str]], parent: StoredZone, domain: str) -> str:
    names = {name for each in lost.values() for name in each}
    subject = " and ".join(text for name, text in ((APEX, domain), ("*", f"the names below {domain}")) if name in names)
    fix = "the new zone takes over only after you add such records to it, or confirm the loss"
    if parent.spec.secondary is not None:
        fix = "the new zone needs its own records for those that are in use"
    return f"{format_list(list(lost), MAX_LISTED)} will no longer answer for {subject}; {fix}"
