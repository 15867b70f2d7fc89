"""Tests for cross-namespace grants and the confidentiality of denial messages."""

import re
from typing import Any
from unittest.mock import Mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.api.condition import ConditionResult, ConditionStatus, Reason
from controllers.api.grant_advice import NAME_DENIED, NAMESPACE_DENIED, TYPE_DENIED
from controllers.core.state.grant import (
    CLASS_DENIED,
    evaluate_grants,
    evaluate_record_set_grant,
    evaluate_zone_grant,
    is_certificate_issuer,
)
from controllers.core.webhook.claims import validate_grants
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from lib.base.field import Field
from tests.controllers.core.build import inputs, record_set, zone, zone_class

LABELS = {"team": "web", "tier": "front"}
GRANTED = {"matchLabels": {"team": "web"}}
TENANT_MESSAGES = {NAMESPACE_DENIED, NAME_DENIED, TYPE_DENIED}


def grant(pattern: str, *types: str, selector: Any = None) -> dict[str, Any]:
    records = [{"name": {"pattern": pattern}, "types": list(types or ("A",))}]
    return {"namespaces": {"selector": GRANTED if selector is None else selector}, "records": records}


def validate(owner: str, *grants: dict[str, Any], labels: dict[str, str] | None = None, **spec: Any) -> ConditionResult:
    claim = record_set("claim", owner, namespace="other", **spec)
    here = zone(allowedRecordSets=list(grants))
    return evaluate_record_set_grant(claim, here, LABELS if labels is None else labels)


EVERYONE = {"namespaces": {"from": "All"}}


@pytest.mark.parametrize("owner", ["www", "api.pr-123", "1"])
def test_grant_for_all_namespaces_covers_hostnames(owner: str) -> None:
    assert validate(owner, EVERYONE, labels={}).accepted


@pytest.mark.parametrize("owner", ["@", "*", "*.apps", "_acme-challenge", "mail._domainkey"])
def test_grant_for_all_namespaces_leaves_out_names_that_affect_others(owner: str) -> None:
    assert validate(owner, EVERYONE).message == NAME_DENIED
    assert validate(owner, grant(".*") | EVERYONE).accepted


@pytest.mark.parametrize("record_type", ["NS", "MX", "TXT"])
def test_grant_for_all_namespaces_covers_only_the_types_of_hostnames(record_type: str) -> None:
    assert evaluate_grants(zone(allowedRecordSets=[EVERYONE]), {}, "www", record_type).message == TYPE_DENIED


@pytest.mark.parametrize("is_open", [False, True])
def test_open_grant_lists_no_name_and_delegates_nothing(is_open: bool) -> None:
    here = zone(allowedRecordSets=[grant("_acme-challenge.*", "TXT", "NS", "DS", "DNAME") | {"open": is_open}])
    name = "_acme-challenge.www"
    challenge = Mock(type="TXT")
    challenge.name = name
    assert evaluate_grants(here, LABELS, name, "TXT").accepted
    rights = [
        evaluate_grants(here, LABELS, name, "TXT", adopts=True).accepted,
        is_certificate_issuer(here, LABELS, challenge, "www"),
        *(evaluate_grants(here, LABELS, name, each).accepted for each in ("NS", "DS", "DNAME")),
    ]
    assert rights == [not is_open] * 5


@pytest.mark.parametrize(
    ("entry", "path"),
    [
        (EVERYONE | {"open": False}, "grants[0].open"),
        (grant(".*", "A", "NS") | {"open": True}, "grants[0].records[0].types[1]"),
    ],
)
def test_admission_rejects_an_open_field_that_would_be_ignored(entry: dict[str, Any], path: str) -> None:
    assert [each.field for each in validate_grants(Field("grants", [entry]))] == [path]


@pytest.mark.parametrize("incomplete", [grant(".*") | {"namespaces": {}}, {"namespaces": {"selector": GRANTED}}])
def test_incomplete_grant_that_bypassed_admission_grants_nothing(incomplete: dict[str, Any]) -> None:
    assert not validate("www", incomplete).accepted


