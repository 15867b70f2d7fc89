"""The table of promises and paths. Every cell is a test, unless it has a reason here why it does not apply or adds nothing."""

from collections.abc import Iterable
from typing import Final

from controllers.apps.source.gateway_plan import ROUTE_SOURCES
from tests.simulator.backends import BACKENDS
from tests.simulator.paths import PATHS, SOURCES
from tests.simulator.promises import PROMISES

type Cell = tuple[str, str]
"""The names of a promise and of a path."""

_SOURCES: Final = tuple(each.name for each in SOURCES)
_ROUTES: Final = (*ROUTE_SOURCES.values(), "listenerset")
_PROVIDERS: Final = tuple(BACKENDS)
_WRITERS: Final = tuple(name for name in PATHS if name not in _PROVIDERS)
_TENANT_RULES: Final = (
    "grants_apply",
    "hostname_has_one_owner",
    "delegation_hides_nothing",
    "frozen_records_stay",
    "eviction_applies",
    "eviction_is_not_delayed",
    "budgets_apply",
    "foreign_records_are_untouched",
)


def _cells(promises: str | Iterable[str], paths: str | Iterable[str], reason: str) -> dict[Cell, str]:
    promises, paths = ([each] if isinstance(each, str) else list(each) for each in (promises, paths))
    return {(promise, path): reason for promise in promises for path in paths}


