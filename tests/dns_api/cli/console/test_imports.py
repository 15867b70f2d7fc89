"""No import keeps the console from serving other pages."""

import asyncio
import threading

import pytest

from dns_api.operations.imports.formats.master_file import read_pasted_text
from tests.dns_api.cli.console.roles import Site, site
from tests.dns_api.cli.console.session import confirm

__all__ = ["site"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("$GENERATE 0-65535 $$GENERATE 0-65535 h$$.n$ A 192.0.2.1", "limit of 65,536"),
        ("$GENERATE 0-65535 h$ A 192.0.2.1\n" * 256, "limit of 20,000 records"),
        ("$GENERATE 1-9999 h$ TXT " + "${0,250} " * 200, "limit of 8 MiB"),
        ("\n" * 300_000 + "a A 192.0.2.1", "limit of 200,000 lines"),
    ],
    ids=["nested", "records", "bytes", "lines"],
)
async def test_import_of_the_owner_is_bounded(site: Site, namespace: str, domain: str, text: str, problem: str) -> None:
    owner = (await site.browse("?token=t"))[1]
    status, page = await owner.send(f"/zones/{namespace}/zone/import", {"text": text})
    assert (status, problem in page) == (422, True)


async def test_other_pages_are_served_while_an_import_is_parsed(
    site: Site, namespace: str, domain: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    started, may_finish = threading.Event(), threading.Event()

    def read_slowly(*arguments):
        started.set()
        assert may_finish.wait(30)
        return read_pasted_text(*arguments)

    monkeypatch.setattr("dns_api.cli.console.imports.read_pasted_text", read_slowly)
    owner = (await site.browse("?token=t"))[1]
    preview = asyncio.create_task(owner.send(f"/zones/{namespace}/zone/import", {"text": "www 60 A 192.0.2.1"}))
    await asyncio.to_thread(started.wait, 30)
    assert (await owner.send(f"/zones/{namespace}/zone"))[0] == 200
    may_finish.set()
    assert (await preview)[0] == 200


@pytest.mark.parametrize(
    ("text", "status", "shown"),
    [
        ("pc [AGE:3636449] 1200 A 192.0.2.42", 200, "192.0.2.42"),
        ("check TXT MS=\u200bms1", 200, "invisible character U+200B"),
        ("192.0.2.5 nas.lan", 422, "looks like a hosts file"),
    ],
)
async def test_preview_of_foreign_text(
    site: Site, namespace: str, domain: str, text: str, status: int, shown: str
) -> None:
    owner = (await site.browse("?token=t"))[1]
    answered, page = await owner.send(f"/zones/{namespace}/zone/import", {"text": text})
    assert (answered, shown in page) == (status, True)


async def test_result_names_the_records_outside_the_zone(site: Site, namespace: str, domain: str) -> None:
    owner = (await site.browse("?token=t"))[1]
    text = "nas 60 A 192.0.2.1\nprinter. 60 A 192.0.2.2"
    page = await confirm(owner, f"/zones/{namespace}/zone/import", {"text": text})
    assert f"Saved nas.{domain} A." in page
    assert f"Left undone: printer. A: outside the zone; give it a name in {domain}" in page


async def test_plan_shows_a_comment_in_the_row_of_its_record(site: Site, namespace: str, domain: str) -> None:
    owner = (await site.browse("?token=t"))[1]
    _, page = await owner.send(f"/zones/{namespace}/zone/import", {"text": "nas 60 A 192.0.2.1 ; in the attic"})
    assert (page.count(f'<td class="name">nas.{domain} '), "<div>; in the attic</div>" in page) == (1, True)
