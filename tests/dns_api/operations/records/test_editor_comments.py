"""The comments that the record editor publishes at a provider."""

import pytest

from controllers.api.traits import traits_of
from controllers.providers.cloudflare.config import BINDING
from controllers.providers.cloudflare.contract import MAX_COMMENT_CHARS
from dns_api.operations.change.records import Change
from lib.zonemodel.records import RecordType
from tests.dns_api.operations.record_editing import WWW, editor

ZONE = "www A 192.0.2.1 ; from a file\n"


@pytest.mark.parametrize(
    ("text", "published"),
    [
        ("the shop", "the shop"),
        ("from a file", "from a file"),
        ("", ""),
        ("x" * 100, "x" * 100),
        ("x" * 101, "x" * 99 + "…"),
        ("one\r\ntwo\tthree\x00", "one two three"),
    ],
)
def test_cloudflare_gets_a_comment_that_it_accepts(text: str, published: str) -> None:
    zone = editor(ZONE, "cloudflare")
    (change,) = zone.set(WWW, RecordType.A, ["192.0.2.1"])
    record = zone.set_comment(change, text).record
    assert (record.comment, record.options) == (text, {"comment": published})
    assert bool(record.manifest["metadata"]["annotations"]) == (text != published)
    removed = zone.set_comment(Change(record, record), "").record
    assert (removed.comment, removed.options) == ("", {"comment": ""})


@pytest.mark.parametrize("provider", ["hosted", "route53", "rfc2136", "webhook", "external"])
def test_comment_is_local_at_other_providers(provider: str) -> None:
    zone = editor(ZONE, provider)
    (change,) = zone.set(WWW, RecordType.A, ["192.0.2.1"])
    record = zone.set_comment(change, "the shop").record
    assert (record.comment, record.options) == ("the shop", {})


@pytest.mark.parametrize(("kind", "value"), [(RecordType.A, "192.0.2.2"), (RecordType.CNAME, "lb.test")])
def test_other_edits_do_not_publish_a_local_comment(kind: RecordType, value: str) -> None:
    zone = editor(ZONE, "cloudflare")
    record = zone.set_comment(zone.set(WWW, kind, [value])[0], None).record
    assert (record.comment, record.options) == ("from a file", {})


def test_trait_has_the_limit_of_the_contract() -> None:
    assert traits_of(BINDING.provider_name).max_comment_chars == MAX_COMMENT_CHARS
