"""The checks that warn about a change, or reject it, before the change is written.

Suppose that a change adds `lab NS` to example.com, which already has `www.lab A`. The check `hidden_records` warns that
the delegation hides `www.lab`. A check sees only the effects of a change. So the warning is the same whether the change
comes from an import, a rollback or the console.

`kubectl apply` runs none of these checks. So a check may reject a change only to predict a rule that a controller
enforces. To add a check, write its function here and list the function in `CHECKS`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from controllers.api.group import GROUP, ZONES
from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.server_group import PRIVATE_GROUP, group_in
from controllers.api.traits import traits_of
from controllers.api.zone import covers_child, is_usable
from controllers.api.zone_tree import Servers, is_cut_off, nearest_above
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.history_size import fits_in_history
from dns_api.operations.change.occlusion import ZoneAfterChanges, find_answered_below, find_wildcard_above
from dns_api.operations.change.predict.result import Prediction
from dns_api.operations.change.proposal import Effect, Fate
from dns_api.operations.change.proxy_warnings import find_proxy_warnings
from dns_api.operations.change.records import ADDRESSES, Change, split_replacements
from dns_api.operations.change.surroundings import read_surroundings
from dns_api.operations.input.classless import is_private_reverse_zone
from dns_api.operations.read.apex import is_hosted, read_copied_records
from dns_api.operations.read.credentials import list_credentials
from dns_api.operations.read.glue import read_standby_class, read_zone_class, retains_records
from dns_api.operations.read.objects import StoredZone, parse_each, servers_of
from dns_api.operations.read.reach import warn_of_exposed_zones
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import MAX_REQUESTS, Selection, below_domains, with_domain
from dns_api.operations.read.store import ObjectStatus, Owner, Record, is_refused, list_records, short_name
from dns_api.operations.read.switches import find_health_warnings
from lib.base.text import format_list
from lib.kube.errors import Forbidden
from lib.zonemodel.name import is_at_or_below, relative_to, with_ancestors
from lib.zonemodel.records import RecordType

_MAX_LISTED: Final = 20
_RFC2136: Final = f"rfc2136.{GROUP}"
_RETAINED: Final = "because the zone's record deletion policy is Retain"


@dataclass(frozen=True, slots=True)
class Evidence:
    """The input of a check: the effects of the change, and a reader for the current objects.

    Attributes:
        prediction: The manager's expected response. Empty if the review made no prediction.
        is_linted: Whether the operation has already reported likely mistakes in the records, as an import does.
        is_declared: Whether the user applies manifests. The advice must then not be a command that edits records.
    """

    reader: Reader
    effects: Sequence[Effect]
    prediction: Prediction
    is_linted: bool
    is_declared: bool = False

    def having(self, *fates: Fate) -> list[Effect]:
        return [each for each in self.effects if each.fate in fates]

    @property
    def changes(self) -> list[Change]:
        return [change for effect in self.effects for change in effect.changes]

    async def read_zones(self, where: Selection) -> list[StoredZone]:
        """Return the matching Zones that the user can see, and an empty list if the user may not list Zones.

        A check must not fail for lack of a permission that the change itself does not need.
        """
        with suppress(Forbidden):
            return await self.reader.list_zones(where)
        return []

    async def read_parents(self, child: Effect) -> list[StoredZone]:
        """Return the parents whose names a new child takes over. A public parent keeps those below a private child."""
        parents = find_parents(child, await self.read_zones(with_domain(with_ancestors([child.zone.domain]))))
        return [each for each in parents if not child.servers.stays_out_of(servers_of(each))]

    async def read_answers(self, parent: StoredZone, child: Effect) -> list[Record]:
        """Return the records of a parent that a new child can hide. A secondary parent has them in its copy."""
        if parent.spec.secondary is None:
            return await self.read_records(parent)
        # A secondary zone gets no delegation from dns-api, so only a child on the same servers takes names from it.
        is_neighbor = servers_of(parent).are_shared_with(child.servers)
        return await read_copied_records(self.reader.client, parent) if is_neighbor else []

    async def read_records(self, zone: StoredZone) -> list[Record]:
        """Return the records that a zone publishes now, as far as the user can see them."""
        with suppress(Forbidden):
            listed = await self.reader.list_record_sets([zone.key])
            records = await list_records(self.reader.client, [zone], self.reader.namespace, listed)
            return [each for each in records if each.status is not ObjectStatus.DELETING and not each.is_unpublished]
        return []


async def retained_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the provider will keep serving deleted records, for example because the deletion policy is Retain.

    Disabling a record under that policy is rejected. The record would be shown as disabled while it is still served.
    """
    for effect in evidence.having(Fate.KEPT, Fate.DELETED):
        removals = _removals(effect)
        if removals and retains_records(await read_standby_class(evidence.reader.client, effect.zone)):
            problem = f"the zone is moving, and the other provider keeps serving {_list_changes(removals)}"
            yield Concern(f"{problem}, because the record deletion policy there is Retain")
        if traits_of(effect.zone.spec.provider.name).has_only_declared_records or not removals:
            continue
        deleted = [each for each in removals if each.new is None]
        ownership = effect.zone.status.ownership
        if deleted and ownership is not None and ownership.has_duplicate_owner:
            cause = "because another cluster has this zone's owner ID"
            yield Concern(f"the provider may keep serving deleted records, {cause}: {_list_changes(deleted)}")
        if not retains_records(effect.zone_class or await read_zone_class(evidence.reader.client, effect.zone)):
            continue
        if deleted:
            yield Concern(f"the provider keeps serving deleted records, {_RETAINED}: {_list_changes(deleted)}")
        for disabled in (each.new for each in removals if each.new):
            problem = f"{disabled} cannot be disabled, {_RETAINED}"
            yield Concern(f"{problem}; change that in the zone's settings", Severity.REJECTION, disabled.key)


