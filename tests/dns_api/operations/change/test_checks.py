"""Every check through every operation, in the CLI and the console, and through `plan -f` and `apply -f`.

`OPERATIONS` says how each front end is asked for a change. `SITUATIONS` has a state and a change that each check objects
to. The tests are generated from the two tables.
"""

import asyncio
import html
import json
import re
import shlex
from collections import Counter
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
import yaml
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from controllers.api.group import CORE_FINALIZER, NAMESPACES, PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.switches import HEALTH_CHECKS, UP_SETTINGS_ANNOTATION
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.zone_history import Declaration
from controllers.providers.hosted.contract import provider_manifest
from dns_api.cli import change as cli_change
from dns_api.cli.connection import Connection
from dns_api.cli.console.cluster import Cluster
from dns_api.cli.console.command import VIEWS
from dns_api.cli.console.server import Console, Page, Request
from dns_api.operations.change import checks
from dns_api.operations.change.checks import Evidence
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.writes import check_deletions
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.reader import Reader
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey
from tests.dns_api.cli.command import Cli, Result
from tests.dns_api.operations.conftest import write_kubeconfig
from tests.dns_api.operations.objects import (
    DELETING,
    GITOPS,
    HOSTED,
    ORPHANS,
    ROUTE53,
    SECONDARY,
    SECONDARY_HEAD,
    SERVED,
    blocked,
    build,
    content,
    record,
    record_set,
    report,
    requests,
    store,
    transfer,
    unit,
    zone,
    zone_class,
)
from tests.dns_api.operations.revisions import change, publish, revision
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.fake_api import Request as ApiRequest
from tests.support.objects import to_yaml
from tools.process import ROOT

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _name_that_fills_the_history(monkeypatch: pytest.MonkeyPatch) -> None:
    """No single record is that large. tests/simulation/test_undo.py tries the real limit."""
    monkeypatch.setattr(
        checks.deletions, "fits_in_history", lambda changes: all(each.record.name != "huge" for each in changes)
    )


@dataclass(frozen=True)
class Operation:
    """A way to add, edit or remove a record of `z.test`, or to create or configure that zone.

    Attributes:
        needs: The state that the operation starts from. See `Site.arrange`.
        exempt: The checks that have nothing to say here.
    """

    kinds: str
    command: str = ""
    page: str = ""
    form: Mapping[str, str] = field(default_factory=dict)
    needs: str = ""
    exempt: Sequence[object] = ()


