"""Syntax checks for SPF, DMARC, DKIM and CAA values of at most MAX_POLICY_CHARS.

The `correct_` functions return what the author probably meant, or an empty string if that is not evident.
"""

import base64
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from difflib import get_close_matches
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Network
from typing import Final

from lib.base.spelling import is_one_edit_away
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.txt import join_strings

SPF_POLICY: Final = re.compile(r"v=spf1(?: |$)", re.IGNORECASE)
SPF_LOOKALIKE: Final = re.compile(r"""[\s"']*(?:v\s*[=:]\s*s(?:pf|fp)\s?1?(?![0-9])|spf1 )[\s;,]*""", re.IGNORECASE)
"""The start of a value that was meant as an SPF policy."""
MAX_SPF_LOOKUPS: Final = 10
"""RFC 7208 section 4.6.4."""
MAX_POLICY_CHARS: Final = 4096
"""Longer values are not checked. An RSA key of 4096 bits takes about 750."""

_DMARC_VERSION: Final = re.compile(r"\s*v\s*=\s*DMARC1\b", re.IGNORECASE)
_DKIM_VERSION: Final = re.compile(r"\s*v\s*=\s*DKIM1\b", re.IGNORECASE)
_VERSION_TAG: Final = re.compile(r"\s*v\s*=\s*([a-z]+)[0-9]", re.IGNORECASE)
_NULL_MX: Final = bytes(3)
_DKIM_KEY_TAG: Final = re.compile(r"(?:^|;)\s*p\s*=")
_BARE_VERSION_TAG: Final = re.compile(r"v=(?:DMARC1|DKIM1|STSv1|TLSRPTv1|BIMI1)", re.IGNORECASE)
_BARE_DKIM_TAG: Final = re.compile(r"[ghknst]=[^;]*")
"""Any tag of a DKIM key record can come first if the record has no version. Only `p` is enough by itself."""
_BARE_ISSUER: Final = re.compile(r"[\w.-]+")
_NEXT_TAG: Final = re.compile(r";\s*[a-z]+=", re.IGNORECASE)
_SPF_MODIFIER: Final = re.compile(r"([a-z][a-z0-9_.-]*)=([!-~]*)")
_SPF_MECHANISM: Final = re.compile(r"[-+~?]?(all|include|exists|ptr|mx|a|ip4|ip6)([:/][!-~]*)?")
_SPF_MISSING_SPACE: Final = re.compile(r"(?<=[a-z0-9])(?=[-~?+]?(?:include:|ip[46]:|redirect=)|[-~?]all$)")
_SPF_ALL: Final = re.compile(r"[-+~?]?all", re.IGNORECASE)
_SPF_NAMES: Final = ("all", "include", "exists", "redirect", "ip4", "ip6")
_SPF_PREFIXES: Final = re.compile(r"(?:/(?:3[0-2]|[12]?[0-9]))?(?://(?:12[0-8]|1[01][0-9]|[1-9]?[0-9]))?\Z")
_SPF_STRAY_CHARACTER: Final = re.compile(r"[:,;\"]")
"""The grammar allows these in a domain, but they come from a URL or a list, and such a name has no policy."""
_SPF_MACRO: Final = re.compile(r"%(?:[%_-]|\{[slodiphcrtv][0-9]*r?[-.+,/_=]*\})")
_SPF_TOP_LABEL: Final = re.compile(r"(?![0-9]+\Z)[a-z0-9][a-z0-9-]*")
_DMARC_POLICY: Final = ("none|quarantine|reject", "none, quarantine or reject")
_DMARC_ALIGNMENT: Final = ("[rs]", "r or s")
_DMARC_URIS: Final = (r"[a-z]+:[^\s,]+(\s*,\s*[a-z]+:[^\s,]+)*", "a list of URIs such as mailto:dmarc@example.com")
_DMARC_TAGS: Final = {
    **dict.fromkeys(("p", "sp", "np"), _DMARC_POLICY),
    **dict.fromkeys(("adkim", "aspf"), _DMARC_ALIGNMENT),
    **dict.fromkeys(("rua", "ruf"), _DMARC_URIS),
    "t": ("[yn]", "y or n"),
    "psd": ("[ynu]", "y, n or u"),
    "pct": ("100|0?[0-9]{1,2}", "a number from 0 to 100"),
    "ri": ("[0-9]{1,10}", "a number of seconds"),
    "fo": (r"[01ds](\s*:\s*[01ds])*", "a list of 0, 1, d and s with colons between them"),
}
_CAA_ISSUER_TAGS: Final = ("issue", "issuewild", "issuemail", "issuevmc")
_CAA_TAGS: Final = (*_CAA_ISSUER_TAGS, "iodef", "contactemail", "contactphone")
_CAA_MISNOMERS: Final = {"issuewildcard": "issuewild", "wildissue": "issuewild", "wildcard": "issuewild"}
_CAA_ISSUER: Final = re.compile(r"([a-z0-9][a-z0-9-]*(\.[a-z0-9][a-z0-9-]*)*)?", re.IGNORECASE)
_MAX_QUOTED_CHARS: Final = 60
_MAX_DOMAIN_CHARS: Final = 254
_MAX_CORRECTED_TERMS: Final = 32
_ED25519_KEY_OCTETS: Final = 32


