"""Fixtures for tests that need a real control plane."""

from pathlib import Path

import pytest

from tools.control_plane import binary_dir as named_programs


@pytest.fixture(scope="session")
def programs() -> Path:
    """Return the directory containing kube-apiserver, etcd and kube-controller-manager."""
    if (named := named_programs()) is None:
        pytest.skip("needs a real control plane: DNS_API_KUBE_PROGRAMS")
    return named
