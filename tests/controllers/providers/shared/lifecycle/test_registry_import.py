"""The import of external-dns's registry, with and without ownership tracking."""

from collections.abc import Collection
from dataclasses import replace
from typing import Any

import pytest

from controllers.api.zone_sources import HostnameFilter
from controllers.providers.shared.lifecycle import registry_import
from controllers.providers.shared.lifecycle.abilities import (
    PartialListing,
)
from controllers.providers.shared.lifecycle.errors import ProviderError
from controllers.providers.shared.lifecycle.events import IMPORTED, NOT_IMPORTED
from controllers.providers.shared.lifecycle.model import Item, Listing
from controllers.providers.shared.lifecycle.registry import Heir, find_imports
from controllers.providers.shared.lifecycle.registry_import import ImportState
from controllers.providers.shared.lifecycle.store import IMPORT_KEY, read_stored_zone
from controllers.providers.shared.ownership import ImportRegistry
from ownership.entry import TENANT_KEY
from ownership.errors import QuotaError
from ownership.naming import tenant_tag
from tests.controllers.providers.shared.lifecycle.external_dns import (
    WWW,
    Mode,
    answers,
    imported,
    in_both_modes,
    registered,
    request,
    unconnected,
)
from tests.controllers.providers.shared.lifecycle.fake import (
    ADDRESS,
    CODEC,
    DOMAIN,
    OTHER_ADDRESS,
    TARGET,
    Record,
    a,
    cname,
    item,
    mark_unmanageable,
)
from tests.controllers.providers.shared.lifecycle.harness import Cluster, zone_class
from tests.controllers.providers.shared.lifecycle.tracked_zone import (
    ME,
    ORIGIN,
    OTHER,
    OTHER_TEAM,
    SHOP,
    TRACKED,
    check_drift,
    entry,
    listed,
    lose_pages,
    publish_as,
    run_for,
    state_of,
    status,
)

GRANTED_OTHER_TEAM: dict[str, Any] = {**OTHER_TEAM, "may_adopt": True}


def rebuild(cluster: Cluster) -> None:
    cluster.manifest["status"] = {}
    cluster.restart()


ASSIGNED: dict[str, Any] = {"takeovers": {WWW.name: "blog"}}
GONE: dict[str, Any] = {"is_absent": lambda resource: resource == "ingress/shop/web"}


@pytest.mark.parametrize(
    ("entries", "settings", "heir"),
    [
        ([registered()], {}, Heir("shop", True)),
        ([registered("www")], {}, Heir("shop", True)),
        ([registered(), registered("www", resource="ingress/old/web")], {}, Heir("shop", True)),
        ([registered("k8s.a-www")], {"txtPrefix": "K8s."}, Heir("shop", True)),
        ([registered("www-a")], {"txtSuffix": "-%{record_type}"}, Heir("shop", True)),
        ([registered()], {"txtPrefix": "k8s."}, None),
        ([registered(owner="default")], {"ownerID": "default"}, Heir("shop", False)),
        ([registered(), registered(owner="other")], {}, None),
        ([registered(), registered(resource="ingress/blog/web")], {}, Heir("", True)),
        ([registered(resource="node/one")], {}, Heir("", True)),
        ([registered(resource=f"ingress/{'x' * 64}/web")], {}, Heir("", True)),
        ([registered(), registered("a-a-www")], {}, None),  # Both are the entries of the host a-www.
        ([registered(), registered("a-a-www", resource="ingress/blog/web")], {}, Heir("shop", True)),
        ([], {}, None),
        ([], ASSIGNED, None),
        ([registered()], ASSIGNED | GONE, Heir("blog", True)),
        ([registered()], GONE, Heir("shop", True, is_abandoned=True)),
        ([registered(), registered(resource="ingress/shop/second")], GONE, Heir("shop", True)),
        ([registered(owner="default")], {"ownerID": "default", **GONE}, Heir("shop", False, is_abandoned=True)),
        ([registered(resource="")], ASSIGNED, Heir("blog", True)),
        ([registered(owner="other")], ASSIGNED, None),
        ([registered("www"), registered("txt-www")], {}, Heir("shop", True)),
    ],
)
def test_entries_decide_the_heir(entries: list[Record], settings: dict[str, Any], heir: Heir | None) -> None:
    options = {name: value for name, value in settings.items() if name in (ASSIGNED | GONE)}
    registry = ImportRegistry.model_validate(
        {"ownerID": "prod"} | {name: settings[name] for name in settings.keys() - options}
    )
    mail = Record("mail", "1 mail.test", type="MX")
    assert find_imports(CODEC, [WWW, mail, *entries], [registry], **options) == ({WWW.id: heir} if heir else {})


