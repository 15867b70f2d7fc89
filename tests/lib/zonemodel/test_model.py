"""Models that share memory between their instances."""

import sys

from lib.zonemodel.hosted_zone import HostedRecordSet

RECORD = {"name": "www", "type": "A", "ttl": 60, "a": {"addresses": ["192.0.2.1"]}}


def test_record_sets_share_their_field_names() -> None:
    first, other = HostedRecordSet.model_validate(RECORD), HostedRecordSet.model_validate(RECORD | {"name": "mail"})
    assert first.model_fields_set is other.model_fields_set
    assert sys.getsizeof(vars(first)) < sys.getsizeof(dict(vars(first).items()))
    assert (first.dump(), other.name) == (RECORD, "mail")


def test_copy_does_not_change_what_is_shared() -> None:
    first = HostedRecordSet.model_validate(RECORD)
    assert first.model_copy(update={"wire": ("AAAA",)}).wire == ("AAAA",)
    other = HostedRecordSet.model_validate(RECORD)
    assert (other.wire, other.model_fields_set) == (None, set(RECORD))