def quote(text: str) -> str:
    """Quote a tenant's text for a message, briefly and without control characters."""
    return ascii(text[:_MAX_QUOTED_CHARS])


def policy_kind(name: str, text: str) -> str | None:
    """Return "SPF", "DMARC" or "DKIM" for a TXT value at the full name `name`, or None for any other value.

    A name can have only one value of each kind (RFC 7208 section 3.2, RFC 7489 section 6.6.3 and RFC 6376 section
    3.6.2.2).
    """
    if SPF_POLICY.match(text):
        return "SPF"
    if _DMARC_VERSION.match(text):
        return "DMARC"
    # The version of a DKIM key is optional, but the key itself is required (RFC 6376 section 3.6.1).
    is_unversioned_key = "._domainkey." in name and _DKIM_KEY_TAG.search(text)
    if _DKIM_VERSION.match(text) or is_unversioned_key:
        return "DKIM"
    return None


def is_only_first_tag(name: str, text: str, lost: str = "") -> bool:
    """Return whether a TXT value at `name` is a list of tags that was cut at its first semicolon.

    A shell and a master file both end an unquoted value there. `lost` is the text after the value, if that is known.
    """
    if _NEXT_TAG.match(lost):  # After a space, the semicolon could start a comment such as `; owner=shop`.
        return True
    # A DNS-PERSIST-01 proof has the domain of a certificate authority, and then at least the tag `accounturi`.
    if name.partition(".")[0] == "_validation-persist":
        return _BARE_ISSUER.fullmatch(text) is not None
    # The record that authorizes reports for another domain needs no other tag (RFC 7489 section 7.1).
    if "._report._dmarc." in f".{name}.":
        return False
    if _BARE_VERSION_TAG.fullmatch(text):
        return True
    # The obsolete DomainKeys policy, such as `t=y`, is at `_domainkey` itself. A key is at a name below that one.
    is_key_name = "._domainkey." in f"{name}."
    return is_key_name and _BARE_DKIM_TAG.fullmatch(text) is not None


def _closest(word: str, choices: Iterable[str]) -> str:
    """Return the choice of which `word` is a misspelling, or else `word`."""
    return next(iter(get_close_matches(word.lower()[:_MAX_QUOTED_CHARS], choices, n=1, cutoff=0.75)), word)


@dataclass(frozen=True, slots=True)
class SpfPolicy:
    """The first syntax error, the number of terms that need DNS, and the names of the other policies that it uses."""

    error: str = ""
    lookups: int = 0
    references: tuple[str, ...] = ()


@lru_cache(maxsize=128)  # Many policies include the same few.
def parse_spf(text: str) -> SpfPolicy:
    """Parse a value that matches SPF_POLICY (RFC 7208 section 12). Terms after `all` are never evaluated."""
    if _SPF_MISSING_SPACE.search(text):
        return SpfPolicy("two terms of the SPF policy have no space between them")
    mechanisms: list[tuple[str, str]] = []
    modifiers: dict[str, str] = {}
    for term in _spf_terms(text.lower()):
        if modifier := _SPF_MODIFIER.fullmatch(term):
            is_defined = modifier[1] in ("redirect", "exp")
            if is_defined and (modifier[1] in modifiers or not _is_spf_domain(modifier[2])):
                return SpfPolicy(f"the SPF modifier {quote(term)} is repeated or has no valid domain")
            modifiers[modifier[1]] = modifier[2]
            continue
        mechanism = _SPF_MECHANISM.fullmatch(term)
        if mechanism is None or not _is_valid_mechanism(mechanism[1], mechanism[2] or ""):
            return SpfPolicy(f"the SPF term {quote(term)} is invalid")
        mechanisms.append((mechanism[1], (mechanism[2] or "")[1:]))
    lookups = list(_spf_lookups(mechanisms, modifiers.get("redirect")))
    return SpfPolicy("", len(lookups), _spf_references(lookups))


def _spf_lookups(mechanisms: Iterable[tuple[str, str]], redirect: str | None) -> Iterator[tuple[str, str]]:
    """Yield the name and argument of each term that counts against the lookup limit (RFC 7208 section 4.6.4)."""
    for name, argument in mechanisms:
        if name == "all":
            return  # It always matches, so neither a later term nor the redirect is evaluated.
        if name not in ("ip4", "ip6"):
            yield name, argument
    if redirect is not None:
        yield "redirect", redirect


