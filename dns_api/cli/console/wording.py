"""Template filters that show the messages and statuses of operations in the words of the console."""

from __future__ import annotations

import re
from typing import Final

import jinja2
from jinja2.runtime import Context
from markupsafe import Markup

from dns_api.cli.console.permissions import reword_denial
from dns_api.cli.console.remedies import split_advice

_WORD_START: Final = re.compile(r"(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")
_DENIED: Final = re.compile(r'(?<!\S)[\w.]+( "[^"]*")? is forbidden: User .*')
_PLAIN_WORDS: Final = {
    re.compile(pattern): words
    for pattern, words in {
        r" with the new ZoneClass [\w./-]*\w": "",
        r" (with|to) ZoneClass ": r" \1 the shared settings ",
        r"^ZoneClass (.{1,320}) does not exist": r"The name \1 matches no shared settings",
        r"^(Revision \d+), by dns-api-console: ": r"\1, made in the console: ",
        r"^(Revision \d+, by )(?:token|sso):": r"\1",
        r"reload `dns-api up` with SIGHUP": "restart dns-api",
        r"and send SIGHUP": "and restart it",
        r",? regex used for validation is '[^']*'": "",
    }.items()
}
"""For the messages of everyday tasks. One about a faulty manifest keeps the names of its kinds and fields."""
_TIME: Final = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)")
_REASON: Final = re.compile(r"not (?:live|ready) \(\w+\): ")
_OBJECT: Final = re.compile(r"^(?:zones/|recordsets/)?(?:default/)?")
_TIME_TAG: Final = Markup('<time datetime="{0}">{0}</time>')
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
    text = _DENIED.sub(lambda denial: reword_denial(denial[0]), str(text))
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