# The manager's answer is predicted for RecordSets that are written to a running primary zone. For the
# addresses that a change of a Zone makes public, see tests/simulation/test_previews.py.
UNPREDICTED = checks.rejected_records, checks.guarded_zones, checks.private_data
# Each predicts a controller's rule. For the first two, see tests/conformance/test_existing_zones.py.
REFUSING = checks.retained_records, checks.name_server_addresses, checks.rejected_records, checks.second_zones
FIELDS = {"name": "{name}", "type": "{type}", "values": "{value}"}
OPERATIONS = {
    "add": Operation("add", "record add {name}.z.test {type} {value} --zone z", "/record", FIELDS),
    "set": Operation(
        "edit",
        "record set {name}.z.test {type} {value} --force",
        "/record",
        FIELDS | {"key": "own/it"},
    ),
    "delete": Operation(
        "remove", "record delete {name}.z.test {type} --force", "/record", {"key": "own/it", "delete": ""}
    ),
    "selection": Operation("remove", "", "/selection", {"select:own/it": "", "delete": ""}),
    "replace": Operation(
        "edit",
        "record replace 192.0.2.1 {value} --force",
        "//search",
        {"value": "192.0.2.1", "new": "{value}", "force": ""},
    ),
    "import": Operation(
        "add edit", "zone import {file} --origin z.test --apply --name z", "/import", {"text": "{line}"}
    ),
    # It leaves what a tool manages.
    "prune": Operation("remove", "zone import {file} --origin z.test --apply --prune", exempt=[checks.managed_records]),
    "import zone": Operation("create", "zone import {file} --origin z.test --apply --zone-class c"),
    "rollback": Operation("add edit remove", "zone rollback z --to 0", "/rollback", {"to": "0"}),
    "create": Operation("create", "zone create z.test --zone-class c", "//zones/new", {"zone": "z.test", "class": "c"}),
    "delete zone": Operation(
        "remove", "zone delete z --force", "/delete", {"typed-name": "z.test"}, exempt=UNPREDICTED
    ),
    "release": Operation("configure", "zone delete z --keep-records", "/release", {"typed-name": "z.test"}),
    # The audit leaves out terminating and secondary zones.
    "undelete": Operation(
        "add", "zone undelete z", "/undelete", {}, "terminating", [*UNPREDICTED, checks.broken_records]
    ),
    "convert": Operation("add", "zone convert z", "/convert", {}, "secondary", [*UNPREDICTED, checks.broken_records]),
    "confirm": Operation("configure", "zone confirm z", "/approve", needs="blocked"),
    "orphans": Operation("configure", "zone confirm z --remove-orphans", "/orphans", needs="orphans"),
    # A tool cannot undo an eviction.
    "evict": Operation(
        "remove",
        "zone evict z shop",
        "/evictions",
        {"namespace": "shop"},
        "tenant",
        [*UNPREDICTED, checks.managed_records],
    ),
    "settings": Operation("configure", "zone set z --soa-ttl 61", "/settings", {"soa-ttl": "61"}),
    "dnssec": Operation("configure", "dnssec enable z", "/dnssec", {"dnssec": "on"}),
    "delegate": Operation("configure", "zone set z --delegate", "/delegation", {"delegation": "on"}),
    "share": Operation("configure", "zone set z --allow-all-namespaces", "/sharing", {"allow-all-namespaces": "on"}),
    "grant": Operation(
        "configure", "zone grant z shop shop --type A", "/grants", {"namespace": "shop", "name": "shop", "type": "A"}
    ),
    "take over": Operation("configure", "zone set z --take-over shop/www", "/sharing", {"take-over": "shop/www"}),
    "sources": Operation("configure", "zone sources z --select all", "/sources", {"select": "all"}),
    "include": Operation("configure", "zone include z none"),
}


@dataclass(frozen=True)
class Situation:
    """The change of one record from `old` to `new`, and the state that makes `check` say `expected`.

    `is_for_manifests` is false if the check must be silent about the same change in a manifest.
    """

    kind: str
    check: object = None
    expected: str = ""
    old: Manifest | None = None
    new: Manifest | None = None
    meta: Manifest = field(default_factory=dict)
    others: Sequence[Manifest] = ()
    provider: Manifest = field(default_factory=lambda: HOSTED)
    parameters: Manifest = field(default_factory=dict)
    class_spec: Manifest = field(default_factory=dict)
    is_for_manifests: bool = True


def other_zone(domain: str, fields: Manifest, group: str = "", meta: Manifest | None = None) -> list[Manifest]:
    state = SERVED | {"provider": {"data": {"serverGroup": group} if group else {}}, "nameServers": ["ns.example.net"]}
    neighbor = zone("y", state=state, domainName=domain, zoneClassRef={"name": "y"})
    return [neighbor, zone_class("y"), record_set("other", fields | {"zoneRef": {"name": "y"}}, meta=meta or {})]


