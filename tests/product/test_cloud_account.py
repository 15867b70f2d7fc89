"""Connecting an account at Route 53 or Cloudflare from the command line, without manifests."""

import asyncio
import json
import re
from base64 import b64encode
from collections.abc import Iterator
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest

from dns_api.cli.zone.export_command import EXIT_SKIPPED
from lib.base import system
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.controllers.providers.route53.harness import ACCOUNT, KEY_ID, SECRET, foreign_zone
from tests.dns_api.cli.command import Cli, printed_restore
from tests.dns_api.operations.zone_files import HEAD
from tests.simulator.backends import BACKENDS
from tests.simulator.up import SimulatedUp
from tests.simulator.world import TIMEOUT_S, active_world

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("virtual_time")]

DOMAIN = "shop.example"
WWW = f"www.{DOMAIN}"
only_route53 = pytest.mark.parametrize("site", ["route53"], indirect=True)
only_cloudflare = pytest.mark.parametrize("site", ["cloudflare"], indirect=True)


@dataclass
class Site:
    provider: str
    backend: Any
    up: SimulatedUp
    cli: Cli

    def create(self, domain: str = DOMAIN) -> list[str]:
        return ["zone", "create", domain, "--provider", self.provider]

    def import_zone(self, zone: str = DOMAIN) -> list[str]:
        return ["zone", "import", f"--{self.provider}", zone, "--apply"]

    def objects(self) -> list[Any]:
        kinds = ("zones", "zoneclasses", f"{self.provider}identities", "secrets")
        return [each for kind in kinds for each in json.loads(self.cli.ok("get", kind, "-o", "json"))["items"]]

    def addresses(self) -> set[str]:
        return {address for _, address in self.backend.lookup(DOMAIN, WWW, "A")}

    def with_environment(self, **variables: str) -> Cli:
        return replace(self.cli, environment={**self.cli.environment, **variables})

    def restart(self, *options: str) -> None:
        self.up.stop()
        self.up = SimulatedUp(self.up.world, self.up.data_dir.parent, options=options)
        self.up.start()


