"""Tests for detecting pagination loops."""

import asyncio
import itertools
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, cast

import pytest

from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.errors import ServiceUnavailableError
from controllers.providers.route53.session import CredentialChain, SessionCache
from lib.base.ratelimit import RateLimiter, RateLimitPolicy


class Pages:
    """A Route 53 stub that selects pages by the request parameter `first` and counts requests."""

    def __init__(self, pages: Mapping[str | None, Mapping[str, Any]], first: str) -> None:
        self._pages = pages
        self._first = first
        self.requests = 0

    def route53(self, _: CredentialChain) -> Pages:
        return self

    def list_resource_record_sets(self, **query: str) -> Mapping[str, Any]:
        return self._page(query)

    def list_hosted_zones_by_name(self, **query: str) -> Mapping[str, Any]:
        return self._page(query)

    def _page(self, query: Mapping[str, str]) -> Mapping[str, Any]:
        self.requests += 1
        assert self.requests < 20, "pagination did not terminate"
        return self._pages[query.get(self._first)]


def records(following: str | None) -> Mapping[str, Any]:
    return {
        "ResourceRecordSets": [],
        "IsTruncated": True,
        "NextRecordName": following,
        "NextRecordType": following and "A",
    }


def zones(following: str) -> Mapping[str, Any]:
    return {"HostedZones": [], "IsTruncated": True, "NextDNSName": "shop.example.", "NextHostedZoneId": following}


def account(pages: Pages, threads: ThreadPoolExecutor) -> Route53Api:
    throttle = RateLimiter(RateLimitPolicy(10_000.0), asyncio.get_running_loop().time)
    return Route53Api(cast(CredentialChain, None), cast(SessionCache, pages), throttle, threads)


@pytest.mark.parametrize(
    "cursors",
    [
        [(None, "a."), ("a.", "a.")],
        [(None, "a."), ("a.", "b."), ("b.", "a.")],
        [(None, None)],
    ],
    ids=["same page", "cycle", "missing cursor"],
)
async def test_record_set_pagination_loop_is_an_error(cursors: Sequence[tuple[str | None, str | None]]) -> None:
    pages = Pages({at: records(following) for at, following in cursors}, "StartRecordName")
    with ThreadPoolExecutor(1) as threads, pytest.raises(ServiceUnavailableError, match="listing record sets"):
        await account(pages, threads).list_records("Z1")
    assert pages.requests == len(cursors)


@pytest.mark.parametrize("cursors", [["Z1", "Z1"], ["Z1", "Z2", "Z1"]], ids=["same page", "cycle"])
async def test_hosted_zone_pagination_loop_is_an_error(cursors: list[str]) -> None:
    steps = {None: zones(cursors[0])} | {at: zones(following) for at, following in itertools.pairwise(cursors)}
    pages = Pages(steps, "HostedZoneId")
    with ThreadPoolExecutor(1) as threads, pytest.raises(ServiceUnavailableError, match="listing hosted zones"):
        await account(pages, threads).list_zones_by_name("shop.example")
    assert pages.requests == len(steps)