WWW, MOVED = content("www"), content("www", "192.0.2.2")
CUT = {"name": "lab", "type": "NS", "ttl": 60, "ns": {"nameServers": ["ns.example.net"]}}
CHECKED = {"options": {"routing": {"healthCheck": {"protocol": "TCP", "port": 80}}}}
RFC2136 = {"name": "rfc2136.dns.appthrust.io", "version": "v1alpha1"}
CLOUDFLARE = {"name": "cloudflare.dns.appthrust.io", "version": "v1alpha1"}
PROXIED_AAAA = {
    "name": "www",
    "type": "AAAA",
    "aaaa": {"addresses": ["2001:db8::1"]},
    "provider": CLOUDFLARE,
    "options": {"proxied": True, "ttl": "Auto"},
}
LIVE = {"conditions": [each | {"observedGeneration": 1} for each in SERVED["conditions"]]}
PUBLIC_CLASS = zone_class("public", provider=ROUTE53)
PUBLIC_VIEW = [
    zone(
        "public",
        provider=ROUTE53,
        zoneClassRef={"name": "public"},
        include={"name": "z"},
        sources={"excludeNetworks": []},
    ),
    PUBLIC_CLASS | {"spec": PUBLIC_CLASS["spec"] | {"identityRef": {"name": "aws"}, "parameters": {}}, "status": LIVE},
]
GUARD = {"changeGuard": {"maxPercent": 1, "minRecords": 0}}
OLD_KEYS = [build("UpdateKey", name, {"zoneRef": {"name": name}}) for name in ("z", "z.test")]
WORKING_KEY = build(
    "UpdateKey", "k", {"zoneRef": {"name": "z"}, "secretRef": {"name": "k"}, "names": ["*"], "types": ["*"]}
)
SITUATIONS = [
    Situation(
        "remove",
        checks.retained_records,
        "deletion policy is Retain",
        WWW,
        provider=ROUTE53,
        parameters={"recordDeletionPolicy": "Retain"},
    ),
    Situation("remove", checks.name_server_addresses, "its last address stays", content("ns1"), provider=RFC2136),
    Situation("add", checks.hidden_records, "hides www.lab.z.test A", new=CUT, others=[record_set("www.lab")]),
    Situation("add", checks.hidden_records, "is not served", new=content("www.lab"), others=[record_set("lab", CUT)]),
    Situation(
        "add",
        checks.hidden_records,
        "*.z.test will no longer give an address to shop.z.test,",
        new=content("_dmarc.shop", "token", "TXT"),
        others=[record_set("any", content("*"))],
    ),
    Situation(
        "create", checks.names_of_parent, "hides db.z.test A", others=other_zone("test", content("db.z"), meta=GITOPS)
    ),
    Situation(
        "create",
        checks.sources_of_other_views,
        "takes db.z.test A out of Zone y",
        others=other_zone("test", content("db.z"), "inner", {"labels": {MANAGED_BY_LABEL: ENDPOINT_MANAGER}}),
    ),
    Situation(
        "create",
        checks.wildcards_of_parent,
        "*.test CNAME will no longer",
        others=other_zone("test", content("*", "a.example.net", "CNAME")),
    ),
    Situation(
        "add",
        checks.hidden_records,
        "inside the child zone",
        new=content("db.lab"),
        others=other_zone("lab.z.test", WWW),
    ),
    Situation("add", checks.beyond_undo, "too large for the history", new=content("huge")),
    Situation("add", checks.likely_mistakes, "p must be", new=content("_dmarc", "v=DMARC1; p=rejct", "TXT")),
    Situation("add", checks.broken_records, "gone.z.test does not exist", new=content("www", "gone.z.test", "CNAME")),
    Situation(
        "remove",
        checks.broken_records,
        "breaks app.y.test",
        WWW,
        others=other_zone("y.test", content("app", "www.z.test", "CNAME")),
    ),
    Situation(
        "edit",
        checks.proxy_changes,
        "also proxies www.z.test A",
        WWW,
        MOVED,
        others=[record_set("six", PROXIED_AAAA)],
        provider=CLOUDFLARE,
    ),
    Situation("edit", checks.unchecked_health, "counts as healthy", WWW | CHECKED, MOVED | CHECKED),
    Situation("edit", checks.managed_records, "managed by Flux", WWW, MOVED, GITOPS, is_for_manifests=False),
    Situation("remove", checks.managed_records, "managed by Flux", WWW, None, GITOPS, is_for_manifests=False),
    Situation(
        "edit",
        checks.managed_records,
        "managed by UpdateKey",
        WWW,
        MOVED,
        {"labels": {DYNAMIC_LABEL: "true"}},
        [WORKING_KEY],
    ),
    Situation(
        "create",
        checks.public_reverse_zones,
        "10.in-addr.arpa stays",
        others=other_zone("10.in-addr.arpa", WWW),
        parameters={"serverGroup": "inner"},
    ),
    Situation(
        "create",
        checks.children_of_signed_copies,
        "signed zone test does not delegate z.test",
        others=[
            zone(  # The check reads only the status. tests/simulation/test_public_defaults.py transfers a zone.
                "y",
                state=SERVED | {"provider": {"data": {"secondary": {"signedDelegations": ["other"]}}}},
                domainName="test",
                zoneClassRef={"name": "y"},
            ),
            zone_class("y"),
        ],
    ),
    Situation(
        "create",
        checks.private_zones_on_public_servers,
        "also answer for the private Zone",
        others=[zone("y", domainName="y.test", zoneClassRef={"name": "y"}, reachableFrom="Internet"), zone_class("y")],
        parameters={"nameServers": [{"name": "router.lan"}]},
    ),
    Situation(
        "add",
        checks.rejected_records,
        "ZoneNotAccepted",
        new=WWW,
        class_spec={"controllerName": "another.example/controller"},
    ),
    Situation(
        "add",
        checks.private_data,
        "gets private addresses",
        new=content("nas", "10.0.0.5"),
        others=PUBLIC_VIEW,
    ),
    Situation(
        "create",
        checks.second_zones,
        "z.test already exists",
        others=[zone("other/y", state=SERVED | {"nameServers": ["ns.example.net"]}, domainName="z.test")],
    ),
    Situation("create", checks.earlier_credentials, "gets access to the new zone", others=OLD_KEYS),
    Situation(
        "unshare",
        checks.lost_grants,
        "away from all namespaces",
        others=[zone(allowedRecordSets=[{"namespaces": {"from": "All"}}])],
    ),
    Situation("open", checks.risky_settings, "anyone on the Internet"),
    Situation("edit", checks.guarded_zones, "change guard will block", WWW, MOVED, class_spec=GUARD),
    Situation("remove", checks.guarded_zones, "change guard will block", WWW, class_spec=GUARD),
]
HARMLESS = {
    "add": Situation("add", new=WWW),
    "edit": Situation("edit", old=WWW, new=MOVED),
    "remove": Situation("remove", old=WWW),
    "create": Situation("create"),
    "configure": Situation("configure"),
}