async def name_server_addresses(evidence: Evidence) -> AsyncIterator[Concern]:
    """Report the removal of the last address of one of the zone's name servers, in a zone that uses RFC 2136.

    A server such as BIND refuses that update, so the address stays published. Deleting the RecordSet gives a warning,
    and disabling the RecordSet is rejected.
    """
    for effect in evidence.having(Fate.KEPT, Fate.DELETED):
        if effect.zone.spec.provider.name != _RFC2136:
            continue
        for change in _removals(effect):
            record = change.record
            is_glue = record.type in ADDRESSES and record.fqdn in (effect.zone.status.name_servers or ())
            if not is_glue or await _keeps_address(evidence, effect, record.fqdn):
                continue
            text = f"{record.fqdn} is a name server of the zone, so its last address stays on the server"
            yield Concern(text) if change.new is None else Concern(text, Severity.REJECTION, record.key)


async def _keeps_address(evidence: Evidence, effect: Effect, name: str) -> bool:
    removed = {each.record.key for each in effect.changes if each.removes_records}
    remaining = (each for each in await evidence.read_records(effect.zone) if each.key not in removed)
    return any(each.fqdn == name and each.type in ADDRESSES for each in remaining)


def _removals(effect: Effect) -> list[Change]:
    """Return the changes that delete or disable records without putting other records in their place.

    If a CNAME replaces an A record, the deletion of the A record is left out. The provider does remove replaced
    records, even if it would keep deleted records.
    """
    successors: dict[str, set[RecordType]] = defaultdict(set)
    for change in effect.changes:
        if change.new and not change.new.disabled:
            successors[change.new.name].add(change.new.type)

    def is_replaced(record: Record) -> bool:
        return any(kind is record.type or RecordType.CNAME in (kind, record.type) for kind in successors[record.name])

    return [each for each in effect.changes if each.removes_records and not is_replaced(each.record)]


def _list_changes(changes: Sequence[Change]) -> str:
    return format_list([str(each.record) for each in changes], _MAX_LISTED)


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
        after = ZoneAfterChanges(await evidence.read_records(effect.zone), effect.changes)
        for record, occlusion in after.written_but_hidden(children):
            text = f"{record} is not served, because it is {occlusion}; add it to the zone that answers for it"
            yield Concern(text, Severity.HIDDEN, hidden=record.key)
        if hidden := after.newly_hidden():
            yield Concern(f"this change hides {format_list(hidden, _MAX_LISTED)}", Severity.OUTAGE)
        for wildcard, names in after.taken_from_wildcards(effect.zone.domain).items():
            problem = f"{wildcard} will no longer give an address to {format_list(names, _MAX_LISTED)}"
            cause = "because a wildcard does not answer for a name that has records at or below it"
            # A file that has both the wildcard and the new name gives the same answers on any name server.
            severity = Severity.WARNING if wildcard in effect.restated else Severity.OUTAGE
            yield Concern(f"{problem}, {cause}; add an address for each name that is in use", severity)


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
                problem = f"the new zone {child.zone.domain} hides {format_list(hidden, _MAX_LISTED)}"
                fix = "it takes over only after you add them to it, or confirm their loss"
                if parent.spec.secondary is not None:
                    fix = "they stop resolving at once, so import them into the new zone, or delegate it on the primary"
                yield Concern(f"{problem} of Zone {short_name(parent.key)}; {fix}", Severity.OUTAGE)
            # A command moves records from the parent to the new zone. Manifests can only add copies, so remind the user
            # to delete the originals.
            copied = [each for each in staying if str(each) in taken_over]
            if copied and evidence.is_declared:
                problem = f"the new zone {child.zone.domain} hides {format_list(copied, _MAX_LISTED)}"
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
                text = _describe_taken(view, domain, format_list(affected, _MAX_LISTED), is_frozen=is_frozen)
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
    """Warn if a wildcard in the parent zone will stop answering for the names in a new child zone.

    For example, `*.example.com` answers for app.lab.example.com only until the zone lab.example.com takes over. No
    record shows which of these names are in use, so the user must add the needed names to the child.
    """
    for child in evidence.having(Fate.CREATED):
        domain = child.zone.domain
        for parent in await evidence.read_parents(child):
            if found := find_wildcard_above(await evidence.read_answers(parent, child), parent.domain, domain):
                problem = f"{format_list(found, _MAX_LISTED)} will no longer answer for {domain} and the names below it"
                yield Concern(f"{problem}; the new zone needs its own records for those that are in use")