@in_both_modes
@pytest.mark.parametrize("wanted", [a(**SHOP), a("www", OTHER_ADDRESS, tenant_namespace="shop"), cname(**SHOP)])
def test_record_waits_for_its_namespace_which_then_controls_it(mode: Mode, wanted: Item) -> None:
    cluster = imported(mode)
    cluster.restart()
    run_for(cluster, 2000)
    assert (cluster.service.batches, cluster.zone_condition.reason) == ([], "Programmed")
    assert request(cluster, wanted) == "Programmed"
    assert answers(cluster) == list(wanted.desired)
    assert len(cluster.service.batches) <= 1

    cluster.apply(replace(wanted, source=wanted.source.model_copy(update={"deletion_requested": True})))
    assert cluster.service.records == []
    assert cluster.events.count(("zone", IMPORTED)) == 1


@in_both_modes
@pytest.mark.parametrize("competitor", [OTHER_TEAM, GRANTED_OTHER_TEAM, {}])
def test_other_namespace_gets_nothing_at_the_name(mode: Mode, competitor: dict[str, Any]) -> None:
    cluster = imported(mode)
    beside = item("v6", name="www", type="AAAA", aaaa={"addresses": ["2001:db8::1"]}, **competitor)
    for wanted in (beside, cname("alias", name="www", **competitor), a(**competitor)):
        assert request(cluster, wanted) == "ProviderConflict"
    cluster.apply(a(deleting=True, **competitor))
    assert cluster.service.batches == []
    assert request(cluster, a(**SHOP)) == "Programmed"


@in_both_modes
def test_explicit_adoption_overrides_the_heir(mode: Mode) -> None:
    assert request(imported(mode), a(adoption={}, **GRANTED_OTHER_TEAM)) == "Programmed"


@in_both_modes
def test_record_without_a_namespace_needs_a_grant(mode: Mode) -> None:
    cluster = imported(mode, WWW, registered(resource=""))
    assert request(cluster, a(**SHOP)) == "ProviderConflict"
    assert request(cluster, a(**GRANTED_OTHER_TEAM)) == "Programmed"


@in_both_modes
def test_record_of_the_default_owner_is_taken_only_with_its_targets(mode: Mode) -> None:
    cluster = imported(mode, owner="default")
    for wanted in (a("other", OTHER_ADDRESS, name="www", **SHOP), cname("alias", name="www", **SHOP), a(**OTHER_TEAM)):
        assert request(cluster, wanted) == "ProviderConflict"
    assert (cluster.service.batches, listed(cluster)) == ([], set())
    assert request(cluster, a(**SHOP)) == "Programmed"


@in_both_modes
def test_later_entry_counts_for_nothing(mode: Mode) -> None:
    cluster = imported(mode, WWW)
    cluster.service.records.append(registered())
    cluster.restart()
    assert request(cluster, a(**SHOP)) == "ProviderConflict"


@in_both_modes
def test_record_that_was_changed_afterwards_is_not_ours(mode: Mode) -> None:
    cluster = imported(mode)
    cluster.service.records[0] = replace(WWW, value=OTHER_ADDRESS)
    assert request(cluster, a(**SHOP)) == "ProviderConflict"


@pytest.mark.parametrize(
    ("tenant", "address", "reason"),
    [
        (SHOP, ADDRESS, "Programmed"),
        (GRANTED_OTHER_TEAM, ADDRESS, "ProviderConflict"),
        (SHOP, ORIGIN, "ProviderConflict"),
    ],
)
def test_retained_record_waits_for_its_namespace_without_tracking(tenant: Any, address: str, reason: str) -> None:
    cluster = imported({})
    cluster.zone_class = zone_class(recordDeletionPolicy="Retain", zoneDeletionPolicy="Retain")
    cluster.apply(a(**SHOP))
    cluster.apply(a(deleting=True, **SHOP))
    cluster.restart()
    cluster.service.records[0] = replace(WWW, value=address)
    assert request(cluster, a("again", OTHER_ADDRESS, name="www", **tenant)) == reason


