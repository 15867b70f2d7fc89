"""The settings that a zone's history keeps."""

import pytest

from controllers.api.zone import parse_zone
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_history import MAX_REVISIONS, RecordChange, Revert, Revision, ZoneHistorySpec
from controllers.api.zone_settings import SettingChange, is_withheld, read_class_settings, read_zone_settings

PROVIDER = {"name": "other.example", "version": "v1"}
METADATA = {"namespace": "own", "name": "z"}


def zone(**more):
    spec = {"domainName": "z.test", "zoneClassRef": {"name": "z"}, "provider": PROVIDER, **more}
    return parse_zone({"metadata": METADATA, "spec": spec})


@pytest.mark.parametrize(
    ("parameters", "is_kept"),
    [
        ({"apiToken": "hunter2"}, False),
        ({"auth": {"password": "hunter2"}}, False),
        ({"endpoint": "https://me:hunter2@dns.example/"}, False),
        ({"list": ["hunter2"] * 1000}, False),
        ({"secretRef": {"name": "hunter2"}}, True),
    ],
)
def test_secret_and_large_values_are_withheld(parameters, is_kept):
    spec = {"provider": PROVIDER, "controllerName": "other.example/controller", "parameters": parameters}
    settings = read_class_settings(zone(), parse_zone_class({"metadata": METADATA, "spec": spec}))
    assert ("hunter2" in str(settings), any(map(is_withheld, settings.values()))) == (is_kept, not is_kept)


def test_request_for_a_transfer_is_no_edit():
    secondary = {"primaries": ["192.0.2.53"]}
    assert read_zone_settings(zone(secondary=secondary | {"refresh": "now"})) == read_zone_settings(
        zone(secondary=secondary)
    )


@pytest.mark.parametrize(
    "flood",
    [
        {"settings": [SettingChange(path="Zone.sources", new={})]},
        {"reverts": [Revert(namespace="own", record_set="r", name="r", type="A")]},
    ],
)
def test_flood_of_settings_or_reverts_pushes_out_no_edit_of_a_record(flood):
    edit = RecordChange(namespace="own", record_set="www", new={"name": "www", "type": "A"})
    later = [Revision(number=each, time="2", changes=(), **flood) for each in range(2, MAX_REVISIONS + 50)]
    spec = ZoneHistorySpec().extend(
        [Revision(number=1, time="1", changes=(edit,)), *later], 0, lambda name: name != "own"
    )
    kept = spec.decode()
    assert (len(kept), kept[0].changes, kept[-1], spec.dropped) == (MAX_REVISIONS, (edit,), later[-1], None)