def find_parents(child: Effect, zones: Sequence[StoredZone]) -> list[StoredZone]:
    """Return the Zones that now answer for the names of the new zone `child`, for clients in the child's view.

    These are the nearest enclosing Zones in the child's server group. Return no Zones if that group already has a Zone
    for the child's domain.
    """

    def group_of(zone: StoredZone) -> str | None:
        # If the user cannot read a Zone, its server group is unknown. Assume that the Zone is in the child's group.
        return servers_of(zone, group_if_unreadable=child.server_group).group

    def in_view_at(domain: str) -> list[StoredZone]:
        accepted = (each for each in zones if each.domain == domain and not is_refused(each))
        return [each for each in accepted if group_of(each) == child.server_group]

    if in_view_at(child.zone.domain):
        return []
    return list(nearest_above(child.zone.domain, in_view_at, group_of))


async def likely_mistakes(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn about mistakes that show in a record alone.

    The admission webhook returns these warnings too. This check repeats them because the client passes each of
    the API server's warnings on only once.
    """
    from controllers.audit.records import record_set_warnings  # Slow to import.

    if evidence.is_linted:
        return
    for new in (each.new for each in evidence.changes if each.new):
        for text in record_set_warnings(new.manifest, new.domain):
            yield Concern(f"{new}: {text}")


async def proxy_changes(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if a name inherits or loses Cloudflare's proxy, or if its A and AAAA records get different settings."""
    for effect in evidence.having(Fate.KEPT):
        changes = [each for each in effect.changes if each.record.type in PROXIABLE_TYPES]
        if not changes or not traits_of(effect.zone.spec.provider.name).has_proxy:
            continue
        for text in find_proxy_warnings(await evidence.read_records(effect.zone), changes):
            yield Concern(text)


async def broken_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn about the problems that the audit would find after the change, such as a CNAME whose target is gone."""
    from dns_api.operations.change.audit import find_change_warnings, predict_zone  # Slow to import.

    effects = evidence.having(Fate.KEPT, Fate.CREATED)
    changes = split_replacements([change for each in effects for change in each.changes])
    zones = [predict_zone(each.zone, each.zone_class) for each in effects if each.zone_class]
    expected = {domain for each in effects for domain in each.expected_domains}
    warnings = await find_change_warnings(
        evidence.reader,
        changes,
        zones,
        after_admission=True,
        is_declared=evidence.is_declared,
        expected_domains=expected,
    )
    if deleted := [each.zone.key for each in evidence.having(Fate.DELETED)]:
        warnings += await find_change_warnings(evidence.reader, (), deleted_zones=deleted)
    for text in warnings:
        yield Concern(text)


async def unchecked_health(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if written records have health checks that will not run, for example because the feature is turned off."""
    written = [each.new.manifest for each in evidence.changes if each.new]
    for text in await find_health_warnings(evidence.reader.client, written):
        yield Concern(text)


async def managed_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the change edits or deletes a record that a source, GitOps tool or update key may write again."""
    for old in (each.old for each in evidence.changes):
        if old and old.owner and old.derivation is None:
            yield Concern(describe_override(str(old), old.owner))


async def public_reverse_zones(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn that a reverse zone for private addresses is in the default server group, which may be public.

    The warning is given when the change creates a Zone in a different server group, such as an internal view.
    """
    for group in sorted({each.server_group for each in evidence.having(Fate.CREATED)} - {"", PRIVATE_GROUP}):
        for zone in await evidence.read_zones(below_domains(["arpa"])):
            if is_hosted(zone) and servers_of(zone).may_be_public and is_private_reverse_zone(zone.domain):
                fix = f"if those are public, move it to the server group {group}"
                yield Concern(f"the private reverse zone {zone.domain} stays on the default name servers; {fix}")


async def private_zones_on_public_servers(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the change writes a public or private Zone, and the same name servers have a Zone of the other kind."""
    written = [(each.zone, each.servers) for each in evidence.effects if each.fate is Fate.CREATED or each.zone_class]
    for text in await warn_of_exposed_zones(evidence.reader, written):
        yield Concern(text)


async def rejected_records(evidence: Evidence) -> AsyncIterator[Concern]:
    """Report the RecordSets that the manager is predicted to reject, for example for lack of a grant.

    If the change writes such a RecordSet, the change is rejected. Any other such RecordSet gives only a warning.
    """
    if evidence.prediction.is_denied:
        yield Concern("no permission to check grants and conflicts with other namespaces", is_about_review=True)
    written = {each.new.key for each in evidence.changes if each.new}
    for key, rejection in evidence.prediction.rejections.items():
        yield Concern(rejection, Severity.REJECTION if key in written else Severity.WARNING, key)


async def lost_grants(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if an edit of a Zone takes a grant away, and name the records that are frozen as a result."""
    for old, new in (each.versions for each in evidence.effects if each.versions):
        if old.spec.allowed_record_sets != new.spec.allowed_record_sets:
            from dns_api.operations.change.lost_grants import describe_lost_grants  # Loads RE2.

            async for text in describe_lost_grants(evidence.reader, old, new):
                yield Concern(text)


async def guarded_zones(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the change guard is predicted to block the change until the user confirms it separately."""
    for domain in evidence.prediction.guarded:
        yield Concern(f"the change guard will block this change to {domain} until you confirm it")


async def private_data(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if a public Zone is predicted to get private addresses or names that the user did not enter for it."""
    for text in evidence.prediction.exposures:
        yield Concern(text, Severity.EXPOSURE)
    if evidence.prediction.is_partial:
        yield Concern("the preview is partial: you cannot list all related Zones, whose records may change too")


async def earlier_credentials(evidence: Evidence) -> AsyncIterator[Concern]:
    """Name the keys and tokens that get access to a new Zone, because they were made for an earlier one of its name."""
    created = {each.zone.key for each in evidence.having(Fate.CREATED)}
    for each in (await list_credentials(evidence.reader, created)).found:
        problem = f"{each} already exists for Zone {each.zone}, and gets access to the new zone"
        yield Concern(f"{problem}; if it should not, run `{each.revoke_command}`")


async def beyond_undo(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if the history will not have all that is needed to undo a change."""
    for effect in evidence.having(Fate.KEPT, Fate.CREATED):
        if not fits_in_history(effect.changes):
            problem = f"this change is too large for the history of {effect.zone.domain}, so it cannot be undone"
            yield Concern(f"{problem}; save a backup first, or make it in parts")
        hidden = [
            each
            for each in effect.changes
            if each.old and each.old.disabled and each.old.key.namespace != effect.zone.key.namespace
            if each.new is None or (each.new.disabled and each.new.manifest != each.old.manifest)
        ]
        if hidden:
            cause = "because the history does not keep disabled records outside the Zone's namespace"
            yield Concern(f"the change to {_list_changes(hidden)} cannot be undone, {cause}")


CHECKS: Final[Sequence[Callable[[Evidence], AsyncIterator[Concern]]]] = (
    retained_records,
    name_server_addresses,
    hidden_records,
    names_of_parent,
    sources_of_other_views,
    wildcards_of_parent,
    likely_mistakes,
    proxy_changes,
    broken_records,
    unchecked_health,
    managed_records,
    public_reverse_zones,
    private_zones_on_public_servers,
    rejected_records,
    lost_grants,
    guarded_zones,
    private_data,
    earlier_credentials,
    beyond_undo,
)


async def run_checks(evidence: Evidence) -> list[Concern]:
    return [concern for check in CHECKS async for concern in check(evidence)]


def describe_override(subject: str, owner: Owner) -> str:
    """Return the warning for editing an object that `owner`, such as a GitOps tool, manages and may change back."""
    return f"{subject} is managed by {owner.name}, which may undo this change; {owner.hint}"
