"""Fixtures for the fake API server."""

from tests.lib.kube.fake_api_fixtures import api, client

__all__ = ["api", "client"]
