"""Weighted RecordSets in a zone that is signed or has secondaries."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from controllers.api.condition import ACCEPTED
from controllers.providers.hosted.zoneunit.status import WEIGHTS_NOT_TRANSFERRED
from controllers.providers.hosted.zoneunit.view import PublishAction, PublishDecision
from controllers.providers.shared.reporter import StatusReporter
from lib.zonemodel.hosted_zone import Transfer
from tests.controllers.providers.hosted.builders import single_item, unit
from tests.controllers.providers.hosted.dnssec.signing import NOW, new_signer
from tests.controllers.providers.hosted.harness import item
from tests.controllers.providers.hosted.reconciling import Steps

MEMBERS = [{"id": "blue", "weight": 3, "values": ["192.0.2.1"]}, {"id": "green", "weight": 1, "values": ["192.0.2.2"]}]
WEIGHTED = item("www", a={"addresses": ["192.0.2.1", "192.0.2.2"]}, options={"routing": {"weighted": MEMBERS}})


def test_only_record_sets_with_weights_are_rewritten_with_signatures() -> None:
    weighted, plain = single_item(WEIGHTED).entry, single_item(item("mail")).entry
    assert weighted is not None
    assert plain is not None

    signed = new_signer().update({weighted.key: weighted, plain.key: plain}, NOW)

    assert [len(each.signatures or ()) for each in signed[weighted.key].record.variants or ()] == [1, 1]
    assert signed[plain.key] is plain


@pytest.mark.parametrize(("allow", "expected"), [((), ACCEPTED), (("192.0.2.53",), WEIGHTS_NOT_TRANSFERRED)])
async def test_weights_get_a_warning_only_if_the_zone_has_secondaries(
    monkeypatch: pytest.MonkeyPatch, allow: tuple[str, ...], expected: object
) -> None:
    steps, report = Steps(monkeypatch), Mock(side_effect=InterruptedError)  # Stop once the results are known.
    monkeypatch.setattr(StatusReporter, "add_finalizers", Mock(return_value=[]))
    monkeypatch.setattr(StatusReporter, "report", report)
    steps.prepare.return_value = None
    steps.reconciler._aliases = Mock(apply=lambda _, items: items)
    main = unit(WEIGHTED, item("mail"))
    decision = PublishDecision(PublishAction.SERVE, header=replace(steps.zone.header, transfer=Transfer(allow=allow)))

    with pytest.raises(InterruptedError):
        await steps.reconciler._sync(replace(steps.zone.view(), parts=(main,)), main, decision)

    (results,) = report.call_args.args[-1]
    assert [each.accepted for each in results] == [expected, ACCEPTED]
