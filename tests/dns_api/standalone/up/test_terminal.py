"""What `dns-api up` prints, and the files and addresses that it hands to the user."""

import io
import json
import os
import socket
from dataclasses import asdict
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from dns_api.standalone.apiserver.security import create_server_context, load_or_create_ca
from dns_api.standalone.store.errors import DataDirUnusableError
from dns_api.standalone.up import install, kubeconfig
from dns_api.standalone.up.console_login import Login, LoginStore, read_login, write_login
from dns_api.standalone.up.console_tls import ConsoleCertificate
from dns_api.standalone.up.instances import register_instance
from dns_api.standalone.up.manifest_source import ManifestDocument
from dns_api.standalone.up.server_groups import remove_other_group_endpoints
from dns_api.standalone.up.terminal import MAX_DISPLAYED_FAILURES, Terminal, find_sample_query
from dns_api.standalone.up.web_console import ConsoleLauncher, bind, origin_of
from lib.kube.documents import DocumentError
from lib.zonemodel.hosted_zone import group_labels
from server.config import Address

DNS = Address("127.0.0.1", 53)


def documents(*manifests: dict[str, Any]) -> list[ManifestDocument]:
    return [ManifestDocument("a.yaml", each, Path()) for each in manifests]


def record(rtype: str, owner: str) -> dict[str, Any]:
    spec = {"zoneRef": {"name": "zone"}, "type": rtype, "name": owner}
    return {"kind": "RecordSet", "metadata": {"name": rtype.lower()}, "spec": spec}


def test_summary_names_listeners_and_the_first_failures() -> None:
    stream = io.StringIO()
    problems = [DocumentError("a.yaml", ("invalid",))] * (MAX_DISPLAYED_FAILURES + 2)
    applied = documents(*[record("A", "www")] * 5)
    Terminal(stream).print_ready("api", "console", [DNS], Path(), applied, problems, "https://dyndns")
    for text in ("https://dyndns", "5 manifests", "not applied 2 more", "fix and save"):
        assert text in stream.getvalue()


@pytest.mark.parametrize(("retries", "text"), [(True, "It resumes by itself"), (False, "Restart it")])
def test_degraded_mode_says_how_it_ends(retries: bool, text: str) -> None:
    stream = io.StringIO()
    Terminal(stream).print_degraded("full", "console", [DNS], 1, retries=retries)
    assert text in stream.getvalue()


@pytest.mark.parametrize("has_zones", [True, False])
def test_examples_fit_the_state_and_reach_this_process(tmp_path: Path, has_zones: bool) -> None:
    stream = io.StringIO()
    with register_instance(tmp_path / "other"):
        Terminal(stream).print_examples(DNS, tmp_path / "kubeconfig", None, has_zones=has_zones)
    assert ("zone list" in stream.getvalue(), "dig" in stream.getvalue()) == (has_zones, not has_zones)
    assert f"--kubeconfig {tmp_path}/kubeconfig" in stream.getvalue()


def test_sample_query_is_one_that_gets_an_answer() -> None:
    zone = {"kind": "Zone", "metadata": {"name": "zone"}, "spec": {"domainName": "example.com"}}
    address, wildcard, text = record("A", "www"), record("AAAA", "*.apps"), record("TXT", "@")
    unanswered = [address | {"spec": address["spec"] | each} for each in ({"type": "NS"}, {"zoneRef": {"name": "a"}})]
    assert find_sample_query(documents(zone, wildcard, *unanswered)) is None
    sample = find_sample_query(documents(zone, text, address))
    assert sample is not None
    assert (sample.fqdn, sample.rtype) == ("www.example.com", "A")


