"""Template filters that show the messages and statuses of operations in the words of the console."""

import re
from typing import Final

import jinja2
from jinja2.runtime import Context
from markupsafe import Markup

from dns_api.cli.console.permissions import reword_denial
from dns_api.cli.console.remedies import split_advice
from dns_api.operations.output.unicode_names import to_unicode

_WORD_START: Final = re.compile(r"(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")
_DENIED: Final = re.compile(r'(?<!\S)(?:[\w.-]+( "[^"]*")? is forbidden: )?User "[^"]*" cannot .*')
_PLAIN_WORDS: Final = {
    re.compile(pattern): words
    for pattern, words in {
        r" with the new ZoneClass [\w./-]*\w": "",
        r" (with|to|from|in|of|at|only|read) ZoneClass ": r" \1 the shared settings ",
        r"^ZoneClass (.{1,320}) does not exist": r"The name \1 matches no shared settings",
        r"(\b[Rr]evision \d+(?: of \S+)?, by )(?:token|sso):": r"\1",
        r"reload `dns-api up` with SIGHUP": "restart dns-api",
        r"and send SIGHUP": "and restart it",
        r",? regex used for validation is '[^']*'": "",
    }.items()
}
"""For the messages of everyday tasks. One about a faulty manifest keeps the names of its kinds and fields."""
_MEANS: Final = {
    "dns-api-console": "in the console",
    "dns-api-rollback": "by an undo or rollback",
    "dns-api-replace": "by replacing an address",
    "dns-api-evict": "by an eviction",
    "dns-api-move": "by a move",
    "dns-api-zone": "by a change to the zone",
    "dns-api-apply": "with a manifest",
    "dns-api-sync": "from Git",
    "dns-api-up": "with the configuration file",
}
"""By field manager."""
_BY_PROGRAM: Final = re.compile(r"(\b[Rr]evision \d+(?: of \S+)?), by (dns-api-[\w-]+)")
_TIME: Final = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)")
_REASON: Final = re.compile(r"not (?:live|ready) \(\w+\): ")
_OBJECT: Final = re.compile(r"^(?:zones/|recordsets/)?(?:default/)?")
_TIME_TAG: Final = Markup('<time datetime="{0}">{0}</time>')
_UNICODE: Final = Markup('<small class="unicode"><bdi>{}</bdi></small>')
_CODE: Final = Markup("<code>{}</code>")
_LINK: Final = Markup(' <a href="{}{}">{}</a>')
_BUTTON: Final = Markup('<a class="button small" href="{}{}">{}</a>')


@jinja2.pass_context
def prose(context: Context, text: str, buttons: bool = False) -> Markup:
    """Escape a message, and show the parts between backticks as code.

    A command that the console can carry out becomes a link or a button after the message, if the user may use that.
    A plan sets `unsaved` to the names and types of the records that it would create, which cannot be removed yet.
    """
    root, may = context.get("root"), context.get("may")
    text = _DENIED.sub(lambda denial: reword_denial(denial[0], context.get("bindings", ())), str(text))
    text = _BY_PROGRAM.sub(lambda found: f"{found[1]}, made {describe_means(found[2])}", text)
    for pattern, words in _PLAIN_WORDS.items():
        text = pattern.sub(words, text)
    text, remedies = split_advice(text) if root else (text, [])
    parts = enumerate(text.split("`"))
    html = Markup().join(_CODE.format(part) if index % 2 else _mark_times(part) for index, part in parts)
    permitted = (each for each in remedies if not each.needs or getattr(may, each.needs, False))
    usable = [each for each in permitted if each.removes not in context.get("unsaved", ())]
    usable = [each for each in usable if f"{root}{each.path}" != context["request"].path_qs] if root else usable
    links = Markup("" if buttons else " ·").join(
        (_BUTTON if buttons else _LINK).format(root, each.path, each.label) for each in usable
    )
    return html + (Markup('<span class="row remedies">{}</span>').format(links) if buttons and links else links)


def _mark_times(text: str) -> Markup:
    parts = enumerate(_TIME.split(text))
    return Markup().join(_TIME_TAG.format(part) if index % 2 else part for index, part in parts)


def describe_means(program: str) -> str:
    """Say how a change was made, given the field manager that wrote it."""
    return _MEANS.get(program, "with the command" if program.startswith("dns-api") else f"with {program}")


def in_unicode(text: str) -> Markup:
    """Return the line that follows an internationalized name, or nothing for any other name."""
    return _UNICODE.format(readable) if (readable := to_unicode(text)) else Markup()


def in_words(reason: str) -> str:
    """Spell out a status such as NeedsConfirmation or InvalidTTL."""
    first, *others = _WORD_START.split(str(reason))
    return " ".join([first, *(each if each.isupper() else each.lower() for each in others)])


def without_reason(message: str) -> str:
    """Leave out the code in "not live (ProviderUnavailable): Cannot transfer". The sentence after it says more."""
    return _REASON.sub("", message)


def subject_name(subject: str) -> str:
    """Shorten the subject of a check, such as zones/default/example.com."""
    return _OBJECT.sub("", subject).replace("zoneclasses", "settings").replace("recordsets", "records")


def person(user: str) -> str:
    """Return the name of a token or of a proxy's user, without the prefix that keeps the two apart."""
    return re.sub("^(token|sso):", "", user)