def answer_discovery(request: ApiRequest) -> web.Response | None:
    if request.path != f"/apis/{ZONES.api_version}":
        return None
    resources = [
        {"name": each.plural, "kind": each.kind, "namespaced": True} for each in (ZONES, ZONE_CLASSES, RECORD_SETS)
    ]
    return web.json_response({"groupVersion": ZONES.api_version, "resources": resources})


@dataclass
class Site:
    """Both front ends on a fake API server."""

    api: FakeApi
    cluster: Cluster
    directory: Path
    monkeypatch: pytest.MonkeyPatch
    values: dict[str, str] = field(default_factory=dict)

    async def arrange(self, operation: Operation, situation: Situation) -> None:
        if situation.others is PUBLIC_VIEW:
            route53 = ROOT / "crds" / "providers" / f"{ROUTE53['name']}.yaml"
            self.api.put(PROVIDERS.path(), yaml.safe_load(route53.read_text()))
        if situation.provider != HOSTED:
            path = ROOT / "crds" / "providers" / f"{situation.provider['name']}.yaml"
            self.api.put(PROVIDERS.path(), yaml.safe_load(path.read_text()))
            situation = replace(situation, class_spec={"identityRef": {"name": "server"}} | situation.class_spec)
        subject = record(record_set("it", situation.new or situation.old or WWW))
        line = f"{subject.name} 60 {subject.type} {subject.values[0]}\n" if situation.new else ""
        file = self.directory / "source.zone"
        file.write_text(SECONDARY_HEAD + line)
        self.values = {"name": subject.name, "type": subject.type, "value": subject.values[0], "line": line}
        self.values |= {"file": str(file)}

        if situation.kind != "create":
            self._store_zone(operation.needs, situation)
        settings = zone_class(provider=situation.provider, **situation.parameters)
        store(self.api, settings | {"spec": settings["spec"] | situation.class_spec, "status": LIVE}, *situation.others)
        transfer(self.monkeypatch, SECONDARY_HEAD + line)
        self.api.requests.clear()

    def _store_zone(self, needs: str, situation: Situation) -> None:
        key, existing = "shop/it" if needs == "tenant" else "it", []
        held = {"finalizers": [CORE_FINALIZER]}
        if situation.old:
            fields = situation.old | {"provider": situation.provider}
            existing = store(self.api, record_set(key, fields, held | situation.meta, LIVE))
        published = unit(*existing)
        published["spec"]["zone"]["controllerName"] = zone_class(provider=situation.provider)["spec"]["controllerName"]
        published["spec"]["provider"] = situation.provider
        names = "recordSetNamespace", "recordSetName", "observedGeneration"
        results = [{name: item[name] for name in names} | LIVE for item in published["spec"]["recordSets"]]
        undone = [change(key, situation.new, situation.old)] if situation.old != situation.new else []
        if (
            situation.new is None
        ):  # A creation without a declaration is from 0.2.0, and a rollback would only release it.
            undone = [each.model_copy(update={"after": Declaration()}) for each in undone]
        publish(self.api, published | {"status": {"recordSets": results}}, revision(1, *undone))
        variants = {
            "terminating": [zone(meta=DELETING), record_set(key, situation.new, held | DELETING)],
            "secondary": [zone(secondary=SECONDARY)],
            "blocked": [zone(state=blocked())],
            "orphans": [zone(state=SERVED | {"ownership": ORPHANS})],
        }
        store(self.api, *variants.get(needs, [zone(provider=situation.provider)]))

    async def run(self, operation: Operation, *flags: str) -> str:
        arguments = [*shlex.split(operation.command.format_map(self.values)), *flags]
        cli = Cli({"KUBECONFIG": str(self.directory / "kubeconfig")})
        return (await asyncio.to_thread(cli.run, *arguments, stdin="y\n")).output

    async def submit(self, command: str, *manifests: Manifest) -> Result:
        """Run `plan` or `apply` on the names and specs of `manifests`."""
        declared = [
            {name: each[name] for name in ("apiVersion", "kind", "spec")}
            | {"metadata": ObjectKey.parse(each)._asdict()}
            for each in manifests
        ]
        cli = Cli({"KUBECONFIG": str(self.directory / "kubeconfig")})
        return await asyncio.to_thread(cli.run, command, "--force", "-f", "-", stdin=to_yaml(*declared))

    async def declare(self, situation: Situation) -> Manifest:
        """Arrange a situation, and return the manifest of its change. A manifest removes records by disabling them."""
        self.api.intercept(answer_discovery)
        await self.arrange(Operation(situation.kind), situation)
        if situation.kind == "create":
            return zone()
        if situation.kind == "unshare":
            return zone(allowedRecordSets=[])
        if situation.kind == "open":
            return zone_class(transfer={"allow": ["0.0.0.0/0"]})
        fields = situation.new or {**(situation.old or {}), "disabled": True}
        return record_set("it", fields | {"provider": situation.provider})

    async def post(self, operation: Operation, **extra: str) -> str:
        """Return the page that a form leads to, or empty text if its change is made. `//` starts a path outside the zone."""
        is_global = operation.page.startswith("//")
        (route,) = (
            each for each in VIEWS if (each == operation.page[1:] if is_global else each.endswith("}" + operation.page))
        )
        form = {name: text.format_map(self.values) for name, text in operation.form.items()} | extra
        page = await VIEWS[route](Request(self.cluster, {"namespace": "own", "zone": "z"}, form, is_post=True))
        if not isinstance(page, Page):
            return ""
        response = Console(self.cluster, "token", {})._render(make_mocked_request("POST", "/"), page, form=form)
        return html.unescape(response.text or "")

    async def preview(self, operation: Operation, front: str) -> str:
        return await (self.run(operation, "--dry-run") if front == "cli" else self.post(operation))

    def add_check(self, *concerns: Concern) -> list[Concern]:
        """Append a check that reports the content of the returned list."""
        reported = list(concerns)

        async def check(evidence: Evidence) -> AsyncIterator[Concern]:
            assert "z.test" in [each.zone.domain for each in evidence.effects]
            for each in reported:
                yield each

        self.monkeypatch.setattr(checks, "CHECKS", (*checks.CHECKS, check))
        return reported


