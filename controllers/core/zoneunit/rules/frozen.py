"""The rule that reports generated records which a Zone no longer selects, but which are still published.

Suppose that an edit of the Zone's `spec.sources` misspells an Ingress class, so the Zone stops selecting the Ingress
for `www`. The endpoint controller keeps the RecordSet for `www`, and marks it as frozen. This rule lists `www` in the
Zone's status, where a user can confirm the deletion. A new view or child Zone can freeze names in the same way.

See docs/adr/0031-frozen-names.md.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from controllers.api.condition import Reason, condition_false
from controllers.api.source_history import selected_by
from controllers.api.view_advice import advise_on_children, advise_selector
from controllers.api.zone import BlockCause, BlockedChange
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import ZONE, Hold
from lib.base.text import format_list, pluralize
from lib.zonemodel.name import Fqdn, OwnerName, is_at_or_below, owner_fqdn

MAX_LISTED_NAMES: Final = 10


def hold_frozen_names(draft: Draft) -> Iterator[Hold]:
    """Report that names are still published although the Zone's source settings leave them out."""
    sources = draft.inputs.sources
    if not sources.frozen or draft.state is not ZoneState.ACCEPTED:
        return
    domain = Fqdn(draft.zone.spec.domain_name)
    items = (draft.items[key] for key in sources.frozen if key in draft.items)
    names = sorted({owner_fqdn(OwnerName(each.name), domain) for each in items if not each.deletion_requested})
    if not names:
        return
    children = [each for each in sources.children if any(is_at_or_below(name, each.spec.domain_name) for name in names)]
    in_children = [name for name in names if any(is_at_or_below(name, each.spec.domain_name) for each in children)]
    left_out = sorted(set(names).difference(in_children))
    causes = []
    if in_children:
        advice = advise_on_children(draft.zone, children)
        causes.append(f"Records are still published but not updated at {_list_names(in_children)}. {advice}")
    if left_out:
        causes.append(_explain_left_out(draft, left_out))
    message = " ".join(causes)
    blocked = BlockedChange(cause=BlockCause.FROZEN_NAMES, confirmation=sources.confirmation, message=message)
    yield Hold(
        ZONE, condition_false(Reason.PROVIDER_CHANGE_PENDING, blocked.with_instructions()), blocked_change=blocked
    )


def _explain_left_out(draft: Draft, names: Sequence[str]) -> str:
    sources = draft.inputs.sources
    digests = {selected_by(each) for each in map(draft.find_claim, sources.frozen) if each is not None}
    if advice := advise_selector(draft.zone, sources.views, digests):
        return (
            f"{advice} Until then, records are still published but not updated at {_list_names(names)}. "
            "Confirm their deletion only to hide these names on purpose."
        )
    return (
        f"An edit of spec.sources leaves out records that are still published, at {_list_names(names)}. "
        "To keep them, undo the edit or extend it to their sources. Otherwise, confirm their deletion."
    )


def _list_names(names: Sequence[str]) -> str:
    return f"{pluralize(len(names), 'name')}: {format_list(names, MAX_LISTED_NAMES)}"
