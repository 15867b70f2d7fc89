"""The hostnames that a record set directs clients to, or proves control of. All names are relative to one zone."""

from typing import Final

from lib.zonemodel.name import APEX

CHALLENGE_LABEL: Final = "_acme-challenge"
PROOF_LABELS: Final = (CHALLENGE_LABEL, "_validation-persist")
"""The labels at which ACME proves control of a name: once (dns-01), or for as long as the record exists (dns-persist-01)."""
_SERVICE_TYPES: Final = frozenset({"HTTPS", "SVCB"})
_HOST_TYPES: Final = frozenset({"A", "AAAA", "CNAME", *_SERVICE_TYPES})


def hostnames_of(name: str, record_type: str) -> tuple[str, ...]:
    """Return the hostnames whose traffic or certificates a record set controls. For MX or TXT, there are usually none."""
    attributes, host = _split(name)
    if is_proof(name):
        # One proof validates a name and its wildcard (RFC 8555 section 8.4). Every type counts, because a CNAME
        # or NS record passes the proof on.
        return host, "*" if host == APEX else f"*.{host}"
    if "_https" in attributes or record_type in _SERVICE_TYPES:
        return (host,)  # For example, _8443._https.www or _dns.www (RFC 9460 section 2.3).
    return (name,) if record_type in _HOST_TYPES else ()


def is_proof(name: str) -> bool:
    """Return whether the records at a name can get a certificate issued, as an ACME challenge or as a lasting proof."""
    return any(label in PROOF_LABELS for label in _split(name)[0])


def is_challenge(name: str) -> bool:
    """Return whether a name is that of an ACME DNS challenge, which is needed only until it has been validated."""
    return CHALLENGE_LABEL in _split(name)[0]


def _split(name: str) -> tuple[list[str], str]:
    """Return the leading underscored labels of a name (RFC 8552) and the name that they describe."""
    labels = name.split(".")
    attributes = []
    while labels and labels[0].startswith("_"):
        attributes.append(labels.pop(0))
    return attributes, ".".join(labels) or APEX
