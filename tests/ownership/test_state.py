"""Tests for selecting the current manifest from a revision history."""

from itertools import permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ownership.codec.encoding import Digest
from ownership.codec.snapshot import EncodedManifest, Manifest, decode_manifest, encode_manifest
from ownership.naming import OwnerID
from ownership.state import AmbiguityReason, BrokenChain, Chain, select_chain, unused_pages
from tests.ownership import golden


def next_manifest(previous: EncodedManifest | None, note: str = "", step: int = 1) -> EncodedManifest:
    """Build the next revision. `note` distinguishes competing manifests."""
    pages = (Digest(golden.sha(note.encode())),) if note else ()
    revision = (previous.manifest.revision if previous else 0) + step
    parent = previous.digest if previous else Digest("")
    return encode_manifest(Manifest(OwnerID("prod"), revision, parent, pages, len(pages)))


ONE = next_manifest(None)
TWO = next_manifest(ONE)
THREE = next_manifest(TWO)

BROKEN = {
    "two children": ([ONE, next_manifest(ONE, "a"), next_manifest(ONE, "b")], AmbiguityReason.COMPETING_CHILDREN),
    "two children whose parent is gone": (
        [next_manifest(ONE, "a"), next_manifest(ONE, "b")],
        AmbiguityReason.COMPETING_CHILDREN,
    ),
    "two children of different revisions": (
        [ONE, TWO, next_manifest(ONE, "a", step=2)],
        AmbiguityReason.COMPETING_CHILDREN,
    ),
    "two first revisions": (
        [next_manifest(None, "a"), next_manifest(None, "b")],
        AmbiguityReason.UNRELATED_HISTORIES,
    ),
    "two histories at the same revision": (
        [next_manifest(next_manifest(None, "a")), next_manifest(next_manifest(None, "b"))],
        AmbiguityReason.UNRELATED_HISTORIES,
    ),
    "predecessor digest mismatch": ([next_manifest(None, "a"), TWO], AmbiguityReason.UNRELATED_HISTORIES),
    "a revision missing": ([ONE, THREE], AmbiguityReason.REVISION_GAP),
    "skipped revision number": ([ONE, next_manifest(ONE, step=2)], AmbiguityReason.REVISION_GAP),
    "several revisions missing": ([ONE, next_manifest(next_manifest(THREE))], AmbiguityReason.REVISION_GAP),
    "a child no newer than its parent": ([TWO, next_manifest(TWO, "a", step=0)], AmbiguityReason.REVISION_GAP),
}


@pytest.mark.parametrize(("manifests", "reason"), BROKEN.values(), ids=BROKEN)
def test_forked_or_incomplete_history_is_ambiguous(manifests: list[EncodedManifest], reason: AmbiguityReason) -> None:
    for order in permutations(manifests):
        found = select_chain(order)
        assert isinstance(found, BrokenChain)
        assert found.reason is reason
        assert "revision" in found.detail


def test_select_chain_returns_none_without_manifests() -> None:
    assert select_chain([]) is None


def test_single_manifest_is_selected_at_any_revision() -> None:
    assert select_chain([THREE]) == Chain(THREE)


def test_predecessors_come_oldest_first() -> None:
    assert select_chain([TWO, THREE, ONE]) == Chain(THREE, (ONE, TWO))
    assert select_chain([THREE, TWO]) == Chain(THREE, (TWO,))


def test_unused_pages_excludes_pages_of_current_snapshot() -> None:
    one, second, third = map(decode_manifest, golden.CHAIN)
    assert unused_pages(one, third) == (golden.sha(golden.ONE_PAGE),)
    assert unused_pages(one, second) == ()


@given(st.integers(1, 12), st.data())
def test_chain_is_valid_only_when_revisions_are_consecutive(length: int, data: st.DataObject) -> None:
    history: list[EncodedManifest] = []
    for _ in range(length):
        history.append(next_manifest(history[-1] if history else None))
    visible = data.draw(st.sets(st.integers(0, length - 1), min_size=1))
    found = select_chain(data.draw(st.permutations([history[at] for at in visible])))
    if len(visible) == max(visible) - min(visible) + 1:
        assert found == Chain(history[max(visible)], tuple(history[at] for at in sorted(visible)[:-1]))
    else:
        assert isinstance(found, BrokenChain)
        assert found.reason is AmbiguityReason.REVISION_GAP
