"""Tests for the draft of a composition."""

from __future__ import annotations

from controllers.core.state.parts import MergedZoneUnit
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.draft import Draft
from tests.controllers.core.build import deleting, inputs, record_set, units


def test_only_a_deletion_that_is_not_stored_yet_is_new() -> None:
    www, mail = record_set("www"), record_set("mail", "mail")
    published = units(compose(inputs(www, mail)))
    claims = www, record_set("mail", "mail", metadata=deleting())
    stored = units(compose(inputs(*claims, units=published)))
    draft = Draft.start(inputs(*claims, units=stored), MergedZoneUnit.empty().updated(stored)[0])
    assert draft.items[mail.key].deletion_requested
    assert list(draft.new_deletions()) == []
    draft.request_deletion(www.key)
    assert [item.key for item in draft.new_deletions()] == [www.key]
