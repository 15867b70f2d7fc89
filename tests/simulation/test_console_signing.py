"""The console's message about a key rollover, or about turning DNSSEC off, is pending until that has finished."""

from collections.abc import Mapping
from contextlib import AsyncExitStack

import pytest

from dns_api.cli.console.cluster import Cluster as ConsoleReader
from dns_api.cli.console.dnssec import dnssec
from dns_api.cli.console.outcome import outcome
from dns_api.cli.console.server import Page, Redirect, Request
from tests.simulation.console_pages import open_reader
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.monitors import Validator
from tests.simulator.site import SIGNED_TTL, Site, View, create_namespaces

pytestmark = pytest.mark.slow


async def confirm(reader: ConsoleReader, view: View, form: Mapping[str, str]) -> Redirect:
    path = {"namespace": view.namespace, "zone": view.name}
    plan = await dnssec(Request(reader, path, form, True))
    assert isinstance(plan, Page)
    result = await dnssec(Request(reader, path, {**form, "confirm": plan.context["plan"].token}, True))
    assert isinstance(result, Redirect)
    return result


async def ask_about(reader: ConsoleReader, pending: Redirect) -> str:
    """Return the final message, or empty text while there is none."""
    result = await outcome(Request(reader, {}, {"id": pending.outcome}, False))
    return result.message if isinstance(result, Redirect) else ""


@pytest.mark.parametrize("form", [{"rollover": "ZSK"}, {"dnssec": "off"}], ids=["rollover", "off"])
def test_pending_message_ends_when_the_old_key_is_gone(form: dict[str, str]) -> None:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", signed=True)
        site.create()
        validator, run = Validator(site.public), cluster.user.run
        validator.wait_until_secure()

        def list_tags() -> set[int]:
            return {key["tag"] for key in validator.status.get("keys", ()) if key["role"] == "ZSK"}

        old, stack = list_tags(), AsyncExitStack()
        reader = run(stack.enter_async_context(open_reader(cluster)))
        pending = [run(confirm(reader, site.public, form))]
        cluster.world.sleep(1.0)
        assert "The change is pending." in pending[0].message
        assert old <= list_tags()
        assert run(ask_about(reader, pending[0])) == ""

        if "dnssec" in form:
            cluster.primary.set_records("test", site.public.domain, "DS", SIGNED_TTL)
            pending.append(run(confirm(reader, site.public, {"no-ds": "1"})))
            assert run(ask_about(reader, pending[1])) == ""
        cluster.world.poll_until(
            lambda: old.isdisjoint(list_tags()), lambda: f"the old key to go: {validator.status}", 3600
        )
        cluster.world.sleep(30.0)
        for message in pending:
            assert "The change is live." in run(ask_about(reader, message))
        run(stack.aclose())