@pytest.fixture(params=["route53", "cloudflare"])
def site(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    world, provider, started = active_world(), request.param, asyncio.Event()
    assert world is not None
    backend: Any = BACKENDS[provider](asyncio.Runner(), None)  # type: ignore[arg-type]  # Clouds use no API client.

    async def serve() -> None:
        async with AsyncExitStack() as stack:
            await backend.start(stack)
            started.set()
            await asyncio.Event().wait()

    process = world.spawn(provider, serve())
    assert world.run_until(started.is_set, TIMEOUT_S)
    if provider == "route53":
        monkeypatch.setenv("AWS_ENDPOINT_URL", backend._aws.url)
    else:
        monkeypatch.setenv("CLOUDFLARE_BASE_URL", backend._api.url)
    up = SimulatedUp(world, tmp_path, options=[f"--{provider}"])
    up.start()
    cli = Cli({"KUBECONFIG": str(up.kubeconfig), "HOME": str(tmp_path), "CLOUDFLARE_API_TOKEN": TOKEN})
    site = Site(provider, backend, up, cli)
    yield site
    site.up.stop()
    process.stop()
    assert site.up.logged_errors() == ""


def reveals(text: str, *secrets: str) -> bool:
    return any(each in text or b64encode(each.encode()).decode() in text for each in secrets)


def as_shared(generated: Any) -> Any:
    """Return a second ZoneClass that opens the account of a generated one to every domain."""
    spec = {name: value for name, value in generated["spec"].items() if name != "allowedZones"}
    return {"apiVersion": generated["apiVersion"], "kind": "ZoneClass", "metadata": {"name": "shared"}, "spec": spec}


def test_zone_is_created_deleted_without_leftovers_and_restored(site: Site) -> None:
    cli = site.cli
    preview = cli.run(*site.create(), "--dry-run", "-o", "yaml")
    assert (ACCOUNT if site.provider == "route53" else "Example Inc.") in preview.stderr
    assert ("token will be stored" in preview.stderr) == (site.provider == "cloudflare")
    assert "Identity\n" in preview.stdout
    assert not reveals(preview.output, TOKEN, KEY_ID, SECRET)
    assert "omit --dnssec" in cli.fails(*site.create(), "--dnssec")
    assert site.objects() == []

    cli.ok(*site.create())
    assert "already exists" in cli.ok(*site.create())
    cli.ok("record", "add", WWW, "A", "192.0.2.1")
    assert site.addresses() == {"192.0.2.1"}
    assert not reveals(str(site.objects()), KEY_ID, SECRET)

    deletion = cli.ok("zone", "delete", DOMAIN, "--yes")
    restore = printed_restore(deletion)
    has_token = reveals(Path(restore[1]).read_text(), TOKEN)
    assert has_token == ("contains the API token" in deletion) == (site.provider == "cloudflare")
    assert (site.objects(), site.addresses()) == ([], set())
    cli.ok(*restore)
    cli.ok("wait", "recordsets")
    assert site.addresses() == {"192.0.2.1"}

    site.backend.set_addresses(DOMAIN, f"dashboard.{DOMAIN}", "192.0.2.9")
    cli.ok(*site.import_zone(), "--strict")
    assert "192.0.2.9" in cli.ok("record", "list")
    cli.ok("zone", "delete", DOMAIN, "--keep-records", "--yes")
    cli.ok(*site.import_zone(), "--strict")  # The entries that the deleted Zone has left are this installation's own.
    cli.ok("record", "set", WWW, "A", "192.0.2.2")
    assert site.addresses() == {"192.0.2.2"}


def test_import_changes_no_record_and_deletion_keeps_the_zone(site: Site) -> None:
    cli, backend = site.cli, site.backend
    backend.create_zone(DOMAIN)
    backend.set_addresses(DOMAIN, WWW, "192.0.2.1")
    before = list(backend.zones())
    assert f"zone import --{site.provider}" in cli.fails(*site.create())
    assert f"can read {DOMAIN}" in cli.fails(*site.import_zone("typo.example"))
    assert "Account: " in cli.ok(*site.import_zone(), "--dry-run")
    assert site.objects() == []

    imported = cli.run(*site.import_zone("Shop.Example."))
    assert (imported.code, "NS records" in imported.output) == (0, False), imported.output
    assert "0 to create, 0 to change" in cli.ok(*site.import_zone())
    for unclear in (("zone", "delete", DOMAIN), ("zone", "delete", DOMAIN, "--yes"), ("delete", "zone", DOMAIN)):
        result = cli.run(*unclear)
        assert (result.code, "--keep-records" in result.output) == (1, True), result
    site.up.world.sleep(600)
    assert list(backend.zones()) == before
    cli.ok("zone", "delete", DOMAIN, "--keep-records", "--yes")
    assert (site.objects(), list(backend.zones())) == ([], before)

    cli.ok(*site.create(), "--adopt-zone", DOMAIN)
    cli.ok(*site.import_zone())
    cli.ok("zone", "set", DOMAIN, "--owner-id", "prod", "--yes")
    cli.ok("zone", "delete", DOMAIN, "--with-records")
    assert (backend.has_zone(DOMAIN), site.addresses()) == (True, set())


def test_zone_file_and_hosted_zone_reach_the_provider(site: Site, tmp_path: Path) -> None:
    file = tmp_path / "zone"
    file.write_text(
        f"$ORIGIN {DOMAIN}.\n$TTL 300\n@ SOA ns.test. a.test. 1 3600 600 864000 300\n@ NS ns.test.\nwww A 192.0.2.1\n"
    )
    site.cli.ok("zone", "import", str(file), "--provider", site.provider, "--apply")
    assert site.addresses() == {"192.0.2.1"}

    site.cli.ok("zone", "create", "home.example")
    moved = site.cli.run("zone", "move", "home.example", "--provider", site.provider, "--yes")
    assert "Account: " in moved.stdout, moved
    assert site.backend.has_zone("home.example"), moved
    site.cli.ok("zone", "move", "home.example", "--cancel", "--yes")
    assert not [each for each in site.objects() if each["metadata"]["name"].startswith("home.example-")]


@only_cloudflare
def test_unquoted_policy_in_a_zone_file_is_reported_first(site: Site, tmp_path: Path) -> None:
    file = tmp_path / "zone"
    file.write_text(f"{HEAD}_dmarc TXT v=DMARC1; p=reject\n")
    first_line = site.cli.run("zone", "import", str(file), "--apply").stderr.splitlines()[0]
    assert first_line.startswith("warning: ")
    assert first_line.endswith('write it as "v=DMARC1; p=reject"')


def test_commands_name_the_flag_after_a_restart_without_it(site: Site) -> None:
    cli, flag = site.cli, f"dns-api up --{site.provider}"
    cli.ok(*site.create())
    addition = ("record", "add", WWW, "A", "192.0.2.1")
    manifest = cli.ok(*addition, "--dry-run", "-o", "yaml")
    site.restart()

    start = system.monotonic()
    for command in (addition, site.create("other.example"), site.import_zone(), ("zone", "delete", DOMAIN, "--yes")):
        assert flag in cli.fails(*command), command
    for tolerated in (("zone", "list"), ("zone", "show", DOMAIN), ("record", "list"), ("apply", "-f", "-")):
        result = cli.run(*tolerated, stdin=manifest)
        assert (result.code, flag in result.stderr) == (0, True), result
    assert "ProviderOff" in cli.ok("zone", "list")
    assert system.monotonic() - start < 5
    for diagnosis in (("trace", WWW), ("verify", DOMAIN)):
        assert flag in " ".join(cli.run(*diagnosis).output.split()), diagnosis
    assert flag in cli.fails("wait", "recordsets", "--timeout=5s")

    site.restart(f"--{site.provider}")
    cli.ok("wait", "recordsets")
    assert site.addresses() == {"192.0.2.1"}


@only_route53
def test_domain_of_a_public_and_a_private_zone_is_refused(site: Site) -> None:
    public, private = (foreign_zone(site.backend._aws, DOMAIN, private=each) for each in (False, True))
    for command in (site.import_zone(), [*site.create(), "--adopt-zone", DOMAIN]):
        refusal = site.cli.fails(*command)
        assert f"{public.id} (public)" in refusal
        assert f"{private.id} (private)" in refusal
    site.cli.ok(*site.import_zone(public.id))
    site.cli.ok(*site.import_zone(private.id), "--name", "internal")
    assert site.cli.object("zoneclass/internal")["spec"]["parameters"]["zoneType"] == "Private"


@only_route53
def test_account_that_the_manager_cannot_use_is_not_saved(site: Site) -> None:
    assert "Set AWS_PROFILE" in site.with_environment(AWS_ACCESS_KEY_ID="").fails(*site.create())
    site.restart("--route53", "--route53-allowed-accounts=999999999999")
    assert "DeniedByPolicy" in site.cli.fails(*site.create())
    assert site.objects() == []


@only_cloudflare
def test_unusable_token_is_neither_printed_nor_stored(site: Site) -> None:
    state = site.backend._state
    site.backend.create_zone("other.example")
    state.add_token("secret-of-two", site.backend._account, state.add_account("Other"))
    state.add_token("secret-for-dns", site.backend._account).zone_read_and_dns_edit_only = True
    problems = {
        "": "CLOUDFLARE_API_TOKEN must be set",
        "Bearer secret-\nvalue": "only the token",
        "secret-revoked": "cannot connect",
        "secret-of-two": "Restrict it to one",
        "secret-for-dns": "was rejected",
    }
    for token, problem in problems.items():
        refusal = site.with_environment(CLOUDFLARE_API_TOKEN=token).fails(*site.create())
        assert problem in refusal
        assert "secret-" not in refusal
        assert site.objects() == [], refusal
    site.with_environment(CLOUDFLARE_API_TOKEN="secret-for-dns\n").ok(*site.import_zone("other.example"))


@only_cloudflare
def test_shared_class_needs_no_token_and_keeps_a_generated_identity(site: Site) -> None:
    site.cli.ok(*site.create())
    generated = site.cli.object("zoneclass", DOMAIN)
    site.cli.ok("apply", "-f", "-", stdin=json.dumps(as_shared(generated)))
    site.cli.ok("zone", "delete", DOMAIN)
    assert "with ZoneClass shared" in site.with_environment(CLOUDFLARE_API_TOKEN="").ok(*site.create("other.example"))


def test_admin_of_the_namespace_reaches_no_other_zone_of_the_account(site: Site, tmp_path: Path) -> None:
    owner, backend = site.cli, site.backend
    (tmp_path / "admin").write_text(owner.run("token", "create", "shop", "--role", "admin", "-n", "shop").stdout)
    owner.ok(*site.create(), "-n", "shop")
    owner.ok("zone", "create", "home.example", "-n", "shop")
    admin = site.with_environment(KUBECONFIG=str(tmp_path / "admin"))
    others = {domain: backend.create_zone(domain) for domain in ("corp.example", f"pay.{DOMAIN}")}
    for domain in others:
        backend.set_addresses(domain, f"www.{domain}", "192.0.2.1")
    before = list(backend.zones())

    generated, own = admin.object("zoneclass", DOMAIN), admin.object("zone", DOMAIN)
    for manifest in (as_shared(generated), as_shared(generated) | {"metadata": {"name": DOMAIN}}):
        assert "forbidden" in admin.fails("apply", "-f", "-", stdin=json.dumps(manifest))
    for kind in ("secrets", f"{site.provider}identities"):
        assert "forbidden" in admin.fails("get", kind)

    def request(name: str, domain: str, **more: Any) -> None:
        spec = {"domainName": domain, "provider": own["spec"]["provider"], "zoneClassRef": {"name": DOMAIN}, **more}
        zone = {"apiVersion": own["apiVersion"], "kind": "Zone", "metadata": {"name": name}, "spec": spec}
        admin.ok("apply", "-f", "-", stdin=json.dumps(zone))
        site.up.world.sleep(10)

    for domain in (*others, "new.example", f"new.{DOMAIN}"):
        request(domain, domain, **({"adoption": others[domain]} if domain in others else {}))
        assert "NotAllowedByZoneClass" in str(admin.object("zone", domain)["status"]), domain
        admin.ok("zone", "delete", domain, "--keep-records", "--yes")
    request("disguised", DOMAIN, adoption=others["corp.example"])
    assert "ExternalResourceMismatch" in str(admin.object("zone", "disguised")["status"])
    admin.ok("zone", "delete", "disguised", "--keep-records", "--yes")

    with_class = ("--zone-class", DOMAIN)
    assert "allowedZones" in admin.fails("zone", "move", "home.example", *with_class, "--yes")
    assert "allowedZones" in admin.fails(*site.import_zone("corp.example"), *with_class)
    admin.fails(*site.import_zone("corp.example"))
    site.up.world.sleep(60)
    assert list(backend.zones()) == before

    admin.ok("record", "add", WWW, "A", "192.0.2.1")
    deletion = admin.ok("zone", "delete", DOMAIN, "--yes")
    assert "API token" not in deletion
    assert not reveals(Path(printed_restore(deletion)[1]).read_text(), TOKEN)


def test_plan_names_the_account_of_a_class_and_refuses_an_import_from_another(site: Site) -> None:
    cli, backend = site.cli, site.backend
    cli.ok(*site.create())
    cli.ok("apply", "-f", "-", stdin=json.dumps(as_shared(cli.object("zoneclass", DOMAIN))))
    cli.ok("zone", "create", "home.example")
    backend.create_zone("same.example")
    account = ACCOUNT if site.provider == "route53" else "Example Inc."
    move = ("zone", "move", "home.example", "--zone-class", "shared")
    for command in (site.create("new.example"), site.import_zone("same.example"), move):
        (line,) = (each for each in cli.ok(*command, "--dry-run").splitlines() if each.startswith("Account: "))
        assert (account in line, line.endswith("ZoneClass shared")) == (True, True), line

    if site.provider == "route53":
        identity = cli.object("route53identity", DOMAIN)
        identity["spec"]["accountID"] = account = "999999999999"
        cli.ok("apply", "--force", "-f", "-", stdin=json.dumps(identity | {"metadata": {"name": DOMAIN}}))
        backend.create_zone("b.example")
    else:
        other = backend._state.add_account("Other")
        backend._state.add_token("secret-of-b", other)
        backend._state.add_zone(other, "b.example")
        cli = site.with_environment(CLOUDFLARE_API_TOKEN="secret-of-b")
    before = {(each["kind"], each["metadata"]["name"]) for each in site.objects()}
    for command in (
        site.import_zone("b.example"),
        [*site.import_zone("b.example"), "--zone-class", "shared"],
        [*site.create("b.example"), "--adopt-zone", "b.example"],
    ):
        refusal = cli.fails(*command)
        assert ("your credentials are for" in refusal, account in refusal) == (True, True), refusal
    assert {(each["kind"], each["metadata"]["name"]) for each in site.objects()} == before


def test_trace_does_not_confirm_a_delegation_that_the_provider_refuses(site: Site) -> None:
    cli, child = site.cli, f"home.{DOMAIN}"
    cli.ok(*site.create())
    site.backend.set_addresses(DOMAIN, f"vpn.{child}", "192.0.2.7")
    cli.run("zone", "create", child, "--name-server", f"ns1.{child}=192.0.2.53", "--delegate", "--yes")
    assert not site.backend.lookup(DOMAIN, f"ns1.{child}", "A")
    output = " ".join(cli.run("trace", f"vpn.{child}").output.split())
    assert f"delegates {child}" not in output
    assert f"Problem: {child} NS is refused or pending" in output
    assert "would hide unmanaged records" in output


def import_with_dashboard_record(site: Site) -> None:
    """Import a zone, and then add a record for mail at the provider."""
    site.backend.create_zone(DOMAIN)
    site.backend.set_addresses(DOMAIN, WWW, "192.0.2.1")
    site.cli.ok(*site.import_zone())
    site.backend.add_record(DOMAIN, DOMAIN, "TXT", '"v=spf1 mx -all"')


def printed_import(output: str) -> list[str]:
    return str(re.findall(r"`dns-api (zone import [^`]+)`", output)[0]).split()


def test_export_names_the_records_that_are_not_managed(site: Site) -> None:
    import_with_dashboard_record(site)
    exported = site.cli.run("zone", "export", DOMAIN)
    assert (exported.code, f"skipped: {DOMAIN} TXT is not managed" in exported.stderr) == (EXIT_SKIPPED, True)
    assert f"; not managed by dns-api: {DOMAIN} TXT" in exported.stdout

    blind = site.with_environment(CLOUDFLARE_API_TOKEN="", AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="")
    partial = blind.run("zone", "export", DOMAIN)
    assert (partial.code, "only the records that dns-api manages" in partial.stderr) == (0, True), partial
    assert partial.stdout.startswith("; this file has only the records that dns-api manages")

    site.cli.ok(*printed_import(exported.stderr))
    complete = site.cli.ok("zone", "export", DOMAIN)
    assert ("v=spf1" in complete, "this file" in complete) == (True, False)


@pytest.mark.parametrize("imports", [False, True])
def test_move_names_what_stays_behind_and_asks(site: Site, imports: bool) -> None:
    import_with_dashboard_record(site)
    cli, move = site.cli, ("zone", "move", DOMAIN)
    started = cli.run(*move, "--provider", "hosted", "--yes")
    assert (started.code, "some records would stay behind" in started.stdout) == (0, True), started
    refused = cli.fails(*move, "--finish")
    assert f"has {DOMAIN} TXT; import them with" in refused
    if imports:
        cli.ok(*printed_import(refused))
        site.up.world.sleep(30)
    finished = cli.run(*move, "--finish", "--yes")
    assert (finished.code, f"{DOMAIN} TXT" in finished.stderr) == (0, not imports), finished
    exported = cli.ok("zone", "export", DOMAIN)
    assert ("v=spf1" in exported, "this file" in exported) == (imports, False)


@pytest.mark.parametrize("imports", [False, True])
def test_doctor_advises_on_a_rebuild_only_for_zones_from_manifests(site: Site, imports: bool) -> None:
    if imports:
        import_with_dashboard_record(site)
    else:
        assert "Ownership: keep the TXT records _dnsweaver*" in site.cli.ok(*site.create())
        site.cli.ok("record", "add", WWW, "A", "192.0.2.1")
        names = {name for _, records in site.backend.zones() for name, kind, _, _ in records if kind == "TXT"}
        assert names
        assert all(each.startswith(("_dnsweaver", "_dw-p", "_dns-api-state", "_da-p")) for each in names), names
    doctor = site.cli.run("doctor")
    assert (doctor.code, " 0 warning," in doctor.output) == (0, True), doctor.output

    zone = site.cli.object("zone", DOMAIN)
    manifest = {name: zone[name] for name in ("apiVersion", "kind", "spec")} | {"metadata": {"name": DOMAIN}}
    site.cli.ok("apply", "-f", "-", stdin=json.dumps(manifest))
    assert "a rebuilt cluster" in site.cli.run("doctor").output


@only_cloudflare
def test_slips_get_a_plain_answer(site: Site) -> None:
    cli = site.cli
    assert "there is no provider aws; choose one of cloudflare, " in cli.fails(*site.create()[:-1], "aws")
    cli.ok(*site.create())
    assert "where all its records are public" in cli.fails("zone", "create", DOMAIN)
    for target in ("https://app.example.net/", "app.example.net:8443", "app.example.net/shop"):
        error = cli.fails("record", "add", WWW, "CNAME", target)
        assert (repr(target) in error, "not a URL" in error) == (True, True)
    cli.ok("record", "add", WWW, "CNAME", "5.0/26.2.0.192.in-addr.arpa.", "--dry-run")


@only_cloudflare
def test_user_of_one_namespace_is_asked_too_and_told_that_the_preview_is_partial(site: Site, tmp_path: Path) -> None:
    cli, kubeconfig = site.cli, tmp_path / "admin.kubeconfig"
    cli.ok(*site.create(), "--name", "public")
    cli.ok("zone", "create", DOMAIN, "--name", "lan")
    kubeconfig.write_text(cli.ok("token", "create", "alice", "--role", "admin", "-n", "default"))
    admin = site.with_environment(KUBECONFIG=str(kubeconfig))
    refused = admin.fails("zone", "include", "public", "lan")
    assert ("present and future names" in refused, "the preview is partial" in refused) == (True, True)
    admin.ok("zone", "include", "public", "lan", "--yes")
    assert admin.run("record", "add", WWW, "A", "10.0.0.7", "--zone", "lan").code == 0
    site.up.world.sleep(60)
    assert site.addresses() == set()


@only_cloudflare
@pytest.mark.parametrize("ttl_s", [60, 3600])
def test_value_that_is_added_to_a_managed_set_is_named_and_can_be_imported(site: Site, ttl_s: int) -> None:
    import_with_dashboard_record(site)
    cli, backend = site.cli, site.backend
    cli.ok(*site.import_zone())
    backend._state.add_record(backend._zone_id(DOMAIN), type="TXT", name=DOMAIN, content='"verify=1"', ttl=ttl_s)
    site.up.world.sleep(7200)
    exported = cli.run("zone", "export", DOMAIN)
    assert (exported.code, f"a value of {DOMAIN} TXT" in exported.stderr) == (EXIT_SKIPPED, True)
    cli.ok(*printed_import(exported.stderr))
    assert "verify=1" in cli.ok("zone", "export", DOMAIN)
