"""Tests for zones with several snapshot pages or ZoneUnit parts."""

import asyncio
from typing import Any

import pytest

from controllers.api.group import ZONE_UNITS
from controllers.providers.hosted.zoneunit.publisher import PAGE_COUNT_ANNOTATION
from lib.kube.objects import ObjectKey
from tests.controllers.providers.hosted.builders import colliding_texts
from tests.controllers.providers.hosted.harness import INTERVALS, TEAM, Harness, item, keys
from tools.polling import wait_until

pytestmark = pytest.mark.slow

ZONE = ObjectKey(TEAM, "zone")
FILLER = "word " * 110


def text(number: int, *, generation: int = 1) -> dict[str, Any]:
    """Build a TXT item of about 600 octets."""
    found = item(f"t{number}", generation=generation, type="TXT", txt={"values": [f"{number}.{generation} {FILLER}"]})
    del found["a"]
    return found


async def published(env: Harness, items: list[dict[str, Any]]) -> None:
    await env.start_servers("ns-a", "ns-b")
    await env.zone_class()
    await env.unit("zone", items)
    await env.wait_until(lambda: env.has_reason(env.zone_condition("zone"), "True", "Programmed"))


async def test_edit_replaces_only_affected_page(env: Harness) -> None:
    items = [text(number) for number in range(100)]
    await published(env, items)
    before = await env.pages()
    assert len(before) == 8
    items[7] = text(7, generation=2)
    await env.edit("zone", items)
    await env.wait_until(lambda: env.is_programmed("zone", "t7", generation=2))

    async def old_pages_deleted() -> bool:
        return len(await env.pages()) == 8

    await wait_until(old_pages_deleted)
    after = await env.pages()
    assert len(after & before) == 7
    hosted = await env.hosted("zone")
    assert hosted is not None
    assert {page["name"] for page in hosted["spec"]["pages"]} == after
    assert "recordSets" not in hosted["spec"]
    served = env.servers["ns-a"].records(ZONE)
    assert len(served) == 100
    assert served["t7", "TXT"].txt.values[0].startswith("7.2 ")


async def test_old_page_is_kept_while_a_server_lags(env: Harness) -> None:
    items = [text(number) for number in range(50)]
    await published(env, items)
    before = await env.pages()
    env.servers["ns-b"].paused = True
    await env.edit("zone", [text(0, generation=2), *items[1:]])
    await env.wait_until(lambda: env.has_reason(env.programmed("zone", "t0"), "False", "ProviderChangePending"))
    await env.wait_until_idle()
    assert before < await env.pages()
    env.servers["ns-b"].resume()
    await env.wait_until(lambda: env.is_programmed("zone", "t0", generation=2))

    async def old_pages_deleted() -> bool:
        return len(before - await env.pages()) == 1

    await wait_until(old_pages_deleted)


async def test_deleted_page_is_recreated(env: Harness) -> None:
    await published(env, [text(number) for number in range(50)])
    pages = await env.pages()
    serials = list(env.servers["ns-a"].serials)
    await env.client.delete(env.hosted_ref, namespace=TEAM, name=min(pages))

    async def is_back() -> bool:
        return await env.pages() == pages

    await wait_until(is_back)
    await env.wait_until_idle()
    assert env.servers["ns-a"].serials == serials


async def test_page_that_was_once_unused_is_recreated(env: Harness) -> None:
    items = [text(number) for number in range(50)]
    await published(env, items)
    pages = await env.pages()

    async def has_original_pages() -> bool:
        return await env.pages() == pages

    await env.edit("zone", [text(0, generation=2), *items[1:]])
    await env.wait_until(lambda: env.is_programmed("zone", "t0", generation=2))
    await env.wait_until_idle()
    (replaced,) = pages - await env.pages()

    # A page is named after its content, so the original text brings the deleted page back.
    await env.edit("zone", [{**text(0, generation=3), "txt": items[0]["txt"]}, *items[1:]])
    await wait_until(has_original_pages)
    await env.wait_until_idle()
    await env.client.delete(env.hosted_ref, namespace=TEAM, name=replaced)
    await env.wait_until_idle()
    assert await has_original_pages()


async def test_page_of_another_writer_is_deleted_after_its_retention(env: Harness) -> None:
    await published(env, [text(number) for number in range(50)])
    await env.wait_until_idle()
    pages = await env.pages()
    stray = await env.hosted(min(pages))
    assert stray is not None
    await env.client.create(env.hosted_ref, {**stray, "metadata": {"namespace": TEAM, "name": "zone.stray"}})
    await asyncio.sleep(INTERVALS.page_retention_s + 1)
    assert await env.pages() == pages