def _spf_references(lookups: Iterable[tuple[str, str]]) -> tuple[str, ...]:
    """Return the domains whose policies are evaluated too."""
    domains = (argument for name, argument in lookups if name in ("include", "redirect"))
    # What a macro expands to depends on the message.
    return tuple(each.removesuffix(".") for each in domains if "%" not in each)


def _spf_terms(text: str) -> list[str]:
    return list(filter(None, text.split(" ")[1:]))


def _join_spf(terms: Iterable[str]) -> str:
    text = " ".join(["v=spf1", *terms])
    return "" if len(text) > MAX_POLICY_CHARS or parse_spf(text).error else text


def correct_spf(text: str) -> str:
    """Restore the version, missing spaces and the spelling of mechanisms. Dropping a term would reject someone's mail."""
    if start := SPF_LOOKALIKE.match(text):
        text = "v=spf1 " + text[start.end() :].rstrip("\"' ")
    terms = _spf_terms(_SPF_MISSING_SPACE.sub(" ", text))
    if len(terms) > _MAX_CORRECTED_TERMS:
        return ""
    return _join_spf(re.sub(r"[a-z0-9]+", lambda name: _closest(name[0], _SPF_NAMES), each, count=1) for each in terms)


def merge_spf(texts: Sequence[str]) -> str:
    """Return one policy that accepts the senders of several, if they agree on what to do with the others."""
    if sum(map(len, texts)) > MAX_POLICY_CHARS:
        return ""
    terms = list(dict.fromkeys(term for text in texts for term in _spf_terms(text)))
    endings = list(filter(_SPF_ALL.fullmatch, terms))
    if len(endings) > 1 or any("=" in each for each in terms):
        return ""
    return _join_spf([*(each for each in terms if each not in endings), *endings])


def without_spf_reference(text: str, name: str) -> str:
    """Return a policy without the terms that refer to the policy of `name`."""
    unwanted = (f"include:{name}", f"redirect={name}")
    return _join_spf(each for each in _spf_terms(text) if each.lower().lstrip("+-~?").rstrip(".") not in unwanted)


def _is_valid_mechanism(name: str, argument: str) -> bool:
    if name in ("ip4", "ip6"):
        try:
            (IPv4Network if name == "ip4" else IPv6Network)(argument[1:], strict=False)
        except ValueError:
            return False
        return argument.startswith(":") and "." not in argument.partition("/")[2]
    if name in ("a", "mx"):
        argument = _SPF_PREFIXES.sub("", argument)
    if not argument:
        return name not in ("include", "exists")
    return name != "all" and argument.startswith(":") and _is_spf_domain(argument[1:])


def _is_spf_domain(text: str) -> bool:
    if "%" in text:
        return "%" not in _SPF_MACRO.sub("", text)
    *labels, top = text.removesuffix(".").split(".")
    if len(text) > _MAX_DOMAIN_CHARS or _SPF_STRAY_CHARACTER.search(text):
        return False
    return bool(labels) and all(labels) and _SPF_TOP_LABEL.fullmatch(top) is not None


def _parse_tags(text: str) -> dict[str, str]:
    """Parse a tag list (RFC 6376 section 3.2). Raises ValueError."""
    tags: dict[str, str] = {}
    for part in filter(str.strip, text.split(";")):
        name, equals, value = (each.strip() for each in part.partition("="))
        if not equals or not name.isidentifier():
            raise ValueError(f"{quote(part.strip())} is not of the form tag=value")
        if name in tags:
            raise ValueError(f"the tag {quote(name)} is repeated")
        tags[name] = value
    return tags


def dmarc_errors(text: str) -> Iterator[str]:
    """Yield the errors in a DMARC policy (RFC 7489 section 6.3). Receivers ignore unknown tags."""
    try:
        tags = {name.lower(): value for name, value in _parse_tags(text).items()}
    except ValueError as error:
        yield str(error)
        return
    if next(iter(tags.items()), None) != ("v", "DMARC1"):
        yield "it must start with v=DMARC1;"
    elif "p" not in tags and "rua" not in tags:
        yield "it has no p tag"
    for name, (pattern, expected) in _DMARC_TAGS.items():
        if name in tags and not re.fullmatch(pattern, tags[name], re.IGNORECASE):
            yield f"{name} must be {expected}, got {quote(tags[name])}"


def correct_dmarc(text: str) -> str:
    """Restore missing semicolons and `mailto:` prefixes, and the spelling of the version and the policies."""
    text = re.sub(r"(?<=[^;\s]) +(?=[a-z]{1,5}=)", "; ", text.strip())
    text = re.sub(r"(?i)^v=dmarc1\b", "v=DMARC1", text)
    text = re.sub(r"\b(ru[af]=)(?=[\w.+-]+@)", r"\1mailto:", text)
    choices = _DMARC_POLICY[0].split("|")
    text = re.sub(r"\b([sn]?p=)(\w+)", lambda tag: tag[1] + _closest(tag[2], choices), text, count=3)
    return "" if any(dmarc_errors(text)) else text


