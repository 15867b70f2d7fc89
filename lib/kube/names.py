"""Validators for Kubernetes names and labels. Each returns a list of kube-apiserver's error messages."""

import re
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class _NameFormat:
    """A name's length limit and pattern, with the description and examples used in error messages."""

    max_bytes: int
    pattern: str
    rule: str
    examples: tuple[str, ...]

    def validate(self, value: str) -> list[str]:
        messages = self.validate_length(value)
        return messages if re.fullmatch(self.pattern, value) else [*messages, self.description]

    def validate_length(self, value: str) -> list[str]:
        return [f"must be no more than {self.max_bytes} bytes"] if len(value) > self.max_bytes else []

    @property
    def description(self) -> str:
        examples = " or ".join(f"'{example}', " for example in self.examples)
        return f"{self.rule} (e.g. {examples}regex used for validation is '{self.pattern}')"


_ENDS = "and must start and end with an alphanumeric character"
_LABEL_PATTERN = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_QUALIFIED_PATTERN = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
_QUALIFIED_RULE = f"must consist of alphanumeric characters, '-', '_' or '.', {_ENDS}"
_SUBDOMAIN = _NameFormat(
    253,
    rf"{_LABEL_PATTERN}(\.{_LABEL_PATTERN})*",
    f"a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', {_ENDS}",
    ("example.com",),
)
_LABEL = _NameFormat(
    63,
    _LABEL_PATTERN,
    f"a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', {_ENDS}",
    ("my-name", "123-abc"),
)
_LABEL_1035 = _NameFormat(
    63,
    "[a-z]([-a-z0-9]*[a-z0-9])?",
    "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, "
    "and end with an alphanumeric character",
    ("my-name", "abc-123"),
)
_LABEL_VALUE = _NameFormat(
    63,
    f"({_QUALIFIED_PATTERN})?",
    f"a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', {_ENDS}",
    ("MyValue", "my_value", "12345"),
)
_QUALIFIED = _NameFormat(63, _QUALIFIED_PATTERN, _QUALIFIED_RULE, ("MyName", "my.name", "123-abc"))


def is_qualified_finalizer(name: str) -> bool:
    """Return whether a finalizer has a domain prefix or is a standard Kubernetes finalizer."""
    return "/" in name or name in ("kubernetes", "orphan", "foregroundDeletion")


def validate_dns1123_subdomain(name: str) -> list[str]:
    """Validate a lowercase RFC 1123 subdomain, the format of most object names."""
    return _SUBDOMAIN.validate(name)


def validate_dns1123_label(name: str) -> list[str]:
    """Validate a lowercase RFC 1123 label, the format of namespace names."""
    if "." in name and not _SUBDOMAIN.validate(name):
        return [*_LABEL.validate_length(name), "must not contain dots"]
    return _LABEL.validate(name)


def validate_dns1035_label(name: str) -> list[str]:
    """Validate an RFC 1035 label, the format of Service names and API versions."""
    return _LABEL_1035.validate(name)


def validate_label_value(value: str) -> list[str]:
    """Validate a label value, which may be empty."""
    return _LABEL_VALUE.validate(value)


def validate_qualified_name(name: str) -> list[str]:
    """Validate a label key, annotation key or finalizer: a name with an optional DNS subdomain prefix."""
    prefix, slash, local = name.rpartition("/")
    if "/" in prefix:
        described = _NameFormat(
            63, _QUALIFIED_PATTERN, f"a qualified name {_QUALIFIED_RULE}", _QUALIFIED.examples
        ).description
        return [f"{described} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')"]
    messages = []
    if slash:
        prefix_errors = _SUBDOMAIN.validate(prefix) if prefix else ["must be non-empty"]
        messages = [f"prefix part {item}" for item in prefix_errors]
    if not local:
        messages.append("name part must be non-empty")
    return messages + [f"name part {item}" for item in _QUALIFIED.validate(local)]