NOT_APPLICABLE: Final[dict[Cell, str]] = {
    **_cells(_TENANT_RULES, "import", "An import writes only to a Zone in the user's own namespace."),
    **_cells(
        ("hostname_has_one_owner", "delegation_hides_nothing", "foreign_records_are_untouched"),
        "secondary",
        "All records of a secondary zone belong to the namespace of its Zone.",
    ),
    **_cells(
        ("eviction_applies", "eviction_is_not_delayed", "budgets_apply"),
        "secondary",
        "They apply to RecordSets, and a secondary zone has none.",
    ),
    **_cells(
        ("source_shows_its_state", "blocked_manager_says_so"),
        (each for each in PATHS if each not in _SOURCES or each == "endpointrecordset"),
        "The author writes a DNS object or runs a command, and gets the result from that.",
    ),
    **_cells(
        "failing_controller_says_so",
        (each for each in _WRITERS if each != "recordset"),
        "The controllers of a zone are the same, whatever wrote the RecordSet.",
    ),
    **_cells("route_follows_each_parent", (each for each in PATHS if each not in _ROUTES), "Only a route has parents."),
    **_cells(
        "lost_address_is_announced",
        (each for each in PATHS if each not in ("service", "ingress", *_ROUTES)),
        "The path does not take its address from the status of a load balancer.",
    ),
    **_cells("disabled_record_is_not_served", _SOURCES, "A source restores the spec of its RecordSets."),
    **_cells("disabled_record_is_not_served", ("secondary", "external"), "The records are written elsewhere."),
    **_cells(
        "disabled_record_is_not_served",
        ("import", "rollback", "restore"),
        "They write ordinary RecordSets. tests/dns_api/cli/record/test_command_edits.py runs commands on a disabled one.",
    ),
    **_cells(
        "generated_record_goes_with_its_namespace",
        (each for each in PATHS if each not in _SOURCES),
        "Deletion protection applies to the records that no source generates.",
    ),
    **_cells("uninstall_keeps_the_records", _WRITERS, "The built-in name servers go with the installation."),
    **_cells("ordinary_change_is_quiet", "secondary", "No source can publish in a secondary zone."),
    **_cells("ordinary_change_is_quiet", "external", "Every change asks an operator to act."),
    **_cells("edit_leaves_no_gap", "reverse", "The old and the new address have separate PTR records."),
    **_cells("edit_leaves_no_gap", "external", "An operator changes the records, one at a time."),
    **_cells("records_move_with_their_zone", "secondary", "A secondary zone has no RecordSets, and cannot move."),
    **_cells(
        "records_move_with_their_zone",
        ("reverse", "delegation", "rollback", "restore", "import"),
        "The path's own set-up expects the zone at its first place. Generated runs use it on moved zones.",
    ),
    **_cells("programmed_is_true", "secondary", "A transferred record has no object that could report it."),
    **_cells("signed_zone_validates", "secondary", "The primary signs a secondary zone."),
    **_cells(
        "delegation_hides_nothing",
        (*(each for each in _SOURCES if each != "dnsendpoint"), "dyndns"),
        "The path publishes only addresses.",
    ),
    **_cells("adoption_needs_permission", _WRITERS, "The hosted provider has no zones that exist without a Zone."),
    **_cells("adoption_needs_permission", "external", "The provider never changes a zone."),
    **_cells(("foreign_records_are_untouched", "eviction_applies"), "external", "The provider never changes a record."),
    **_cells(
        ("two_owners_share_a_name", "registry_is_imported_once", "altered_record_stays_ours"),
        (*_WRITERS, "external"),
        "The rule belongs to the providers that write to another service, whatever wrote the RecordSet.",
    ),
    **_cells(
        ("refused_record_delays_no_other", "refused_zone_delays_no_other", "revoked_permission_costs_few_requests"),
        (*_WRITERS, "external"),
        "Only a provider that writes to another service can be refused, whatever wrote the RecordSet.",
    ),
    **_cells("signed_zone_validates", _PROVIDERS, "Only hosted zones are signed by dns-api."),
    **_cells("signed_zone_validates", "reverse", "A reverse zone is signed like any hosted zone, whatever it derives."),
    **_cells("signed_zone_validates", "included", "A view is signed like any hosted zone, whatever it includes."),
    **_cells(
        "stale_server_delays_no_update",
        (each for each in PATHS if each not in ("update", "dyndns", "powerdns")),
        "Only the gateway must answer before a stale server has left its Service.",
    ),
    **_cells("isolated_server_blocks_nothing", _PROVIDERS, "The provider does not use the built-in name servers."),
    **_cells(
        "copy_follows_its_primary",
        (each for each in PATHS if each != "secondary"),
        "Only a secondary zone has a primary.",
    ),
    **_cells(
        "blind_checker_changes_nothing",
        (each for each in PATHS if each not in ("recordset", "rfc2136")),
        "A health check belongs to the RecordSet, whoever writes it. One provider stands for all that share the lifecycle.",
    ),
    **_cells(
        "adjusted_ttl_is_accepted",
        (each for each in PATHS if each not in ("rfc2136", "webhook")),
        "The TTLs that the provider accepts are known. test_ttls.py combines a webhook with other writers.",
    ),
    **_cells(
        "keyed_view_is_programmed",
        (each for each in PATHS if each != "rfc2136"),
        "No other provider has a key that selects a view.",
    ),
    **_cells(
        "later_parent_changes_nothing",
        (each for each in PATHS if each != "recordset"),
        "The rule compares Zones, and every writer's DS record is a RecordSet.",
    ),
    **_cells(
        ("isolated_server_leaves_its_service", "servers_stay_ready_without_the_api"),
        (each for each in PATHS if each != "recordset"),
        "Readiness belongs to the server, however its records are written.",
    ),
    **_cells(
        "server_group_never_changes",
        (each for each in PATHS if each != "recordset"),
        "The group belongs to the zone, however its records are written.",
    ),
    **_cells(
        "include_stays_with_its_view",
        (each for each in PATHS if each != "rfc2136"),
        "The rule compares Zones. One provider stands for all, and leaves both server groups to the included Zone.",
    ),
    **_cells("disabled_record_is_not_served", "delegation", "The controller restores the spec of its RecordSets."),
    **_cells(
        "signed_zone_validates",
        "delegation",
        "The path's parent is not hosted, so dns-api does not sign it. test_delegation.py follows the DS records.",
    ),
    **_cells(
        ("adoption_needs_permission", "adjusted_ttl_is_accepted", "keyed_view_is_programmed"),
        "delegation",
        "The script checks objects that it writes itself. The rfc2136 path runs it on the same provider.",
    ),
    **_cells(
        "isolated_server_blocks_nothing",
        "delegation",
        "The script asks a built-in name server, and the path's parent is not on one.",
    ),
}

# The smallest installation publishes an Ingress to Route 53, so a script must apply to both.
NOT_APPLICABLE.update(
    {
        (promise, "one-pod"): reason
        for (promise, path), reason in NOT_APPLICABLE.items()
        if path in ("ingress", "route53")
    }
)
del NOT_APPLICABLE["source_shows_its_state", "one-pod"]
del NOT_APPLICABLE["generated_record_goes_with_its_namespace", "one-pod"]