def dkim_errors(text: str) -> Iterator[str]:
    """Yield the errors in a DKIM key record (RFC 6376 section 3.6.1). An empty key is a revoked one."""
    try:
        tags = _parse_tags(text)
    except ValueError as error:
        yield str(error)
        return
    if "v" in tags and next(iter(tags.items())) != ("v", "DKIM1"):
        yield "v must be the first tag, with the value DKIM1"
    if tags.get("k", "rsa") not in ("rsa", "ed25519"):
        yield f"k must be rsa or ed25519, got {quote(tags['k'])}"
    if "p" not in tags:
        yield "it has no p tag"
        return
    key = "".join(tags["p"].split()).rstrip("=")  # Padding is optional.
    try:
        octets = base64.b64decode(key + "=" * (-len(key) % 4), validate=True)
    except ValueError:
        yield "the key in p is not base64"
        return
    if octets and not _is_whole_key(octets, tags.get("k", "rsa")):
        yield "the key in p is cut off, or is not a key"


def _is_whole_key(octets: bytes, algorithm: str) -> bool:
    if algorithm == "ed25519":  # RFC 8463 section 4
        return len(octets) == _ED25519_KEY_OCTETS
    if len(octets) < 2 or octets[0] != 0x30:  # An RSA key is a DER sequence, which states its own length.
        return False
    length_octets = octets[1] & 0x7F if octets[1] & 0x80 else 0
    length = int.from_bytes(octets[2 : 2 + length_octets], "big") if length_octets else octets[1]
    return len(octets) >= 2 + length_octets + length


def _correct_caa_tag(tag: str) -> str:
    """Return the registered tag that `tag` misspells, or else `tag`. Private ones, such as issueca, differ by more."""
    if tag in _CAA_TAGS:
        return tag
    return next((each for each in _CAA_TAGS if is_one_edit_away(tag, each)), _CAA_MISNOMERS.get(tag, tag))


def caa_errors(text: str) -> Iterator[str]:
    """Yield the errors in a CAA record of the form `FLAGS TAG VALUE`, without quotes (RFC 8659 section 4)."""
    flags, tag, value = text.split(" ", 2)
    if tag not in _CAA_TAGS and int(flags) & 128:
        yield f"the critical tag {quote(tag)} is unknown, which forbids all certificates"
    elif tag not in _CAA_TAGS and (meant := _correct_caa_tag(tag)) != tag:
        yield f"certificate authorities ignore the tag {quote(tag)}, which resembles {meant}"
    elif tag in _CAA_ISSUER_TAGS and not _CAA_ISSUER.fullmatch(value.partition(";")[0].strip()):
        yield f"{tag} needs a domain without quotes or a trailing dot, got {quote(value)}"
    elif tag == "iodef" and not value.lower().startswith(("mailto:", "http://", "https://")):
        yield f"iodef needs a mailto, http or https URL, got {quote(value)}"


def correct_caa(text: str) -> str:
    """Restore the spelling of the tag, a missing `mailto:`, or the bare domain of an issuer."""
    flags, tag, value = text.split(" ", 2)
    tag, value = _correct_caa_tag(tag), value.strip("\"' ")
    if tag in _CAA_ISSUER_TAGS:
        value = re.sub(r"^https?://", "", value).rstrip("./")
    elif tag == "iodef" and "@" in value and ":" not in value:
        value = f"mailto:{value}"
    corrected = f"{flags} {tag} {value}"
    return "" if any(caa_errors(corrected)) else corrected


def find_rival_values(
    name: str, kind: RecordType, returning: Iterable[bytes], present: Iterable[bytes]
) -> bytes | None:
    """Return one of the `present` values that must not be published together with one of `returning`, or None.

    Receivers ignore all SPF, DMARC or DKIM records of a name that has two of the same kind.
    """
    old, new = list(returning), list(present)
    if kind is RecordType.TXT:
        policies = {_identify_policy(name, each) for each in old} - {None}
        return next((each for each in new if _identify_policy(name, each) in policies), None)
    is_single = kind in ("CNAME", "DNAME") or (kind is RecordType.MX and _NULL_MX in (*old, *new))
    return new[0] if is_single and old and new else None


def _identify_policy(name: str, rdata: bytes) -> str | None:
    """Like `policy_kind`, but also for the other policies that start with a version, such as MTA-STS."""
    text = join_strings(rdata).decode(errors="replace")
    version = _VERSION_TAG.match(text)
    return policy_kind(name, text) or (version[1].upper() if version else None)
