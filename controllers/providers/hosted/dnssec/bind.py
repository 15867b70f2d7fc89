"""The private key files of BIND, which Knot DNS, PowerDNS and ldns can also read and write."""

from __future__ import annotations

import re
from base64 import b64decode
from typing import Any, Final

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from dns.dnssecalgs import get_algorithm_cls
from dns.dnssectypes import Algorithm

from controllers.providers.hosted.dnssec.keys import RSA_ALGORITHMS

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