@pytest.fixture
async def site(api: FakeApi, client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Site]:
    write_kubeconfig(api, tmp_path)
    settings = json.dumps({"configFile": "config.yaml", "off": [HEALTH_CHECKS.key]})
    api.put(
        NAMESPACES.path(), {"metadata": {"name": "dns-api-system", "annotations": {UP_SETTINGS_ANNOTATION: settings}}}
    )
    api.put(NAMESPACES.path(), {"metadata": {"name": "own"}})
    api.put(PROVIDERS.path(), provider_manifest())
    report(api, "POST", "zones", SERVED)
    cluster = Cluster(Connection(client, "own", "fake"), None, "dns-api-system")
    yield Site(api, cluster, tmp_path, monkeypatch)
    await cluster.close()


WAYS = [(name, "cli") for name, each in OPERATIONS.items() if each.command]
WAYS += [(name, "console") for name, each in OPERATIONS.items() if each.page]
PROMPTING = "replace", "rollback", "create", "delete zone", "settings", "delegate", "share"


def cells() -> Iterator[object]:
    for name, front in WAYS:
        for each in SITUATIONS:
            if each.kind in OPERATIONS[name].kinds and each.check not in OPERATIONS[name].exempt:
                yield pytest.param(OPERATIONS[name], front, each, id=f"{name}-{front}-{each.kind}-{each.expected}")