NEAR_MISSES = [
    ("www", "wwww"),
    ("www", "www.evil"),
    ("www", "evil.www"),
    ("www", "w"),
    ("a|b", "ab"),
    ("a|b.c", "a.c"),
    ("^a|b$", "axb"),
    ("^a|b$", "ab"),
    ("(?m)^www$", "www.a"),
    ("(?i)", "www"),
    ("(?i)www", "ww"),
    ("", "www"),
    ("$", "www"),
    (".*[.]team", "team"),
    ("[^.]+", "a.b"),
    ("\\*", "www"),
    ("[a-z]+", "*"),
    ("@", "www"),
    (".", "www"),
    ("\\Qwww.a\\E", "wwwxa"),
    ("(?P<x>www)", "www.www"),
]


@pytest.mark.parametrize(("pattern", "owner"), NEAR_MISSES)
def test_partial_pattern_match_is_denied(pattern: str, owner: str) -> None:
    assert validate(owner, grant(pattern)).message == NAME_DENIED


@pytest.mark.parametrize(
    ("pattern", "owner"),
    [
        ("www", "www"),
        ("a|b.c", "a"),
        ("a|b.c", "b.c"),
        ("^a|b$", "a"),
        (".*", "*"),
        (".*", "@"),
        ("[*]([.].+)?", "*.a"),
        ("(?i)WWW", "www"),
        ("$|www", "www"),
    ],
)
def test_full_pattern_match_is_granted(pattern: str, owner: str) -> None:
    assert validate(owner, grant(pattern)).accepted


def test_separate_grants_are_not_combined() -> None:
    other = {"matchLabels": {"team": "mail"}}
    assert validate("mx", grant("www"), grant("mx", selector=other)).message == NAME_DENIED
    assert validate("www", grant("www", "TXT"), grant("mx", "A")).message == TYPE_DENIED


@pytest.mark.parametrize(
    "selector",
    [
        {},
        {"matchLabels": {}},
        {"matchExpressions": []},
        {"matchLabels": {"team": "web", "absent": ""}},
        {"matchLabels": {"team": "web"}, "matchExpressions": [{"key": "tier", "operator": "DoesNotExist"}]},
        {"matchExpressions": [{"key": "team", "operator": "In", "values": ["WEB", "we"]}]},
        {"matchExpressions": [{"key": "absent", "operator": "Exists"}]},
        {"matchExpressions": [{"key": "team", "operator": "NotIn", "values": ["web"]}]},
    ],
)
def test_empty_or_partly_matching_selector_grants_nothing(selector: dict[str, Any]) -> None:
    assert validate("www", grant(".*", selector=selector)).message == NAMESPACE_DENIED


def test_invalid_pattern_grants_nothing() -> None:
    assert validate("www", grant("(www")).message == NAME_DENIED
    assert validate("www", grant("(?=www).*")).message == NAME_DENIED
    assert validate("www", grant("a" * 600)).message == NAME_DENIED


@pytest.mark.parametrize("operator", ["Exists", "DoesNotExist"])
def test_record_set_waits_when_its_namespace_is_not_cached(operator: str) -> None:
    """Treating an uncached namespace as unlabeled would wrongly satisfy a DoesNotExist selector."""
    selector = {"matchExpressions": [{"key": "team", "operator": operator}]}
    claim = record_set("claim", "www", namespace="other")
    here = zone(allowedRecordSets=[grant(".*", selector=selector)])
    cache = CompositionCache()

    unseen = compose(inputs(claim, zone=here, labels={}), cache)
    seen = compose(inputs(claim, zone=here, labels={"other": {}}), cache)

    assert unseen.record_results[claim.key].reason is Reason.RECONCILING
    assert unseen.parts is not None
    assert unseen.parts[0].record_sets == ()
    assert seen.record_results[claim.key].accepted is (operator == "DoesNotExist")


def test_zone_waits_for_namespace_labels_when_class_uses_a_selector() -> None:
    selector = {"matchExpressions": [{"key": "team", "operator": "DoesNotExist"}]}
    closed = zone_class(allowedZones={"namespaces": {"from": "Selector", "selector": selector}})

    unseen, seen = (
        compose(inputs(zone_class=closed, labels={})),
        compose(inputs(zone_class=closed, labels={"team": {}})),
    )

    assert unseen.zone_result is not None
    assert unseen.zone_result.reason is Reason.RECONCILING
    assert seen.zone_result is not None
    assert seen.zone_result.accepted


