"""How every form that edits stored values finds out what the user changed.

Suppose that Alice and Bob open the same form. Alice saves a new TTL, and Bob then saves a new comment. Bob's browser
sends the old TTL too, which must not undo Alice's change. A form therefore repeats each value that it showed in a
hidden field `was-NAME`, and only the fields that differ from that value count as edits. If Bob has changed the TTL as
well, nothing is saved, and the form returns with his input and the value that Alice stored.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from dns_api.cli.console.server import Page, Request

_WAS: Final = "was-"


@dataclass(frozen=True, slots=True)
class EditForm:
    """A form for stored values. Its template passes `edit=true` to `ui.post`.

    Attributes:
        stored: The text of each field, for the state that is stored now.
        switches: The fields that are checkboxes. A browser sends nothing for a checkbox that is off.
        secrets: The version of each stored secret. Such a field is shown empty, and any text in it is an edit.
    """

    request: Request
    stored: Mapping[str, str]
    switches: Collection[str] = ()
    secrets: Mapping[str, str] = field(default_factory=dict)

    @property
    def can_save(self) -> bool:
        """Whether the user has submitted the form, and nobody else has changed the same fields."""
        return self.request.is_post and "back" not in self.request.form and not self.conflicts

    @property
    def edits(self) -> dict[str, str]:
        """The text of the fields that the user has changed, unless that text is stored already."""
        if not self.request.is_post:
            return {}
        sent = (name for name in self.stored if self._is_sent(name))
        edited = [name for name in sent if not self._is_unchanged(name)]
        edited += filter(self.request.field, self.secrets)
        return {name: self.request.field(name) for name in edited}

    @property
    def conflicts(self) -> list[str]:
        """The edited fields that someone else has changed since the form was shown."""
        return [name for name in self.edits if _lines(self._shown(name)) != _lines(self._current[name])]

    @property
    def values(self) -> dict[str, str]:
        """The stored values with the user's edits, and the fields of the request that edit nothing."""
        return {**self.request.form, **self.stored, **self.edits}

    def page(self, template: str, status: int | None = None, /, *, errors: Mapping[str, str], **context: Any) -> Page:
        """Return the page with the form. After a conflict, submitting it again replaces the other person's value."""
        conflicts = {name: self._describe_conflict(name) for name in self.conflicts}
        shown = {
            "form": self.values,
            "was": {_WAS + name: text for name, text in self._current.items()},
            "conflicts": conflicts,
            "errors": {**errors, **dict.fromkeys(conflicts, "someone else has changed this field too")},
        }
        return Page(template, 409 if conflicts else status, **shown | context)

    @property
    def _current(self) -> dict[str, str]:
        return {**self.stored, **self.secrets}

    def _shown(self, name: str) -> str:
        return self.request.form.get(_WAS + name, self._current[name])

    def _is_sent(self, name: str) -> bool:
        return name in self.request.form or (name in self.switches and _WAS + name in self.request.form)

    def _is_unchanged(self, name: str) -> bool:
        return _lines(self.request.field(name)) in (_lines(self._shown(name)), _lines(self.stored[name]))

    def _describe_conflict(self, name: str) -> str:
        return "(another secret)" if name in self.secrets else self.stored[name] or "(empty)"


def _lines(text: str) -> list[str]:
    return [line.strip() for line in text.split("\n") if line.strip()]
