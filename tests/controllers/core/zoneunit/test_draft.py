"""Tests for the draft of a composition."""

from controllers.core.zoneunit.acceptance import accept_zone
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from tests.controllers.core.build import deleting, inputs, record_set, units


def test_only_a_deletion_that_is_not_stored_yet_is_new() -> None:
    www, mail = record_set("www"), record_set("mail", "mail")
    published = units(compose(inputs(www, mail)))
    claims = www, record_set("mail", "mail", metadata=deleting())
    stored = units(compose(inputs(*claims, units=published)))
    draft = accept_zone(inputs(*claims, units=stored), CompositionCache())
    assert draft.items[mail.key].deletion_requested
    assert list(draft.new_deletions()) == []
    draft.request_deletion(www.key)
    assert [item.key for item in draft.new_deletions()] == [www.key]