def test_query_address_falls_back_to_loopback_of_its_own_family(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(install, "reachable_address", Mock(side_effect=OSError))
    assert [install.query_address(Address(each, 53), "").host for each in ("::", "0.0.0.0")] == ["::1", "127.0.0.1"]


@pytest.mark.parametrize(
    ("hosts", "expected"),
    [
        ("192.0.2.53 192.0.2.54 2001:db8::53", ["2001:db8::53"]),
        ("2001:db8::53 192.0.2.53", ["192.0.2.53"]),
        ("0.0.0.0 ::", ["::1"]),
        ("192.0.2.53 192.0.2.54", []),
        ("192.0.2.53 ::1 fe80::1%eth0", []),
    ],
)
def test_address_of_the_other_family_is_one_that_the_same_clients_reach(hosts: str, expected: list[str]) -> None:
    listeners = [Address(host, 53) for host in hosts.split()]
    assert list(install.other_family_annotation(listeners, "https://127.0.0.1:6443").values()) == expected


@pytest.mark.parametrize(("address", "host"), [("127.0.0.1", "127.0.0.1"), ("192.0.2.1", "dns.example.com")])
def test_console_url_has_a_name_in_the_certificate(tmp_path: Path, address: str, host: str) -> None:
    create_server_context(load_or_create_ca(tmp_path), tmp_path, ["127.0.0.1", "dns.example.com"])
    certificate = ConsoleCertificate(tmp_path / "server.pem", tmp_path / "server.pem")
    assert origin_of(Mock(getsockname=lambda: (address, 8053)), certificate) == f"https://{host}:8053"


def test_login_is_never_completed_with_new_secrets(tmp_path: Path) -> None:
    values = asdict(Login("origin"))
    del values["token"]
    (tmp_path / "login").write_text(json.dumps(values))
    assert read_login(tmp_path / "login") is None


def test_login_follows_its_file_if_it_has_one(tmp_path: Path) -> None:
    login = Login("origin")
    assert LoginStore(login).current() == login
    store = LoginStore(login, tmp_path / "login")
    (tmp_path / "login").unlink()
    assert store.current().token != login.token


def test_full_disk_matters_only_if_the_kubeconfig_changes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    kubeconfig.write_kubeconfig(tmp_path / "config", "https://a")
    monkeypatch.setattr(kubeconfig, "write_private", Mock(side_effect=DataDirUnusableError("full")))
    kubeconfig.write_kubeconfig(tmp_path / "config", "https://a")
    with pytest.raises(DataDirUnusableError):
        kubeconfig.write_kubeconfig(tmp_path / "config", "https://b")


async def test_only_own_endpoints_of_former_groups_are_deleted() -> None:
    client, groups = AsyncMock(), {"up-old": "old", "up-lan": "lan", "remote": "old"}
    slices = [{"metadata": {"name": name, "labels": group_labels(group)}} for name, group in groups.items()]
    client.list.return_value.items = slices
    await remove_other_group_endpoints(client, ["lan"])
    assert [each.kwargs["name"] for each in client.delete.call_args_list] == ["up-old"]


def test_login_token_is_kept_out_of_the_journal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    listener = Mock(getsockname=lambda: ("127.0.0.1", 8053))
    launcher = ConsoleLauncher(listener, Mock(data_dir=tmp_path, console_certificate=None), AsyncMock(return_value={}))
    monkeypatch.delenv("JOURNAL_STREAM", raising=False)
    assert "token=" in launcher.url
    monkeypatch.setenv("JOURNAL_STREAM", f"{os.fstat(1).st_dev}:{os.fstat(1).st_ino}")
    assert "token=" not in launcher.url


def test_console_listens_in_the_family_of_its_address(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(socket, "create_server", create := Mock())
    for host in ("::1", "127.0.0.1"):
        bind(host, 8053)
    assert [each.kwargs["family"] for each in create.call_args_list] == [socket.AF_INET6, socket.AF_INET]


@pytest.mark.parametrize("user", [0, 1000])
def test_root_gives_the_login_to_the_owner_of_the_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, user: int
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: user)
    monkeypatch.setattr(os, "fchown", change_owner := Mock())
    write_login(tmp_path / "login", Login("origin"))
    assert change_owner.called == (user == 0)


def test_login_that_another_process_writes_takes_effect(tmp_path: Path) -> None:
    store = LoginStore(Login("origin"), tmp_path / "login")
    write_login(tmp_path / "login", revoked := Login("origin"))
    assert store.current() == revoked


def test_console_process_gets_the_certificate(tmp_path: Path) -> None:
    launcher = ConsoleLauncher(
        Mock(getsockname=lambda: ("127.0.0.1", 8053)),
        config := Mock(data_dir=tmp_path, console_certificate=None),
        AsyncMock(return_value={}),
    )
    config.console_certificate = Mock(chain="chain.pem", key="key.pem")
    assert json.loads(launcher._format_settings())[2] == ["chain.pem", "key.pem"]
