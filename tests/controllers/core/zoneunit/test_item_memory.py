"""The manager caches an item for every RecordSet, so the size of one decides its memory."""

import sys

from controllers.api.zone_unit import UnitRecordSet
from lib.kube.objects import ObjectKey

ITEM = {"recordSetNamespace": "shop", "recordSetName": "www", "observedGeneration": 1, "name": "www", "type": "A"}
MAX_DICT_BYTES = 304
"""UnitRecordSet has exactly as many fields as CompactModel can share, so one more field makes its dict 832 bytes.

Raise this number for a field that is worth 5 MB per 10,000 RecordSets, such as the body of a new record type.
Put a field that few items need in `Declared` instead.
"""


def test_item_stays_small_after_its_key_was_read() -> None:
    item = UnitRecordSet.model_validate(ITEM)
    assert item.key is item.key
    assert sys.getsizeof(vars(item)) <= MAX_DICT_BYTES, "UnitRecordSet has grown; see MAX_DICT_BYTES"


def test_copy_has_its_own_key() -> None:
    item = UnitRecordSet.model_validate(ITEM)
    assert item.key == ObjectKey("shop", "www")
    assert item.model_copy(update={"record_set_name": "api"}).key == ObjectKey("shop", "api")
