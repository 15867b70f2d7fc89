"""A table for the TXT values that a shell leaves of a mail policy without quotes."""

import pytest

from lib.zonemodel.policies import is_only_first_tag


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        ("_dmarc", "v=DMARC1", True),
        ("_dmarc.shop", "V=dmarc1", True),
        ("_dmarc", "v=DMARC1; p=reject", False),
        ("_mta-sts", "v=STSv1", True),
        ("_smtp._tls", "v=TLSRPTv1", True),
        ("default._bimi", "v=BIMI1", True),
        ("s1._domainkey", "v=DKIM1", True),
        ("s1._domainkey", "k=ed25519", True),
        ("s1._domainkey.shop", "h=sha256", True),
        ("s1._domainkey", "t=y", True),
        ("s1._domainkey", "k=rsa; p=", False),
        pytest.param("s1._domainkey", "p=", False, id="revoked key"),
        pytest.param("_domainkey", "t=y", False, id="DomainKeys policy"),
        pytest.param("_adsp._domainkey", "dkim=all", False, id="signing practices"),
        pytest.param("shop.example._report._dmarc", "v=DMARC1", False, id="report authorization"),
        ("_validation-persist", "ca.example", True),
        ("_validation-persist.shop", "ca.example", True),
        ("_validation-persist", "ca.example; accounturi=https://ca.example/acct/1", False),
        ("www", "ca.example", False),
        ("@", "v=spf1", False),
        ("www", "k=value", False),
    ],
)
def test_policy_that_ends_before_its_first_semicolon(name: str, text: str, expected: bool) -> None:
    assert is_only_first_tag(name, text) is expected
