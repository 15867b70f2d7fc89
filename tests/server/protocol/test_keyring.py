"""Tests for TSIG key files."""

import base64
import errno
import subprocess
from pathlib import Path

import pytest

from lib.zonemodel.protocol.tsig import TsigAlgorithm, TsigKey
from server.protocol.keyring import KeyFileError, KeyStore, parse_key_name, parse_keys, read_keys
from tests.support.requirements import require

SECRET = "c2VjcmV0IG9mIHRyYW5zZmVycw=="
OCTETS = b"secret of transfers"


def parsed(text: str) -> list[TsigKey]:
    return list(parse_keys(text, "keys"))


@pytest.mark.parametrize(
    "text",
    [
        f"hmac-sha512:One.Test:{SECRET}",
        f"\n  HMAC-SHA512:one.test.:{SECRET}  \n",
        f'key "one.test" {{ algorithm hmac-sha512; secret "{SECRET}"; }};',
        f"key one.test. {{\n\talgorithm hmac-sha512;\n\tsecret {SECRET};\n}};\n",
        f'# a comment\n/* another */ key "one.test" {{ secret "{SECRET}"; algorithm "HMAC-SHA512."; }}; // and more',
        f'key "one.test" {{ algorithm hmac-sha512; secret "{SECRET[:8]} {SECRET[8:12]}\n\t{SECRET[12:]}"; }};',
        f"key:\n  - id: one.test.  # ours\n    algorithm: hmac-sha512\n    secret: {SECRET}\nacl:\n  - id: a\n    key: one.test",
        f'server:\n\tport: 53\nkey:\n\tname: "one.test"\n\talgorithm: sha512\n\tsecret: "{SECRET}"\nzone:\n\tname: a.test',
        f"key: name: one.test algorithm: hmac-sha512 secret: {SECRET}",
    ],
)
def test_key_syntaxes_are_parsed(text: str) -> None:
    assert parsed(text) == [TsigKey(parse_key_name("one.test"), TsigAlgorithm.HMAC_SHA512, OCTETS)]


@pytest.mark.parametrize("secret", ["//8BAgMEBQY=", "AQID//8EBQY=", "AAECAwQF//8=", "/////////w=="])
@pytest.mark.parametrize(
    "form",
    [
        "hmac-sha256:a:{}",
        "key:\n  - id: a\n    secret: {} # a hash",
        'key "a" {{ algorithm hmac-sha256; secret " {}"; }};',
        "hmac-sha256:a:{} // two slashes",
        "hmac-sha256:a:{}# a hash",
        'key "a" {{ algorithm hmac-sha256; secret "{}"; }};//',
        'key "a" {{//\nalgorithm hmac-sha256;// what\n secret "{}"; // a secret\n}};',
    ],
)
def test_double_slash_in_secret_is_not_comment(form: str, secret: str) -> None:
    (key,) = parsed(form.format(secret))
    assert key.secret == base64.b64decode(secret)


def test_tsig_keygen_output_is_parsed() -> None:
    text = subprocess.run([require("tsig-keygen"), "made.test"], capture_output=True, text=True, check=True).stdout
    (key,) = parsed(text)
    assert key.name == parse_key_name("made.test")
    assert len(key.secret) == 32


def test_keymgr_output_is_parsed() -> None:
    commands = ([require("keymgr"), "-t", name] for name in ("a.test", "b.test"))
    texts = [subprocess.run(each, capture_output=True, text=True, check=True).stdout for each in commands]
    expected = [key for text in texts for key in parsed(text.splitlines()[0].removeprefix("#"))]
    assert len(expected) == 2
    assert parsed("".join(texts)) == expected
    assert parsed(texts[0] + texts[1].partition("key:\n")[2]) == expected


def test_secret_in_an_included_file_is_reported() -> None:
    with pytest.raises(KeyFileError, match="key 1 has no secret"):
        parsed('key:\n name: a\n include: "a.secret"\n')


def test_file_can_contain_multiple_keys() -> None:
    text = f'hmac-sha256:a:{SECRET}\nkey "b" {{ algorithm hmac-sha384; secret "{SECRET}"; }};\nhmac-sha256:c:{SECRET}'
    assert {key.name: key.algorithm.hash_name for key in parsed(text)} == {
        parse_key_name("a"): "sha256",
        parse_key_name("b"): "sha384",
        parse_key_name("c"): "sha256",
    }


