"""Tests for zones with several snapshot pages or ZoneUnit parts."""

from __future__ import annotations

from typing import Any

from controllers.api.group import ZONE_UNITS
from kube.objects import ObjectKey
from tests.controllers.providers.hosted.harness import TEAM, Harness, item, keys

ZONE = ObjectKey(TEAM, "zone")
FILLER = "word " * 110


def text(number: int, *, generation: int = 1) -> dict[str, Any]:
    """Build a TXT item of about 600 octets."""
    found = item(f"t{number}", generation=generation, type="TXT", txt={"values": [f"{number}.{generation} {FILLER}"]})
    del found["a"]
    return found


async def published(world: Harness, items: list[dict[str, Any]]) -> None:
    await world.start_servers("ns-a", "ns-b")
    await world.zone_class()
    await world.unit("zone", items)
    await world.wait_until(lambda: world.has_reason(world.zone_condition("zone"), "True", "Programmed"))


async def test_edit_replaces_only_affected_page(world: Harness) -> None:
    items = [text(number) for number in range(600)]
    await published(world, items)
    before = await world.pages()
    assert len(before) == 2
    items[7] = text(7, generation=2)
    await world.edit("zone", items)
    await world.wait_until(lambda: world.is_programmed("zone", "t7", generation=2))

    async def old_pages_deleted() -> bool:
        return len(await world.pages()) == 2

    await world.wait_until_async(old_pages_deleted)
    after = await world.pages()
    assert len(after & before) == 1
    hosted = await world.hosted("zone")
    assert hosted is not None
    assert {page["name"] for page in hosted["spec"]["pages"]} == after
    assert "recordSets" not in hosted["spec"]
    served = world.servers["ns-a"].records(ZONE)
    assert len(served) == 600
    assert served["t7", "TXT"].txt.values[0].startswith("7.2 ")


async def test_old_page_is_kept_while_a_server_lags(world: Harness) -> None:
    items = [text(number) for number in range(200)]
    await published(world, items)
    before = await world.pages()
    world.servers["ns-b"].paused = True
    await world.edit("zone", [text(0, generation=2), *items[1:]])
    await world.wait_until(lambda: world.has_reason(world.programmed("zone", "t0"), "False", "ProviderChangePending"))
    await world.wait_until_idle()
    assert before < await world.pages()
    world.servers["ns-b"].resume()
    await world.wait_until(lambda: world.is_programmed("zone", "t0", generation=2))

    async def old_pages_deleted() -> bool:
        return not before & await world.pages()

    await world.wait_until_async(old_pages_deleted)


async def test_deleted_page_is_recreated(world: Harness) -> None:
    await published(world, [text(number) for number in range(200)])
    (page,) = await world.pages()
    serials = list(world.servers["ns-a"].serials)
    await world.client.delete(world.hosted_ref, namespace=TEAM, name=page)

    async def is_back() -> bool:
        return await world.pages() == {page}

    await world.wait_until_async(is_back)
    await world.wait_until_idle()
    assert world.servers["ns-a"].serials == serials


async def test_restart_of_a_paged_zone_writes_nothing(world: Harness) -> None:
    await published(world, [text(number) for number in range(600)])
    await world.wait_until_idle()
    hosted, pages = await world.hosted("zone"), await world.pages()
    await world.stop("manager")
    await world.start_manager()
    await world.wait_until_idle()
    assert await world.hosted("zone") == hosted
    assert await world.pages() == pages


async def test_shrunk_zone_is_stored_inline(world: Harness) -> None:
    await published(world, [text(number) for number in range(200)])
    await world.edit("zone", [text(number) for number in range(20)])

    async def is_inline() -> bool:
        hosted = await world.hosted("zone")
        return hosted is not None and "pages" not in hosted["spec"] and not await world.pages()

    await world.wait_until_async(is_inline)
    assert len(world.servers["ns-a"].records(ZONE)) == 20


async def test_multi_part_zone_is_published_with_status_per_part(world: Harness) -> None:
    await world.start_servers("ns-a")
    await world.zone_class()
    await world.unit("zone", [item("www")], parts=(1,))
    await world.wait_until_idle()
    assert await world.hosted("zone") is None, "publication must wait for part 1"

    await world.unit("zone", [item("mail")], part=1)
    await world.wait_until(lambda: world.is_programmed("zone", "www") and world.is_programmed("zone.part-1", "mail"))
    assert keys(world.servers["ns-a"].records(ZONE)) == {"www", "mail"}
    second_part = world.cached_unit("zone.part-1")
    assert second_part is not None
    assert second_part.status.zone is None
    assert world.entry("zone", "mail") is None


async def test_empty_part_is_finalized(world: Harness) -> None:
    await world.start_servers("ns-a")
    await world.zone_class()
    await world.unit("zone", [item("www")], parts=(1,))
    await world.unit("zone", [item("mail")], part=1)
    await world.wait_until(lambda: world.is_programmed("zone.part-1", "mail"))
    await world.edit("zone.part-1", [item("mail", deletionRequested=True)])
    await world.wait_until(lambda: world.entry("zone.part-1", "mail") is None and world.caught_up("zone.part-1"))
    await world.client.patch_merge(ZONE_UNITS, {"spec": {"parts": []}}, namespace=TEAM, name="zone")
    await world.edit("zone.part-1", [])
    await world.delete_unit("zone.part-1")
    await world.wait_until(lambda: world.cached_unit("zone.part-1") is None)
    assert keys(world.servers["ns-a"].records(ZONE)) == {"www"}


async def test_zone_deletion_finalizes_all_parts(world: Harness) -> None:
    await world.start_servers("ns-a")
    await world.zone_class()
    await world.unit("zone", [text(number) for number in range(200)], parts=(1,))
    await world.unit("zone", [item("mail")], part=1)
    await world.wait_until(lambda: world.is_programmed("zone.part-1", "mail"))
    await world.client.delete(ZONE_UNITS, namespace=TEAM, name="zone.part-1")
    await world.delete_unit("zone")
    await world.delete_unit("zone.part-1")
    assert await world.hosted("zone") is None
    assert not await world.pages()
