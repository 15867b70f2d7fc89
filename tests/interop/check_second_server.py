"""A second name server in another network namespace, set up with the command that `name-server add` prints."""

from pathlib import Path

from controllers.api.group import DNSSEC_NAMESPACE
from server.credential import JOIN_VARIABLE, JoinCode
from tests.interop.machines import DNS_API, FIRST, SECOND, TIMEOUT_S, two_machines
from tools.polling import poll_until


def test_second_server_answers_after_a_power_cut_and_reads_no_secret(tmp_path: Path) -> None:
    add = f"{DNS_API} name-server add ns2.example.test={SECOND}"
    up = f"{DNS_API} up --dns {FIRST}:53 --console off"
    with two_machines(tmp_path) as (first, second):

        def wait_for_up() -> None:
            poll_until(lambda: "Ready" in first.run(f"{DNS_API} name-server list", check=False).stdout, "up", TIMEOUT_S)

        def answers() -> bool:
            return first.dig(SECOND, "www.example.test A") == ["192.0.2.1"]

        with first.start(up):
            wait_for_up()
            first.run(f"{DNS_API} zone create example.test --dnssec")
            assert f"--api {FIRST}:6553" in first.run(add, check=False).stderr

        with first.start(f"{up} --api 0.0.0.0:6553"):
            wait_for_up()
            printed = first.run(f"{add} --update-zones").stdout.strip()
            server = printed.replace(" dns-api ", f" {DNS_API} ")
            with second.start(server):
                first.run(f"{DNS_API} record add www.example.test A 192.0.2.1")
                poll_until(answers, "the second server", TIMEOUT_S)
                assert first.dig(SECOND, "example.test NS") == ["ns1.example.test.", "ns2.example.test."]
                assert "NotConnected" not in first.run(f"{DNS_API} name-server list").stdout
                cache = tmp_path / "second/.local/state/dns-api"
                poll_until(
                    lambda: any(b"192.0.2.1" in each.read_bytes() for each in cache.rglob("*.page")), "the cache"
                )

            code = JoinCode.decode(printed.split()[0].removeprefix(f"{JOIN_VARIABLE}="))
            kubectl = f"kubectl --server {code.url} --insecure-skip-tls-verify --token {code.token} get --raw"
            assert "+dns-api" in second.run(f"{kubectl} /version").stdout
            assert DNSSEC_NAMESPACE in first.run(f"{DNS_API} get secrets -A -o yaml").stdout
            for path in ("secrets", f"namespaces/{DNSSEC_NAMESPACE}/secrets", "secrets?watch=1"):
                assert "Forbidden" in second.run(f"{kubectl} '/api/v1/{path}'", check=False).stderr

        with second.start(server):
            poll_until(answers, "an answer from the cache", TIMEOUT_S)
            assert len(first.dig(SECOND, "+dnssec www.example.test A")) == 2