def list_writes(api: FakeApi) -> list[str]:
    """Return the writes, except those with which a conversion has the primary asked before it makes its plan."""
    refreshes = [each for each in api.requests if each.method == "PATCH" and "'refresh'" in str(each.body)]
    return list((Counter(requests(api)) - Counter({"PATCH zones/z": len(refreshes)})).elements())


async def arrange_harmless(site: Site, name: str) -> Operation:
    operation = OPERATIONS[name]
    await site.arrange(operation, HARMLESS[operation.kinds.split()[0]])
    return operation


def test_every_check_has_a_situation_that_a_manifest_can_cause() -> None:
    assert {each.check for each in SITUATIONS if each.is_for_manifests} == set(checks.CHECKS)


@pytest.mark.parametrize("situation", SITUATIONS, ids=lambda each: f"{each.kind}-{each.expected}")
async def test_check_speaks_about_a_manifest(site: Site, situation: Situation) -> None:
    manifest = await site.declare(situation)
    planned = await site.submit("plan", manifest)
    assert (situation.expected in planned.stdout) == situation.is_for_manifests, planned.output
    assert requests(site.api) == []
    if situation.check in REFUSING:
        assert (planned.code, "0 to delete" in planned.stdout) == (1, True), planned.output
    else:
        assert planned.code == 2, planned.output

    if situation.check not in UNPREDICTED:
        applied = await site.submit("apply", manifest)
        assert (situation.expected in applied.stderr) == situation.is_for_manifests, applied.output


