"""The output that the README shows, produced by real kubectl and Helm against `dns-api up` and a fake Route 53."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.controllers.providers.route53.harness import KEY_ID, SECRET, api_record_set, runtime_credentials
from tests.helm.documented import documented_values
from tests.readme.shell import Shell, code_blocks, read_page
from tests.readme.tutorials import run_up
from tools.chart import CHART, NAMESPACE
from tools.polling import poll_until

ACCOUNT, WRONG_ACCOUNT = "123456789012", "999999999999"
ADDRESS = "192.0.2.10"
EXTERNAL_DNS_FLAGS = "--provider=aws --source=ingress --txt-owner-id=prod"
"""The trial would read these from a Deployment, which the embedded API server cannot store."""


@pytest.fixture
def aws(monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeAws]:
    """Route 53 with a hosted zone that the external-dns instances `prod` and `staging` share."""
    with serving(FakeAws()) as aws:
        aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
        aws.route53.create_hosted_zone(ACCOUNT, {"Name": "example.com", "CallerReference": "existing"})
        (zone_id,) = aws.route53.zones
        for label, address, owner in (("blog", ADDRESS, "prod"), ("beta", "192.0.2.20", "staging")):
            entry = f'"heritage=external-dns,external-dns/owner={owner}"'
            records = (
                api_record_set(f"{label}.example.com.", "A", address, ttl=300),
                api_record_set(f"a-{label}.example.com.", "TXT", entry, ttl=300),
            )
            changes = [{"Action": "CREATE", "ResourceRecordSet": each} for each in records]
            aws.route53.change_record_sets(ACCOUNT, zone_id, {"ChangeBatch": {"Changes": changes}})
        for name, value in (runtime_credentials() | {"AWS_ENDPOINT_URL": aws.url}).items():
            monkeypatch.setenv(name, value)
        yield aws


def create_ingress(shell: Shell, name: str, *hosts: str) -> None:
    rules = " ".join(f"--rule={host}/=web:80" for host in hosts)
    shell.ok(f"kubectl -n shop create ingress {name} {rules} --annotation=external-dns.kubernetes.io/target={ADDRESS}")


def install_zones(shell: Shell, values: str) -> None:
    """Apply the chart's identity, ZoneClass and Zone. `dns-api up` takes the place of the manager's pod."""
    options = f"-n {NAMESPACE} -f '{CHART}/values-route53.yaml' -f - --show-only templates/zones/zones.yaml"
    shell.ok("kubectl apply --server-side -f -", shell.ok(f"helm template dns-api '{CHART}' {options}", values))


def parse_events(text: str) -> set[str]:
    """Return the Events in the output of `kubectl describe`, without their ages, line breaks and order."""
    events = re.split(r"^ *(?=Normal|Warning)", text, flags=re.MULTILINE)[1:]
    return {re.sub(r" \d.*? dns-api ", " dns-api ", " ".join(each.split())) for each in events}


@pytest.mark.slow
def test_trial_wrong_account_and_ingress(tmp_path: Path, aws: FakeAws) -> None:
    events, table = code_blocks(read_page("README.md"), "text")
    (zone_id,) = aws.route53.zones
    values = re.sub(r"zoneID: \w+", f"zoneID: {zone_id}", documented_values("route53"))

    with run_up(tmp_path, "--route53", "--route53-change-check-seconds=0.1") as (shell, _):
        shell.ok("kubectl create namespace shop")
        create_ingress(shell, "blog", "blog.example.com", "beta.example.com", "news.example.com")
        trial = shell.run(f"dns-api migrate external-dns -- {EXTERNAL_DNS_FLAGS}").stdout
        assert f"{table}Trial:" in trial, trial

        install_zones(shell, values.replace(ACCOUNT, WRONG_ACCOUNT))
        shell.ok(f"kubectl -n {NAMESPACE} wait route53identities --all --for=condition=Stalled")
        assert "AccountMismatch" in shell.ok(f"kubectl -n {NAMESPACE} get route53identities")
        poll_until(lambda: "ProviderIdentityNotReady" in shell.ok("kubectl get zones -A"), "the Zone to pause", 60)
        assert aws.count() == 0, "nothing may be written"

        install_zones(shell, values)
        shell.ok(f"kubectl -n {NAMESPACE} wait zones --all --for=condition=Programmed")
        create_ingress(shell, "web", "shop.example.com", "example.com")
        describe = "kubectl -n shop describe ingress web"
        poll_until(lambda: "HostnameLive" in shell.ok(describe), "a live hostname", 60)
        assert parse_events(shell.ok(describe)) == parse_events(events)
        assert aws.count() > 0