def test_record_is_inherited_once() -> None:
    cluster = imported({})
    cluster.apply(a(**SHOP))
    cluster.declare(a(deleting=True, **SHOP))
    cluster.reconcile()
    cluster.service.records.append(WWW)
    assert request(cluster, a("again", name="www", **SHOP)) == "ProviderConflict"


@pytest.mark.parametrize(("listings", "reason"), [(1, "Programmed"), (2, "ProviderConflict")])
def test_record_is_forgotten_after_two_listings_without_it(listings: int, reason: str) -> None:
    cluster = imported({})
    cluster.service.records.remove(WWW)
    for _ in range(listings):
        check_drift(cluster)
    cluster.service.records.append(WWW)
    assert request(cluster, a(**SHOP)) == reason


@pytest.mark.parametrize("incomplete", [0, 1])
def test_failed_and_incomplete_listings_lose_nothing(incomplete: int) -> None:
    cluster = unconnected(TRACKED)
    for number in range(2):
        cluster.service.failures["list_records"] = ProviderError("Unavailable.")
        cluster.reconcile(60)
        cluster.service.records = [WWW] if number == incomplete else [WWW, registered()]
        cluster.reconcile(60)
    assert request(cluster, a(**SHOP)) == "Programmed"


class CrashError(Exception):
    pass


