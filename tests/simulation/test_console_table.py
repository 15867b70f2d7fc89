"""What the record table finds and reports, which edits show their plan first, and the rules that the command shares."""

import html
import re
import shlex
from collections.abc import Iterator
from unittest.mock import Mock

import pytest

from controllers.api.group import RECORD_SETS
from controllers.audit.findings import Directory
from dns_api.cli.console.command import VIEWS
from dns_api.operations.diagnose.health import read_health
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import list_records
from tests.simulation.console_pages import open_reader, request
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.site import PLATFORM, View, create_namespaces

pytestmark = pytest.mark.slow

DOMAIN = "shop.example"
ZONE = next(each for each in VIEWS if each.endswith("/record")).removesuffix("/record")
PATH = {"namespace": PLATFORM, "zone": DOMAIN}


@pytest.fixture
def view() -> Iterator[View]:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        view = View(cluster, DOMAIN, DOMAIN)
        run(view, f"zone create {DOMAIN} --provider hosted --name-server ns.example.net")
        yield view


def run(view: View, line: str, stdin: str | None = None) -> str:
    return view.cluster.cli.in_namespace(PLATFORM).ok(*shlex.split(line), stdin=stdin)


def load(view: View, text: str) -> None:
    run(view, f"zone import - --origin {DOMAIN} --apply", text)


def send(view: View, page: str, is_post: bool = False, **form: str) -> str:
    return view.cluster.user.run(request(view, ZONE + page, form, is_post=is_post))


def listed(view: View, **form: str) -> list[str]:
    cells = re.findall(r'title="Trace [^"]*">([^<]*)</a>.*?class="tag plain">(\w+)', send(view, "", **form), re.DOTALL)
    return [html.unescape(" ".join(each)) for each in cells]


def test_search_finds_what_the_table_shows(view: View) -> None:
    load(view, '@ TXT "Grüße"\nshop A 192.0.2.1\nwww A 192.0.2.10 ; The Front\nv6 90 AAAA 2001:db8:1:2::5\n')
    run(view, f"record add bücher.{DOMAIN} ALIAS v6")
    run(view, f"record set www.{DOMAIN} A --disable")
    for query, expected in {
        "shop": ["shop A", "xn--bcher-kva ALIAS", "@ SOA"],
        "shop a": ["shop A", "xn--bcher-kva ALIAS", "@ SOA"],
        "@": ["@ TXT", "@ NS", "@ SOA"],
        f"{DOMAIN} txt": ["@ TXT"],
        "GRÜßE": ["@ TXT"],
        "2001:db8:1::": ["v6 AAAA"],
        "192.0.2.1": ["shop A"],
        "www.sh": ["www A"],
        f"https://www.{DOMAIN}/cart": ["www A"],
        "front": ["www A"],
        "disabled": ["www A"],
        "bücher": ["xn--bcher-kva ALIAS"],
        "alias": ["xn--bcher-kva ALIAS"],
    }.items():
        assert listed(view, q=query) == expected, query
    assert listed(view, type="AAAA") == ["v6 AAAA", "xn--bcher-kva ALIAS"]
    for value, name in (("grüße", "TXT"), ("2001:db8:1::", "v6.")):
        assert name in run(view, f"record list --value {value}")


