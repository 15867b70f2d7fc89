"""Two people have the same form of the console open, and neither erases the other's change."""

import re
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import pytest

import dns_api.cli.console
from controllers.api.group import SECRETS, ZONES
from dns_api.cli.console.command import VIEWS
from tests.dns_api.cli.console.session import FormParser
from tests.simulation.console_pages import request
from tests.simulator.cluster import PRIMARY_PORT, Cluster, Features, run_cluster
from tests.simulator.site import PLATFORM, View, create_namespaces

HOSTED: Final = "--provider hosted --name-server ns.example.net"
DOMAIN, CHILD, COPY, REVERSE = "example.test", "lab.example.test", "copy.test", "2.0.192.in-addr.arpa"
PRIMARY: Final = f"127.0.0.1:{PRIMARY_PORT}"
KEY, OTHER_KEY = (f"hmac-sha256:transfer:{letter * 43}=" for letter in "AE")
WWW: Final = {"key": f"{PLATFORM}/www-a.{DOMAIN}"}


@dataclass(frozen=True)
class Form:
    """A form that edits stored values. `edits` has two new values for each of some fields that can change together."""

    page: str
    edits: Mapping[str, tuple[str, str]]
    zone: str = DOMAIN
    query: Mapping[str, str] = field(default_factory=dict)


EDIT_FORMS: Final = [
    Form("settings", {"notify": ("192.0.2.7", "192.0.2.8"), "soa-ttl": ("120", "180")}),
    Form("sources", {"excludeNetworks": ("private", "none"), "ttl": ("60", "90")}),
    Form("sources", {"includeHostnames": ("a.*", "b.*"), "excludeHostnames": ("c.*", "d.*")}),
    Form("sources", {"reverse-from": ("none", DOMAIN), "select": ("all", "kind=Ingress")}, REVERSE),
    Form("delegation", {"delegation-ttl": ("60", "90"), "reachable-from": ("internet", "private-network")}, CHILD),
    Form("record", {"values": ("192.0.2.2", "192.0.2.3"), "ttl": ("60", "90")}, query=WWW),
    Form("record", {"comment": ("shop", "blog"), "ptr": ("never", "prefer")}, query=WWW),
    Form("primaries", {"primaries": (f"{PRIMARY}\n127.0.0.1:54", f"{PRIMARY}\n127.0.0.1:55")}, COPY),
    Form("sharing", {"allow-all-namespaces": ("on", "on")}),
]
OTHER_FORMS: Final = {
    "create_zone": 1,
    "doctor": 1,
    "evictions": 2,
    "grants": 2,
    "import": 1,
    "key_export": 1,
    "key_revocation": 1,
    "keys": 1,
    "layout": 1,
    "login": 1,
    "move": 2,
    "plan": 1,
    "primaries": 1,
    "records": 4,
    "search": 1,
    "servers": 1,
    "sharing": 2,
    "tokens": 2,
    "ui": 1,
    "withdrawals": 1,
    "zone": 1,
}
"""By template, the number of forms that show no stored value: they create something, or are buttons for one action."""
each_form = pytest.mark.parametrize("form", EDIT_FORMS, ids=lambda each: f"{each.page}-{next(iter(each.edits))}")


class Tab:
    """A browser tab. `fields` are those of the form that it shows."""

    def __init__(self, cluster: Cluster, form: Form) -> None:
        self._view = View(cluster, form.zone, form.zone)
        self._route = next(each for each in VIEWS if each.endswith(f"}}/{form.page}"))
        self.fields: dict[str, str] = {}
        self._send(form.query, is_post=False)

    def _send(self, fields: Mapping[str, str], *, is_post: bool = True) -> str:
        text = self._view.cluster.user.run(request(self._view, self._route, fields, is_post=is_post))
        self.fields = next((each for each in FormParser(text).forms if any("was-" in name for name in each)), {})
        return text

    def submit(self, typed: Mapping[str, str]) -> str:
        return self._send({**self.fields, **typed})

    def confirm(self, page: str) -> str:
        token = re.search(r'name="confirm" value="(\w+)"', page)
        return self.submit({"confirm": token[1]}) if token else page

    def save(self, typed: Mapping[str, str]) -> str:
        return self.confirm(self.submit(typed))


def run(cluster: Cluster, line: str) -> None:
    cluster.cli.in_namespace(PLATFORM).ok(*shlex.split(line))