@in_both_modes
@pytest.mark.parametrize("writes", range(1, 6))
def test_import_survives_a_crash_before_any_write(mode: Mode, writes: int, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = unconnected(mode)
    patch = cluster._patch

    async def crash(*args: Any, **options: Any) -> dict[str, Any]:
        if len(cluster.writes) == writes:
            raise CrashError
        return await patch(*args, **options)

    with monkeypatch.context() as crashing:
        crashing.setattr(cluster, "_patch", crash)
        cluster.restart()
        with pytest.raises(CrashError):
            request(cluster, a("www", OTHER_ADDRESS, **SHOP))
    cluster.restart()
    assert request(cluster, a("www", OTHER_ADDRESS, **SHOP)) == "Programmed"


def test_status_lists_a_record_before_its_values_change(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = imported({}, WWW, Record("second", OTHER_ADDRESS), registered())

    async def crash(*_: object) -> None:
        raise CrashError

    monkeypatch.setattr(cluster.service, "apply", crash)
    with pytest.raises(CrashError):
        request(cluster, a(**SHOP))
    result = cluster.entry()
    assert result is not None
    assert result.has_records


@pytest.mark.parametrize(("address", "stored"), [(ADDRESS, ADDRESS), (ORIGIN, "(proxied)")])
def test_rebuilt_cluster_recovers_from_the_snapshot_instead_of_the_registry(address: str, stored: str) -> None:
    cluster = imported(TRACKED, Record("www", address), registered(), Record("sso", name=f"sso.{DOMAIN}"))
    assert (listed(cluster), status(cluster).removal_token) == ({f"www {stored}"}, None)
    cluster.service.records.append(registered("a-sso"))
    rebuild(cluster)
    assert request(cluster, a("sso", **SHOP)) == "ProviderConflict"
    assert request(cluster, a(**OTHER_TEAM)) == "ProviderConflict"
    assert request(cluster, a("www", OTHER_ADDRESS, **SHOP)) == "Programmed"


def test_damaged_snapshot_also_prevents_a_second_import() -> None:
    cluster = imported(TRACKED)
    lose_pages(cluster, ME)
    rebuild(cluster)
    assert request(cluster, a(**SHOP)) == "ProviderConflict"


def test_records_are_taken_and_edited_in_a_zone_without_room_for_a_snapshot(monkeypatch: pytest.MonkeyPatch) -> None:
    async def refuse(*_: object, **__: object) -> None:
        raise QuotaError("full")

    monkeypatch.setattr("ownership.publish.Publisher.update", refuse)
    cluster = imported(TRACKED)
    cluster.restart()
    assert request(cluster, a(**SHOP)) == "Programmed"
    request(cluster, a("www", OTHER_ADDRESS, observed_generation=2, **SHOP))
    assert (answers(cluster), cluster.events.count(("zone", IMPORTED))) == ([OTHER_ADDRESS], 1)


@pytest.mark.parametrize("is_imported", [False, True])
def test_listing_that_the_backend_doubts_decides_nothing(is_imported: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    async def list_nothing(*_: object) -> Listing:
        return Listing([], unverified_sets=[(WWW.name, WWW.type)])

    cluster = imported({}) if is_imported else unconnected({})
    with monkeypatch.context() as doubting:
        doubting.setattr(cluster.service, "list_records", list_nothing)
        run_for(cluster, 2000 if is_imported else 20)
    assert request(cluster, a(**SHOP)) == "Programmed"


def test_result_is_saved_before_the_first_snapshot() -> None:
    cluster = imported(TRACKED, owner="default")
    before_tracking = [each for each in cluster.writes if each.status.zone and not each.status.zone.ownership]
    cluster.manifest["status"] = before_tracking[-1].status.dump()
    cluster.restart()
    assert request(cluster, a(**SHOP)) == "Programmed"


def test_adoption_without_the_right_to_it_overrides_nothing() -> None:
    assert request(imported({}), a(adoption={}, tenant_namespace="rival")) == "ProviderConflict"


def test_released_entries_do_not_return() -> None:
    cluster = imported(TRACKED)
    publish_as(cluster, ME)
    check_drift(cluster)
    assert listed(cluster) == set()


def test_record_that_one_item_takes_is_not_deleted_for_another() -> None:
    cluster = imported({})
    cluster.apply(a(**SHOP), cname("alias", name="www", **SHOP))
    assert cluster.service.batches == []


def test_reading_other_names_forgets_no_record() -> None:
    async def list_names(_zone: object, names: Collection[str], _expected: object) -> Listing:
        return Listing([each for each in cluster.service.records if each.name in names])

    cluster = imported({})
    cluster.service.more_abilities["partial_listing"] = PartialListing(list_names, records_per_page=100)
    cluster.restart()
    cluster.settle()
    assert request(cluster, a("other", **SHOP)) == "Programmed"
    assert request(cluster, a(**SHOP)) == "Programmed"


def test_record_that_another_owner_lists_is_neither_listed_nor_changed() -> None:
    cluster = unconnected(TRACKED)
    publish_as(cluster, OTHER, entry(OTHER))
    assert request(cluster, a("www", OTHER_ADDRESS, **SHOP)) == "ProviderConflict"
    assert (answers(cluster), listed(cluster)) == ([ADDRESS], set())


def test_zone_that_is_connected_already_imports_nothing_and_says_so() -> None:
    cluster = unconnected({})
    importing, cluster.zone_class = cluster.zone_class, zone_class()
    cluster.settle()
    cluster.zone_class = importing
    assert request(cluster, a(**SHOP)) == "ProviderConflict"
    assert cluster.events.count(("zone", NOT_IMPORTED)) == 1


@pytest.mark.parametrize(("text", "reason"), [(registered().value, "ProviderInvalidRequest"), ("text", "Programmed")])
def test_record_set_cannot_write_an_entry(text: str, reason: str) -> None:
    assert request(imported({}), item("a-sso", type="TXT", txt={"values": [text]}, **GRANTED_OTHER_TEAM)) == reason


@in_both_modes
def test_legacy_entry_beside_a_cname_does_not_block_its_edit(mode: Mode) -> None:
    cluster = imported(mode, Record("www", "old.example.net", type="CNAME"), registered("www"))
    assert (request(cluster, cname(**SHOP)), answers(cluster)) == ("Programmed", [TARGET])


@in_both_modes
def test_addresses_stay_if_a_legacy_entry_excludes_their_cname(mode: Mode) -> None:
    cluster = imported(mode, WWW, registered("www"))
    assert (request(cluster, cname(**SHOP)), cluster.service.batches) == ("ProviderConflict", [])


def test_largest_namespace_is_cut_when_the_status_is_full(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(registry_import, "MAX_STATE_BYTES", 200)
    hosts = [Record(f"h{number}", name=f"h{number}.{DOMAIN}") for number in range(20)]
    entries = [registered(f"a-{each.id}", resource="ingress/rival/web") for each in hosts]
    cluster = imported({}, *hosts, *entries, WWW, registered())
    assert ("zone", NOT_IMPORTED) in cluster.events
    assert request(cluster, a(**SHOP)) == "Programmed"


@pytest.mark.slow
def test_thousands_of_names_take_three_listings_and_little_status() -> None:
    hosts = [Record(f"h{number}", name=f"h{number}.{DOMAIN}") for number in range(3000)]
    cluster = imported(TRACKED, *hosts, *(registered(f"a-{each.id}") for each in hosts))
    state = ImportState.model_validate(read_stored_zone(cluster.unit.status).state[IMPORT_KEY])
    assert len(state.to_heirs()) == len(listed(cluster)) == len(hosts)
    assert len(state.model_dump_json()) < 14 * len(hosts)
    assert cluster.service.calls.count("list_records") == 3


PROD = [ImportRegistry(owner_id="prod")]


def test_names_outside_the_sources_are_not_imported() -> None:
    assert find_imports(CODEC, [WWW, registered()], PROD, HostnameFilter(exclude=("www.*",))) == {}


def test_unmanageable_record_is_not_imported(monkeypatch: pytest.MonkeyPatch) -> None:
    mark_unmanageable(monkeypatch, WWW)
    assert find_imports(CODEC, [WWW, registered()], PROD) == {}


def test_legacy_entry_does_not_cover_ipv6_addresses() -> None:
    assert find_imports(CODEC, [Record("v6", "2001:db8::1", type="AAAA"), registered("www")], PROD) == {}


def test_takeover_changes_the_heir_only_of_the_addresses_at_its_name() -> None:
    mail, api = Record("mail", "1 mail.test", type="MX"), Record("api", name=f"api.{DOMAIN}")
    heirs = find_imports(CODEC, [mail, api, registered("mx-www"), registered("a-api")], PROD, **ASSIGNED)
    assert heirs == dict.fromkeys(("mail", "api"), Heir("shop", is_proven=True))


def test_first_snapshot_names_the_tenant_of_an_imported_record() -> None:
    assert [each.get(TENANT_KEY) for each in state_of(imported(TRACKED)).exact_entries] == [tenant_tag(DOMAIN, "shop")]


def test_first_snapshot_hides_the_other_family_of_a_proxied_origin() -> None:
    records = Record("v4", ORIGIN), Record("v6", "2001:db8::1", type="AAAA"), registered("aaaa-www")
    (only,) = listed(imported(TRACKED, *records))
    assert "2001:db8::1" not in only


@in_both_modes
def test_new_repeat_token_imports_once_more(mode: Mode) -> None:
    cluster = imported(mode, Record("other", name=f"other.{DOMAIN}"))
    cluster.service.records += [WWW, registered()]
    cluster.zone_class = zone_class(ownership=mode, importRegistries=[{"ownerID": "prod", "repeatTokens": ["again"]}])
    assert request(cluster, a(**SHOP)) == "Programmed"
    assert cluster.events.count(("zone", IMPORTED)) == 2


def test_import_that_is_cancelled_is_no_longer_due() -> None:
    cluster = unconnected({})
    cluster.reconcile()
    cluster.zone_class = zone_class()
    assert request(cluster, a("new")) == "Programmed"


def test_namespace_without_any_room_is_not_saved(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(registry_import, "MAX_STATE_BYTES", 1)
    assert ImportState().with_heirs({"digest": Heir("shop", is_proven=True)}).waiting == ()


def test_entry_that_a_record_set_wrote_before_the_import_can_be_deleted() -> None:
    forged: dict[str, Any] = {"type": "TXT", "txt": {"values": [registered().value]}}
    cluster = Cluster()
    cluster.apply(item("text", **forged))
    cluster.zone_class = zone_class(importRegistries=[{"ownerID": "prod"}])
    cluster.apply(item("text", deletion_requested=True, **forged))
    assert cluster.names == []


def test_zone_without_registries_neither_saves_nor_announces_an_import() -> None:
    cluster = Cluster(ownership=TRACKED, recordDeletionPolicy="Retain")
    cluster.apply(a())
    cluster.apply(a(deleting=True))
    assert all(IMPORT_KEY not in read_stored_zone(each.status).state for each in cluster.writes)
    assert ("zone", NOT_IMPORTED) not in cluster.events