_DEPEND_ON_THE_KIND: Final = (
    "edit_leaves_no_gap",  # Publication and edit.
    "source_shows_its_state",  # The tenant of an object, and the Events about conflicts, revoked grants and evictions.
    "rejected_object_has_no_effect",  # The metadata that a source reads.
    "route_follows_each_parent",
    "delegation_hides_nothing",  # Types other than addresses.
    "everything_converges",  # Deletion, and a restart while the kind's informers are still loading.
    "generated_record_goes_with_its_namespace",
)
_CONCERN_STORED_RECORD_SETS: Final = (
    "audit_follows_what_is_published",
    "eviction_is_not_delayed",
    "programmed_is_true",
)
_CONCERN_THE_MANAGERS: Final = ("deposed_leader_writes_nothing", "signed_zone_validates")
_CONCERN_THE_SERVERS: Final = (
    "isolated_server_blocks_nothing",
    "private_data_stays_in_its_view",
    "records_move_with_their_zone",
)

REPEATED: Final[dict[Cell, str]] = {
    **_cells(
        (each for each in PROMISES if each not in (*_DEPEND_ON_THE_KIND, *_TENANT_RULES)),
        "one-pod",
        "Admission has no part in this, so `ingress` and `route53` run the same code.",
    ),
    **_cells(
        (each for each in PROMISES if each not in _DEPEND_ON_THE_KIND),
        (each for each in _SOURCES if each not in ("ingress", "endpointrecordset")),
        "All kinds share one controller and one writer of EndpointRecordSets, so Ingress stands for them.",
    ),
    **_cells(
        (*_CONCERN_STORED_RECORD_SETS, *_CONCERN_THE_MANAGERS, *_CONCERN_THE_SERVERS),
        ("dyndns", "powerdns"),
        "The gateway turns the request into a dynamic update, and then writes and waits as it does for `update`.",
    ),
    **_cells(
        (
            *_CONCERN_STORED_RECORD_SETS,
            *_CONCERN_THE_MANAGERS,
            *_CONCERN_THE_SERVERS,
            "disabled_record_is_not_served",
            "edit_leaves_no_gap",
        ),
        "token",
        "A token only authorizes the request. The stored RecordSet is that of `recordset`.",
    ),
    **_cells(
        _CONCERN_STORED_RECORD_SETS,
        ("import", "rollback", "restore"),
        "The command leaves an ordinary RecordSet, as on `recordset`.",
    ),
    **_cells(
        _CONCERN_THE_MANAGERS,
        ("import", "rollback"),
        "Unlike a restore, the command touches neither the managers' Lease nor the DNSSEC keys.",
    ),
    **_cells(
        (
            "rejected_object_has_no_effect",
            "grants_apply",
            "budgets_apply",
            "private_data_stays_in_its_view",
            "audit_follows_what_is_published",
        ),
        (each for each in _PROVIDERS if each != "rfc2136"),
        "The core decides this, and the provider never sees the record. One provider stands for all.",
    ),
}
"""Cells that run the same product code as a cell of another path. Only `make test-endurance` runs them."""

FAST: Final = {
    (promise, "recordset")
    for promise in (
        *_TENANT_RULES,
        "rejected_object_has_no_effect",
        "private_data_stays_in_its_view",
        "programmed_is_true",
        "edit_leaves_no_gap",
        "acknowledged_write_survives",
    )
}
"""The cells that `make test` runs. The others are slow tests."""

WRITERS: Final = {
    "dns_api/cli/console/pages.py": "recordset",
    "dns_api/cli/objects/describe.py": "recordset",
    "dns_api/operations/diagnose/audit.py": "recordset",
    "dns_api/operations/read/reader.py": "recordset",
    "dns_api/operations/read/held.py": "recordset",
    "dns_api/operations/change/mass_deletion.py": "recordset",
    "dns_api/operations/change/records.py": "recordset",
    "dns_api/operations/change/builder.py": "import",
    "dns_api/operations/history/planner.py": "rollback",
    "dns_api/operations/history/release.py": "rollback",
    "dns_api/operations/zones/removed_records.py": "recordset",
    "dns_api/operations/zones/split.py": "recordset",
    "dns_api/operations/zones/undelete.py": "recordset",
    "controllers/apps/endpoint/writer.py": "endpointrecordset",
    "controllers/apps/update/writer.py": "update",
    "controllers/derived/records.py": "included",
}
"""The modules that build or write RecordSets, and the path that covers each. Those of `recordset` write ordinary
RecordSets with the permissions of their user.
"""

EXPECTED_FAILURES: Final[dict[Cell, str]] = {}
"""Known faults. Their tests must fail."""
