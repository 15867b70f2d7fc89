"""The three-way comparison of a manifest's fields."""

import pytest

from dns_api.operations.sync.fields import compare_fields, digest_fields


def zone(labels=None, **spec):
    return {"apiVersion": "v1", "kind": "Zone", "metadata": {"name": "z", "labels": labels or {}}, "spec": spec}


def compare(last, declared, live, overwrite=False):
    plan = compare_fields(declared, live, digest_fields(last) if last else {}, overwrite=overwrite)
    return plan.patch, plan.edited


@pytest.mark.parametrize(
    ("last", "declared", "live", "patch", "edited"),
    [
        pytest.param(1, 1, 1, {}, [], id="nothing has changed"),
        pytest.param(1, 2, 1, {"spec": {"ttl": 2}}, [], id="the file has changed"),
        pytest.param(1, 1, 3, {}, ["spec.ttl"], id="an edit stays"),
        pytest.param(1, 2, 3, {"spec": {"ttl": 2}}, [], id="the file wins"),
        pytest.param(1, 3, 3, {}, [], id="the file has followed"),
        pytest.param(None, 1, 3, {"spec": {"ttl": 1}}, [], id="first run"),
    ],
)
def test_each_field_is_compared_in_three_ways(last, declared, live, patch, edited):
    assert compare(last and zone(ttl=last), zone(ttl=declared), zone(ttl=live)) == (patch, edited)


def test_overwrite_takes_an_edit_back():
    assert compare(zone(ttl=1), zone(ttl=1), zone(ttl=3), overwrite=True) == ({"spec": {"ttl": 1}}, [])


def test_defaults_of_the_server_are_no_edit():
    declared = zone(grants=[{"name": "a"}], dnssec={})
    assert compare(declared, declared, zone(grants=[{"name": "a"}], dnssec={"algorithm": 13}, ttl=1)) == ({}, [])


def test_key_that_leaves_an_item_of_a_list_is_removed():
    before, after = zone(grants=[{"name": "a", "types": ["A"]}]), zone(grants=[{"name": "a"}])
    assert compare(before, after, before) == ({"spec": after["spec"]}, [])


def test_empty_object_turns_a_feature_on():
    assert compare(zone(ttl=1), zone(ttl=1, dnssec={}), zone(ttl=1)) == ({"spec": {"dnssec": {}}}, [])


def test_removed_section_goes_whole():
    before = zone(ttl=1, dnssec={"keys": {"algorithm": 13}})
    assert compare(before, zone(ttl=1), before) == ({"spec": {"dnssec": None}}, [])
    assert compare(before, zone(ttl=1), zone(ttl=1)) == ({}, [])


def test_empty_section_that_gets_a_field_is_not_removed():
    before = zone(dnssec={})
    after = zone(dnssec={"algorithm": 13})
    assert compare(before, after, before) == ({"spec": after["spec"]}, [])


def test_removed_label_leaves_those_of_others():
    live = zone({"ours": "1", "theirs": "1"}, ttl=1)
    unlabeled = zone(ttl=1) | {"metadata": {"name": "z"}}
    assert compare(zone({"ours": "1"}, ttl=1), unlabeled, live) == ({"metadata": {"labels": {"ours": None}}}, [])


def test_secret_has_no_digests_and_is_written_whenever_it_differs():
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "stringData": {"token": "one"}}
    assert set(digest_fields(secret).values()) == {"-"}
    assert compare(secret, secret, {"data": {"token": "b25l"}}) == ({}, [])
    assert compare(secret, secret, {"data": {"token": "dHdv"}}) == ({"data": {"token": "b25l"}}, [])