@pytest.mark.parametrize(
    ("text", "expected_error"),
    [
        ("", "no key found"),
        ("just words", "invalid syntax"),
        (f"hmac-md5:a:{SECRET}", "algorithm 'hmac-md5'; use one of hmac-sha256, hmac-sha384, hmac-sha512"),
        ("hmac-sha256:a:!!!", "not Base64"),
        ("hmac-sha256:a:", "empty secret"),
        (f"hmac-sha256:a..b:{SECRET}", "invalid name"),
        ('key "a" { algorithm hmac-sha256; };', "empty secret"),
    ],
)
def test_invalid_key_error_omits_secret(text: str, expected_error: str) -> None:
    with pytest.raises(KeyFileError, match=expected_error) as raised:
        parsed(text)
    assert SECRET not in str(raised.value)


def test_key_repr_omits_secret() -> None:
    (key,) = parsed(f"hmac-sha256:a:{SECRET}")
    assert "secret" not in repr(key)


def test_keys_are_read_from_mounted_secret_directory(tmp_path: Path) -> None:
    (tmp_path / "..2026").mkdir()
    (tmp_path / "..2026" / "one").write_text(f"hmac-sha256:one:{SECRET}")
    (tmp_path / "..data").symlink_to("..2026")
    (tmp_path / "one").symlink_to("..data/one")
    (tmp_path / "two").write_text(f"hmac-sha256:two:{SECRET}")
    assert set(read_keys([tmp_path])) == {parse_key_name("one"), parse_key_name("two")}


def test_conflicting_keys_with_same_name_are_rejected(tmp_path: Path) -> None:
    for file, secret in (("a", SECRET), ("b", SECRET), ("c", "b3RoZXI=")):
        (tmp_path / file).write_text(f"hmac-sha256:one:{secret}")
    assert len(read_keys([tmp_path / "a", tmp_path / "b"])) == 1
    with pytest.raises(KeyFileError, match=r"key one\. conflicts with the key of the same name in"):
        read_keys([tmp_path])


def test_missing_or_binary_key_file_raises_error(tmp_path: Path) -> None:
    with pytest.raises(KeyFileError, match="cannot read the key file"):
        read_keys([tmp_path / "absent"])
    (tmp_path / "binary").write_bytes(b"key \xff")
    with pytest.raises(KeyFileError, match="byte 4 is not valid UTF-8"):
        read_keys([tmp_path / "binary"])


def test_unreadable_key_directory_raises_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(_: Path) -> None:
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr(Path, "iterdir", refuse)
    with pytest.raises(KeyFileError, match=f"cannot read the key directory {tmp_path}: Permission denied"):
        read_keys((tmp_path,))
    KeyStore((tmp_path,)).reload()


def test_invalid_reload_keeps_previous_keys(tmp_path: Path) -> None:
    file = tmp_path / "keys"
    file.write_text(f"hmac-sha256:one:{SECRET}")
    store = KeyStore([file])
    store.load()
    file.write_text("nonsense")
    store.reload()
    assert store.get(parse_key_name("one")) is not None
    file.write_text(f"hmac-sha256:two:{SECRET}")
    store.reload()
    assert store.get(parse_key_name("one")) is None
    assert store.get(parse_key_name("two")) is not None


BIND_KEY = f'key "one.test" {{ algorithm hmac-sha512; secret "{SECRET}"; }};\n'


@pytest.mark.parametrize(
    "other",
    [
        "server 192.0.2.1 { keys { one.test; }; };",
        "server 2001:db8::1 { keys one.test; };",
        'options { default-key "one.test"; directory "/a;{"; };\nacl a { key one.test; };',
    ],
)
def test_other_statements_of_bind_are_ignored(other: str) -> None:
    assert parsed(BIND_KEY + other) == parsed(other + BIND_KEY) == parsed(BIND_KEY)


@pytest.mark.parametrize(
    ("other", "problem"),
    [
        ('include "more.key";', "`include` is not followed"),
        (BIND_KEY.replace("key", "kye"), "key 2 has invalid syntax"),
        (BIND_KEY.replace("};", ""), "key 2 has invalid syntax"),
    ],
)
def test_statement_that_may_have_a_key_is_not_ignored(other: str, problem: str) -> None:
    with pytest.raises(KeyFileError, match=problem):
        parsed(BIND_KEY + other)
