"""How a plan shows a comment that the provider stores too."""

import pytest

from dns_api.operations.change.diff import compare_changes, format_rows
from dns_api.operations.change.records import Change
from dns_api.operations.read.store import Record
from lib.zonemodel.name import Fqdn

REMARK = "~ www.example.test A"
OPTION = "www.example.test 300 A option comment"


def record(published: str | None = None, local: str | None = None) -> Record:
    options = {} if published is None else {"comment": published}
    spec = {"name": "www", "type": "A", "ttl": 300, "a": {"addresses": ["192.0.2.1"]}, "options": options}
    created = Record({"metadata": {"namespace": "shop", "name": "www"}, "spec": spec}, Fqdn("example.test"))
    return created if local is None else created.with_comment(local)


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        pytest.param(record(), record("shop"), [f"{REMARK} ; shop"], id="added"),
        pytest.param(record("shop"), record("blog"), [f"{REMARK} ; blog"], id="changed"),
        pytest.param(record("shop"), record(""), [f"{REMARK} has no comment"], id="removed"),
        pytest.param(record(), record("the s…", "the shop"), [f"{REMARK} ; the shop"], id="cut at the provider"),
        pytest.param(record(), record("blog", "shop"), [f"+ {OPTION} blog", f"{REMARK} ; shop"], id="two texts"),
        pytest.param(record(None, "shop"), record("shop"), [f"+ {OPTION} shop"], id="only published"),
    ],
)
def test_plan_shows_each_comment_once(old: Record, new: Record, expected: list[str]) -> None:
    assert format_rows(compare_changes([Change(old, new)])) == expected
