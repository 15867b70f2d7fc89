"""The syntax of durations, and the places that use it."""

from datetime import datetime, timedelta

import dns.ttl
import pytest

from controllers.apps.source.annotations import parse_ttl
from dns_api.cli import flags
from dns_api.operations.access.tokens import parse_expiry
from dns_api.operations.input.values import InputError
from lib.base.duration import parse_duration
from lib.base.timestamp import utc_now


@pytest.mark.parametrize(
    ("text", "seconds"), [("0", 0), ("30", 30), ("1.5", 1.5), ("1.5s", 1.5), (".5h", 1800), ("1s500ms", 1.5)]
)
def test_numbers_may_have_fractions(text, seconds):
    assert parse_duration(text) == seconds


@pytest.mark.parametrize(("text", "seconds"), [("90s", 90), ("1h30m", 5400), ("1d", 86400), ("2w1d", 1296000)])
def test_a_duration_means_the_same_everywhere(text, seconds):
    assert flags.parse_duration(text, "--timeout") == dns.ttl.from_text(text) == seconds
    before = utc_now().replace(microsecond=0)
    assert before <= datetime.fromisoformat(parse_expiry(text)) - timedelta(seconds=seconds) <= utc_now()


def test_the_ttl_annotation_has_only_the_units_of_external_dns():
    assert parse_ttl("1.5h30m") == 7200
    with pytest.raises(ValueError, match="written like 60 or 1m"):
        parse_ttl("1d")


@pytest.mark.parametrize("text", ["1h30", "soon", "-1s", "5 m", "s", "1e3", "inf", "6M", "\u0663s", "1" * 400 + "s"])
def test_invalid_duration_is_refused(text):
    with pytest.raises(ValueError, match="must be a duration"):
        parse_duration(text)
    with pytest.raises(InputError, match="is invalid"):
        parse_expiry(text)