@pytest.mark.parametrize("large", [0, 8], ids=["one page in each bucket", "split and empty buckets"])
async def test_restart_of_a_paged_zone_writes_nothing(env: Harness, large: int) -> None:
    others = [text(number) for number in range(20 if large else 100)]
    await published(env, [*others, *colliding_texts(large)])
    await env.wait_until_idle()
    hosted, pages = await env.hosted("zone"), await env.pages()
    await env.stop("manager")
    await env.start_manager()
    await env.wait_until_idle()
    assert await env.hosted("zone") == hosted
    assert await env.pages() == pages


@pytest.mark.parametrize("recorded", [None, "3", "-8", "x", "9" * 30])
async def test_missing_or_invalid_page_count_is_inferred(env: Harness, recorded: str | None) -> None:
    await published(env, [text(number) for number in range(100)])
    await env.wait_until_idle()
    pages = await env.pages()
    await env.stop("manager")
    patch = {"metadata": {"annotations": {PAGE_COUNT_ANNOTATION: recorded}}}
    await env.client.patch_merge(env.hosted_ref, patch, namespace=TEAM, name="zone")
    await env.start_manager()
    await env.wait_until_idle()
    assert await env.pages() == pages


async def test_shrunk_zone_is_stored_inline(env: Harness) -> None:
    await published(env, [text(number) for number in range(50)])
    await env.edit("zone", [text(number) for number in range(10)])

    async def is_inline() -> bool:
        hosted = await env.hosted("zone")
        return hosted is not None and "pages" not in hosted["spec"] and not await env.pages()

    await wait_until(is_inline)
    assert len(env.servers["ns-a"].records(ZONE)) == 10


async def test_multi_part_zone_is_published_with_status_per_part(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("zone", [item("www")], parts=(1,))
    await env.wait_until_idle()
    assert await env.hosted("zone") is None, "publication must wait for part 1"

    await env.unit("zone", [item("mail")], part=1)
    await env.wait_until(lambda: env.is_programmed("zone", "www") and env.is_programmed("zone.part-1", "mail"))
    assert keys(env.servers["ns-a"].records(ZONE)) == {"www", "mail"}
    second_part = env.cached_unit("zone.part-1")
    assert second_part is not None
    assert second_part.status.zone is None
    assert env.entry("zone", "mail") is None


async def test_empty_part_is_finalized(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("zone", [item("www")], parts=(1,))
    await env.unit("zone", [item("mail")], part=1)
    await env.wait_until(lambda: env.is_programmed("zone.part-1", "mail"))
    await env.edit("zone.part-1", [item("mail", deletionRequested=True)])
    await env.wait_until(lambda: env.is_deleted("zone.part-1", "mail") and env.caught_up("zone.part-1"))
    await env.client.patch_merge(ZONE_UNITS, {"spec": {"parts": []}}, namespace=TEAM, name="zone")
    await env.edit("zone.part-1", [])
    await env.delete_unit("zone.part-1")
    await env.wait_until(lambda: env.cached_unit("zone.part-1") is None)
    assert keys(env.servers["ns-a"].records(ZONE)) == {"www"}


async def test_zone_deletion_finalizes_all_parts(env: Harness) -> None:
    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("zone", [text(number) for number in range(50)], parts=(1,))
    await env.unit("zone", [item("mail")], part=1)
    await env.wait_until(lambda: env.is_programmed("zone.part-1", "mail"))
    await env.client.delete(ZONE_UNITS, namespace=TEAM, name="zone.part-1")
    await env.delete_unit("zone")
    await env.delete_unit("zone.part-1")
    assert await env.hosted("zone") is None
    assert not await env.pages()


async def test_names_that_share_a_page_do_not_stop_the_zone(env: Harness) -> None:
    large = colliding_texts(30)
    await env.start_servers("ns-a")
    await env.zone_class()
    await env.unit("zone", [item("www")], parts=(1, 2, 3))
    for part in (1, 2, 3):
        await env.unit("zone", large[part - 1 :: 3], part=part)
    await env.wait_until(lambda: env.is_programmed("zone", "www"))
    assert len(env.servers["ns-a"].records(ZONE)) == 31