@pytest.fixture
def cluster(form: Form) -> Iterator[Cluster]:
    with run_cluster(Features()) as running:
        create_namespaces(running)
        run(running, f"zone create {DOMAIN} {HOSTED}")
        run(running, f"record add www.{DOMAIN} A 192.0.2.1")
        if form.zone == COPY:
            running.primary.add_zone(COPY)
            run(running, f"zone create {COPY} --primary {PRIMARY} {HOSTED}")
        elif form.zone != DOMAIN:
            run(running, f"zone create {form.zone} {HOSTED}")
        yield running


def test_every_form_is_in_a_table() -> None:
    edit_forms, other_forms = {}, {}
    for template in (Path(dns_api.cli.console.__file__).parent / "templates").iterdir():
        lines = [each for each in template.read_text().splitlines() if re.search(r'ui\.post\(|method="post"', each)]
        if count := sum("edit=true" in each for each in lines):
            edit_forms[template.stem] = count
        if len(lines) > count:
            other_forms[template.stem] = len(lines) - count
    assert edit_forms == {each.page: 1 for each in EDIT_FORMS}
    assert other_forms == OTHER_FORMS, "a form that shows stored values must use EditForm, and be in EDIT_FORMS"


@pytest.mark.slow
@each_form
def test_changes_to_different_fields_are_both_kept(cluster: Cluster, form: Form) -> None:
    first, second, idle = (Tab(cluster, form) for _ in range(3))
    typed = {name: values[0] for name, values in form.edits.items()}
    expected = {name: text for name, text in first.fields.items() if not name.startswith("was-")} | typed

    for tab, (name, text) in zip((first, second), typed.items(), strict=False):
        assert tab.save({name: text}).startswith("Saved")
    assert "Conflict" not in idle.save({})

    stored = Tab(cluster, form).fields
    assert {name: stored[name] for name in expected} == expected


@pytest.mark.slow
@each_form
def test_change_to_the_same_field_is_a_conflict_that_keeps_the_input(cluster: Cluster, form: Form) -> None:
    for name, (theirs, mine) in form.edits.items():
        first, second = Tab(cluster, form), Tab(cluster, form)
        first.save({name: theirs})

        page = second.save({name: mine})

        assert Tab(cluster, form).fields[name] == theirs
        assert ("Conflict: someone else changed" in page) == (theirs != mine)
        if theirs != mine:
            assert f"{name}: {theirs.splitlines()[0]}" in page
            assert second.fields[name] == mine
            assert second.save({}).startswith("Saved")
            assert Tab(cluster, form).fields[name] == mine


@pytest.mark.slow
@pytest.mark.parametrize("form", [Form("record", {}, query=WWW)])
def test_record_that_changes_after_the_preview_is_not_overwritten(cluster: Cluster, form: Form) -> None:
    tab = Tab(cluster, form)
    plan = tab.submit({"comment": "mine", "disable": ""})
    Tab(cluster, form).save({"comment": "theirs"})
    assert "comment: theirs" in tab.confirm(plan)

    run(cluster, f"record delete www.{DOMAIN} A")
    page = tab.submit({})
    assert "someone else deleted this record" in page
    assert 'value="mine"' in page


@pytest.mark.slow
@pytest.mark.parametrize("form", [Form("primaries", {}, COPY)])
def test_new_key_keeps_the_primaries_and_does_not_replace_another_new_key(cluster: Cluster, form: Form) -> None:
    first, second, third = (Tab(cluster, form) for _ in range(3))
    first.save({"primaries": "127.0.0.1:54"})
    assert second.save({"tsig": KEY}).startswith("Warning: Saved")  # Nothing listens at that address.
    secrets = cluster.list(SECRETS)

    assert "tsig: (another secret)" in third.save({"tsig": OTHER_KEY})

    assert (third.fields["primaries"], third.fields["tsig"]) == ("127.0.0.1:54", OTHER_KEY)
    assert cluster.list(SECRETS) == secrets


@pytest.mark.slow
@pytest.mark.parametrize("form", [Form("sources", {})])
def test_empty_exclude_networks_is_the_default_and_none_is_an_empty_list(cluster: Cluster, form: Form) -> None:
    for text, expected in (("none", []), ("", None), ("private", ["private"]), ("none", []), ("", None)):
        Tab(cluster, form).save({"excludeNetworks": text})
        assert cluster.list(ZONES)[0]["spec"].get("sources", {}).get("excludeNetworks") == expected
        assert Tab(cluster, form).fields["excludeNetworks"] == text