@pytest.mark.parametrize("kind", ["add", "edit", "remove", "create"])
async def test_new_check_can_fail_a_plan_while_the_others_are_silent(site: Site, kind: str) -> None:
    manifest = await site.declare(HARMLESS[kind])
    site.add_check(Concern("Not today", Severity.REJECTION))
    result = await site.submit("plan", manifest)
    assert (result.code, "rejected: Not today" in result.stdout, "warning" in result.output) == (1, True, False)


@pytest.mark.parametrize(("stored", "declared"), [("Delete", "Retain"), ("Retain", "Delete")])
async def test_plan_uses_the_policy_that_it_writes(site: Site, stored: str, declared: str) -> None:
    situation = Situation("remove", old=WWW, provider=RFC2136, parameters={"recordDeletionPolicy": stored})
    settings = zone_class(provider=RFC2136)
    settings["spec"] |= {"parameters": {"recordDeletionPolicy": declared}, "identityRef": {"name": "server"}}
    before = settings["spec"] | {"parameters": situation.parameters}
    result = await site.submit("plan", await site.declare(replace(situation, class_spec=before)), settings)
    assert ("cannot be disabled" in result.stdout) == (declared == "Retain"), result.output


async def test_name_server_can_lose_one_of_two_addresses(site: Site) -> None:
    other = {"name": "ns1", "type": "AAAA", "ttl": 60, "aaaa": {"addresses": ["2001:db8::1"]}, "provider": RFC2136}
    situation = Situation("remove", old=content("ns1"), provider=RFC2136, others=[record_set("other", other)])
    assert "1 to delete" in (await site.submit("plan", await site.declare(situation))).stdout


async def test_plan_sees_that_a_new_zone_hides_a_new_record(site: Site) -> None:
    manifest = await site.declare(Situation("add", new=content("db.lab")))
    result = await site.submit("plan", manifest, zone("lab", domainName="lab.z.test"))
    assert "inside the child zone lab.z.test" in result.stdout


@pytest.mark.parametrize(("operation", "front", "situation"), list(cells()))
async def test_check_speaks_before_anything_is_written(
    site: Site, operation: Operation, front: str, situation: Situation
) -> None:
    await site.arrange(operation, situation)
    assert situation.expected in await site.preview(operation, front)
    assert list_writes(site.api) == []


@pytest.mark.parametrize(("name", "front"), WAYS)
async def test_new_check_can_stop_any_operation_while_the_others_are_silent(site: Site, name: str, front: str) -> None:
    operation = await arrange_harmless(site, name)
    site.add_check(Concern("Not today", Severity.REJECTION))
    text = await (site.run(operation) if front == "cli" else site.post(operation))
    assert "Not today" in text
    assert {each.expected for each in SITUATIONS if each.expected in text} == set()
    assert list_writes(site.api) == []


@pytest.mark.parametrize("name", [name for name, front in WAYS if front == "console"])
async def test_console_applies_only_the_plan_that_was_shown(site: Site, name: str) -> None:
    operation = await arrange_harmless(site, name)
    concerns = site.add_check(Concern("Shown"))
    (token,) = re.findall(r'name="confirm" value="(\w+)"', await site.post(operation))
    concerns.append(Concern("Not shown"))
    has_own_scope = name in ("confirm", "orphans", "evict")
    assert "Nothing was saved" in await site.post(operation, confirm="another" if has_own_scope else token)
    assert list_writes(site.api) == []
    if not has_own_scope:
        concerns.pop()
    with suppress(CommandError):  # No manager answers.
        await site.post(operation, confirm=token)
    assert list_writes(site.api)


