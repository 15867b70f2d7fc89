"""Key files in BIND format."""

import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from controllers.providers.hosted.dnssec.bind import format_key_files
from controllers.providers.hosted.dnssec.keys import KeyState, Role, generate_key, load_private_key
from dns_api.operations.zones.key_store import read_bind_key
from tests.support.requirements import require


@pytest.mark.parametrize("algorithm", [8, 13, 14, 15, 16])
def test_exported_key_is_read_back_and_signs_with_bind(algorithm: int, tmp_path: Path) -> None:
    key, pem = generate_key(Role.KSK, algorithm, 0, ())
    private = load_private_key(key, pem)
    assert private is not None
    for name, text in format_key_files("z.test", key, private, 0).items():
        (tmp_path / name).write_text(text)
    stem = f"Kz.test.+{algorithm:03}+{key.tag:05}"
    domain, imported, imported_pem = read_bind_key(str(tmp_path / stem))
    assert (domain, imported.dnskey, imported_pem) == ("z.test", key.dnskey, pem)
    (tmp_path / "z.test").write_text(
        f"$TTL 60\n@ SOA ns.test. ns.test. 1 1 1 1 1\n@ NS ns.test.\n$INCLUDE {stem}.key\n"
    )
    subprocess.run([require("dnssec-signzone"), "-z", "z.test", stem], cwd=tmp_path, check=True, capture_output=True)


@pytest.mark.parametrize(
    ("role", "state", "signs"),
    [(Role.KSK, KeyState.RETIRED, True), (Role.ZSK, KeyState.ACTIVE, True), (Role.ZSK, KeyState.PUBLISHED, False)],
)
def test_only_keys_that_sign_are_exported_as_active(role: Role, state: KeyState, signs: bool) -> None:
    key, pem = generate_key(role, 13, 0, ())
    private = load_private_key(key, pem)
    assert private is not None
    files = format_key_files("z.test", replace(key, state=state), private, 0)
    assert any("Activate:" in text for text in files.values()) == signs