def test_zone_ref_defaults_to_the_record_set_namespace() -> None:
    claim = record_set("claim", "www", namespace="other", zoneRef={"name": "example"})

    assert claim.spec.zone_ref.resolve_key(claim.meta.namespace).namespace == "other"


def test_grant_does_not_displace_an_older_record_set() -> None:
    owner = record_set("owner", "www", metadata={"creationTimestamp": "2026-11-02T00:00:00Z"})
    duplicate = record_set(
        "duplicate", "www", namespace="other", metadata={"creationTimestamp": "2026-11-03T00:00:00Z"}
    )

    composed = compose(inputs(owner, duplicate, zone=zone(allowedRecordSets=[grant(".*")]), labels={"other": LABELS}))

    assert composed.record_results[owner.key].accepted
    assert composed.record_results[duplicate.key].reason is Reason.RECORD_SET_CONFLICT


OWNERS = st.sampled_from(["@", "*", "www", "www.a", "a.www", "*.a", "a", "b", "a-b"])
PIECES = st.sampled_from(["www", "a", "b", ".", "[.]", ".*", "[a-z]+", "(a|b)", "\\*", "@", "|", "^", "$", "?", "x{2}"])
PATTERNS = st.lists(PIECES, min_size=1, max_size=4).map("".join)


@settings(deadline=None)
@given(
    owner=OWNERS, pattern=PATTERNS, kinds=st.sets(st.sampled_from(["A", "TXT", "MX"]), min_size=1), inside=st.booleans()
)
def test_grant_matching_agrees_with_python_re(owner: str, pattern: str, kinds: set[str], inside: bool) -> None:
    """The generated patterns use only syntax on which `re` and RE2 agree."""
    try:
        named = re.fullmatch(pattern, owner) is not None
    except re.error:
        return
    acceptance = validate(owner, grant(pattern, *kinds), labels=LABELS if inside else {"team": "mail"})

    expected = NAMESPACE_DENIED if not inside else NAME_DENIED if not named else TYPE_DENIED if "A" not in kinds else ""
    assert acceptance.message == expected


SECRETS = st.text("qxz", min_size=6, max_size=10).map(lambda text: f"zq{text}")


@settings(deadline=None)
@given(secrets=st.lists(SECRETS, min_size=6, max_size=6, unique=True), owner=OWNERS, inside=st.booleans())
def test_denial_message_does_not_leak_selectors_or_patterns(secrets: list[str], owner: str, inside: bool) -> None:
    key, value, other, pattern, more, zone_key = secrets
    selector = {
        "matchLabels": {key: value},
        "matchExpressions": [{"key": other, "operator": "In", "values": [more]}],
    }
    closed = zone_class(
        allowedZones={"namespaces": {"from": "Selector", "selector": {"matchLabels": {zone_key: value}}}}
    )
    here = zone(allowedRecordSets=[grant(f"{pattern}|{more}", selector=selector), grant(pattern)])
    claim = record_set("claim", owner, namespace="other")
    labels = {"team": {}, "other": {**LABELS, **({key: value, other: more} if inside else {})}}

    for the_class, accepted in ((zone_class(), True), (closed, False)):
        composed = compose(inputs(claim, zone=here, zone_class=the_class, labels=labels))
        acceptance = composed.record_results[claim.key]
        assert acceptance.status is not ConditionStatus.TRUE
        assert acceptance.message in TENANT_MESSAGES or not accepted
        zone_message = composed.zone_result.message if composed.zone_result else ""
        assert zone_message in {"", CLASS_DENIED}
        assert not [each for each in secrets if each in acceptance.message + zone_message]


@pytest.mark.parametrize(
    ("domain", "exact", "is_allowed"),
    [
        ("shop.example", True, True),
        ("pay.shop.example", True, False),
        ("pay.shop.example", False, True),
        ("workshop.example", False, False),
    ],
)
def test_exact_domains_of_a_class_leave_out_subdomains(domain: str, exact: bool, is_allowed: bool) -> None:
    allowed = {"domains": [{"selector": GRANTED, "names": ["shop.example"], "exact": exact}]}
    result = evaluate_zone_grant(zone(domainName=domain), zone_class(allowedZones=allowed), LABELS)
    assert result.accepted is is_allowed
