"""The manager caches an item for every RecordSet, so the size of one decides its memory."""

import sys

from controllers.api.zone_unit import UnitRecordSet
from lib.kube.objects import ObjectKey

ITEM = {"recordSetNamespace": "shop", "recordSetName": "www", "observedGeneration": 1, "name": "www", "type": "A"}


def test_item_shares_its_field_names_after_its_key_was_read() -> None:
    """A further field would exceed the limit of CompactModel."""
    item = UnitRecordSet.model_validate(ITEM)
    assert item.key is item.key
    assert sys.getsizeof(vars(item)) < sys.getsizeof(dict(vars(item).items()))


def test_copy_has_its_own_key() -> None:
    item = UnitRecordSet.model_validate(ITEM)
    assert item.key == ObjectKey("shop", "www")
    assert item.model_copy(update={"record_set_name": "api"}).key == ObjectKey("shop", "api")
