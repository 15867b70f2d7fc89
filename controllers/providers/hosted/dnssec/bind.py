"""The key files of BIND, which Knot DNS, PowerDNS and ldns can also read and write."""

import re
from base64 import b64decode, b64encode
from datetime import UTC, datetime
from typing import Any, Final

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from dns.dnssecalgs import get_algorithm_cls
from dns.dnssecalgs.base import GenericPrivateKey
from dns.dnssectypes import Algorithm

from controllers.providers.hosted.dnssec.keys import RSA_ALGORITHMS, Key, KeyState, Role

CURVES: Final[dict[int, ec.EllipticCurve]] = {
    Algorithm.ECDSAP256SHA256: ec.SECP256R1(),
    Algorithm.ECDSAP384SHA384: ec.SECP384R1(),
}
EDDSA_ALGORITHMS: Final = (Algorithm.ED25519, Algorithm.ED448)
SUPPORTED_ALGORITHMS: Final = (*RSA_ALGORITHMS, *CURVES, *EDDSA_ALGORITHMS)


def bind_to_pem(algorithm: int, text: str) -> bytes:
    """Convert the text of a `K*.private` file to PEM. Raises KeyError or ValueError if it is malformed."""
    fields = dict(re.findall(r"^(\w+):\s*(\S+)", text, re.MULTILINE))

    def number(name: str) -> int:
        return int.from_bytes(b64decode(fields[name]))

    factory: Any = get_algorithm_cls(algorithm)
    if algorithm in EDDSA_ALGORITHMS:
        private = factory.key_cls.from_private_bytes(b64decode(fields["PrivateKey"]))
    elif algorithm in CURVES:
        private = ec.derive_private_key(number("PrivateKey"), CURVES[algorithm])
    else:
        p, q, d = number("Prime1"), number("Prime2"), number("PrivateExponent")
        public = rsa.RSAPublicNumbers(number("PublicExponent"), number("Modulus"))
        numbers = rsa.RSAPrivateNumbers(
            p, q, d, rsa.rsa_crt_dmp1(d, p), rsa.rsa_crt_dmq1(d, q), rsa.rsa_crt_iqmp(p, q), public
        )
        private = numbers.private_key()
    return bytes(factory(private).to_pem())


def format_key_files(domain: str, key: Key, private: GenericPrivateKey, now_s: int) -> dict[str, str]:
    """Return the text of a key's `K*.key` and `K*.private` files, by file name."""
    stem = f"K{domain.replace('/', '%2F')}.+{key.algorithm:03}+{key.tag:05}"
    fields = {
        "Private-key-format": "v1.3",
        "Algorithm": f"{key.algorithm} ({key.record.algorithm.name})",
        **{name: b64encode(value).decode() for name, value in _private_fields(key.algorithm, private).items()},
        **{name: f"{datetime.fromtimestamp(time_s, UTC):%Y%m%d%H%M%S}" for name, time_s in _timing(key, now_s).items()},
    }
    return {
        f"{stem}.key": f"; {key.role} {key.tag}, {key.state}\n{domain}. IN DNSKEY {key.dnskey}\n",
        f"{stem}.private": "".join(f"{name}: {value}\n" for name, value in fields.items()),
    }


def _private_fields(algorithm: int, private: Any) -> dict[str, bytes]:
    if algorithm in EDDSA_ALGORITHMS:
        return {"PrivateKey": private.key.private_bytes_raw()}
    numbers = private.key.private_numbers()
    if algorithm in CURVES:
        return {"PrivateKey": numbers.private_value.to_bytes(CURVES[algorithm].key_size // 8)}
    values = {
        "Modulus": numbers.public_numbers.n,
        "PublicExponent": numbers.public_numbers.e,
        "PrivateExponent": numbers.d,
        "Prime1": numbers.p,
        "Prime2": numbers.q,
        "Exponent1": numbers.dmp1,
        "Exponent2": numbers.dmq1,
        "Coefficient": numbers.iqmp,
    }
    return {name: value.to_bytes((value.bit_length() + 7) // 8) for name, value in values.items()}


def _timing(key: Key, now_s: int) -> dict[str, int]:
    """Return metadata that makes another signer publish every key, and sign with the same ones as we do."""
    created_s = min(key.created_s, now_s)
    timing = {"Created": created_s, "Publish": created_s}
    if key.role is Role.KSK or key.state is KeyState.ACTIVE:
        timing["Activate"] = created_s
    return timing