@pytest.mark.parametrize("name", PROMPTING)
@pytest.mark.parametrize("is_stale", [False, True])
async def test_command_applies_only_the_plan_that_was_shown(site: Site, name: str, is_stale: bool) -> None:
    operation = await arrange_harmless(site, name)
    concerns = site.add_check(Concern("Shown", Severity.OUTAGE))
    if is_stale:
        site.monkeypatch.setattr(cli_change, "require_confirmation", lambda _: concerns.append(Concern("Not shown")))
    assert ("nothing was saved" in await site.run(operation, "--no-wait")) == is_stale
    assert bool(requests(site.api)) != is_stale


async def test_record_that_is_added_during_the_prompt_stops_a_deletion(site: Site) -> None:
    operation = await arrange_harmless(site, "delete zone")
    site.monkeypatch.setattr(cli_change, "require_confirmation", lambda _: store(site.api, record_set("late")))
    assert "nothing was saved" in await site.run(operation)
    assert requests(site.api) == []


@pytest.mark.parametrize(
    ("others", "new"),
    [
        pytest.param(other_zone("test", content("quiz")), None, id="outside"),
        pytest.param(other_zone("test", content("db.z"), "inner"), None, id="other view"),
        pytest.param(other_zone("test", CUT | {"name": "z"}), None, id="delegated"),
        pytest.param(other_zone("test", content("www.z")), WWW, id="imported"),
    ],
)
async def test_new_zone_hides_nothing(site: Site, others: list[Manifest], new: Manifest | None) -> None:
    await site.arrange(OPERATIONS["import zone"], Situation("create", new=new, others=others))
    text = await site.preview(OPERATIONS["import zone"], "cli")
    assert ("Plan:" in text, "hides" in text) == (True, False)


@pytest.mark.parametrize(("new", "group"), [(CUT, ""), (content("slab"), ""), (content("db.lab"), "inner")])
async def test_child_zone_hides_nothing(site: Site, new: Manifest, group: str) -> None:
    await site.arrange(OPERATIONS["add"], Situation("add", new=new, others=other_zone("lab.z.test", WWW, group)))
    text = await site.preview(OPERATIONS["add"], "cli")
    assert ("would change" in text, "is not served" in text) == (True, False)


@pytest.mark.parametrize(
    ("policy", "new", "is_retained"),
    [
        ("Retain", content("www", "hello", "TXT"), True),
        ("Retain", content("www", "a.example", "CNAME"), False),
        ("Delete", None, False),
    ],
)
async def test_only_a_replacement_removes_a_retained_record(
    site: Site, policy: str, new: Manifest | None, is_retained: bool
) -> None:
    situation = Situation("remove", old=WWW, new=new, provider=ROUTE53, parameters={"recordDeletionPolicy": policy})
    await site.arrange(OPERATIONS["prune"], situation)
    text = await site.preview(OPERATIONS["prune"], "cli")
    assert ("1 to delete" in text, "keeps serving" in text) == (True, is_retained)


async def test_deleting_a_record_set_as_an_object_gets_the_same_checks(site: Site, client: Client) -> None:
    situation = next(each for each in SITUATIONS if each.check is checks.retained_records)
    await site.arrange(OPERATIONS["prune"], situation)
    reader = Reader(client, "own")
    keys = [ObjectKey.parse(each) for each in await reader.list_objects(RECORD_SETS)]
    assert any("keeps serving" in each.text for each in await check_deletions(reader, keys, ()))
    assert await check_deletions(reader, (), ()) == []


def test_only_the_review_makes_a_plan_and_only_apply_writes_a_step() -> None:
    sources = [each for package in ("dns_api/cli", "dns_api/operations") for each in (ROOT / package).rglob("*.py")]
    pattern = re.compile(r"\bPlan\(|\w\.write\((context|WriteContext)")
    assert [each.name for each in sources if pattern.search(each.read_text())] == ["review.py"]