def test_only_a_routine_edit_is_applied_without_its_plan(view: View) -> None:
    load(view, "www A 192.0.2.1\nold A 192.0.2.2\n")
    www = {"key": f"{PLATFORM}/www-a.{DOMAIN}"}
    for form, is_routine in (
        ({"name": "new", "values": "192.0.2.3"}, True),
        (www | {"values": "192.0.2.4"}, True),
        ({"name": "a", "type": "CNAME", "values": "www"}, True),
        ({"name": "b", "type": "CNAME", "values": "missing"}, False),
        ({"type": "MX", "values": "10 www"}, False),
        ({"name": "lab", "type": "NS", "values": "ns.example.net"}, False),
        ({"name": "lab", "type": "DS", "values": f"1 13 2 {'ab' * 32}"}, False),
        (www | {"disable": ""}, False),
        (www | {"delete": ""}, False),
        (www | {"name": "web"}, False),
        ({"key": f"{PLATFORM}/old-a.{DOMAIN}", "type": "CNAME", "values": "www"}, False),
    ):
        before = [each["spec"] for each in view.cluster.list(RECORD_SETS)]
        page = send(view, "/record", True, **form)
        is_saved = [each["spec"] for each in view.cluster.list(RECORD_SETS)] != before
        assert (is_saved, "Review the plan" in page) == (is_routine, not is_routine), form
    assert "Review the plan" in send(view, "/selection", True, selected=www["key"], ttl="default")


def test_edit_that_the_user_cannot_undo_shows_its_plan(view: View, monkeypatch: pytest.MonkeyPatch) -> None:
    for denied in ("get", "delete"):

        async def is_permitted(_client, permission, denied=denied) -> bool:
            return permission.verb != denied

        monkeypatch.setattr("dns_api.cli.console.review.is_permitted", is_permitted)
        assert "Review the plan" in send(view, "/record", True, name="www", values="192.0.2.1")


@pytest.mark.parametrize(("kind", "before"), [("CNAME", ""), ("ALIAS", ""), ("MX", "10 "), ("SRV", "0 0 1 ")])
def test_command_asks_which_name_a_target_means(view: View, kind: str, before: str) -> None:
    load(view, "app.eu A 192.0.2.1\n")
    cli, line = view.cluster.cli.in_namespace(PLATFORM), f"record set _go._tcp.{DOMAIN} {kind} {before}"
    inside, outside = re.findall("`([^`]+)`", cli.fails(*shlex.split(f"{line}App.eu")))
    assert (inside, outside) == (f"app.eu.{DOMAIN}", "app.eu.")
    assert inside in run(view, f"{line}{inside} --ttl default -o yaml")
    run(view, f"{line}{outside} --no-wait")
    run(view, f"{line}app.eu --no-wait")  # The record has that target now.
    assert inside not in run(view, f"record list _go._tcp.{DOMAIN}")


def test_health_after_each_change_equals_a_new_check_and_skips_other_records(
    view: View, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = view.cluster
    others = "".join(f"h{each} CNAME solid\n" for each in range(20))
    load(view, f"{others}solid A 192.0.2.1\na CNAME b\nb CNAME x.eu\nm MX 10 b\nin.lab A 192.0.2.2\n")
    session, seen = open_reader(cluster), set()
    reader = cluster.user.run(session.__aenter__())

    async def compare() -> int:
        zone = await reader.zone(PATH)
        with monkeypatch.context() as patch:
            check = Mock(side_effect=Directory.check)
            patch.setattr(Directory, "check", lambda *args, **options: check(*args, **options))
            records, health = await reader.records_and_health([zone])
        fresh = await list_records(cluster.client, [zone], PLATFORM)
        assert records == fresh
        assert health.faults == (await read_health(Reader(cluster.client, PLATFORM), [zone], fresh)).faults
        seen.add(frozenset(str(each) for each in health.faults.get(zone.key, {}).values()))
        return check.call_count

    assert cluster.user.run(compare()) >= 25
    for line in (
        "add *.eu A 192.0.2.3",
        "add deep.x.eu A 192.0.2.4",
        "delete deep.x.eu A",
        "set *.eu A --disable",
        "add x.eu A 192.0.2.5",
        "add lab NS ns.example.net",
        "set b A 192.0.2.6",
        "delete lab NS",
        "delete b A",
    ):
        cluster.cli.in_namespace(PLATFORM).run("record", *line.split(), "--zone", DOMAIN, "--yes")
        cluster.world.sleep(5)
        assert cluster.user.run(compare()) <= 6, line
    assert len(seen) >= 5
    cluster.user.run(session.__aexit__(None, None, None))
