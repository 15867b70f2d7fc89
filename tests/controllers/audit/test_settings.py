"""Which transfer rules count as open to the Internet."""

import pytest

from controllers.audit.settings import _is_wide_open


@pytest.mark.parametrize("entry", ["0.0.0.0/0", "::/0", "0.0.0.0/1", "128.0.0.0/1", "2000::/3", "8.0.0.0/8"])
def test_wide_networks(entry: str) -> None:
    assert _is_wide_open(entry)


@pytest.mark.parametrize("entry", ["10.0.0.0/8", "172.16.0.0/12", "fd00::/8", "8.8.8.0/24", "8.8.8.8", "key:all"])
def test_own_networks(entry: str) -> None:
    assert not _is_wide_open(entry)
