"""Choose the simulated world in which a test runs, so that its result does not depend on other tests."""

import inspect
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import pytest

from tests.effort import vary_seed
from tests.simulator.world import World, simulate

_MODULE_WORLD: Final = pytest.StashKey[World]()


def has_real_control_plane() -> bool:
    """Return whether this run tests against kube-apiserver, as `make test-kube` does."""
    return bool(os.environ.get("DNS_API_KUBE_PROGRAMS") or os.environ.get("DNS_API_KUBE_URL"))


def is_simulated(item: pytest.Item) -> bool:
    if not isinstance(item, pytest.Function):
        return False
    is_acceptance_check = item.path.name.startswith("check_")
    if is_acceptance_check or has_real_control_plane():
        return False
    if "virtual_time" in item.fixturenames:
        return True
    if item.get_closest_marker("real_process"):
        return False
    starts_installation = "products" in item.fixturenames or shares_installation(item)
    return starts_installation or _is_asynchronous(item)


def _is_asynchronous(item: pytest.Function) -> bool:
    # Hypothesis wraps a coroutine function in a plain one, but pytest-asyncio marks both.
    return inspect.iscoroutinefunction(item.function) or item.get_closest_marker("asyncio") is not None


def shares_installation(item: pytest.Item) -> bool:
    return "shared_products" in getattr(item, "fixturenames", ())


@contextmanager
def isolated(item: pytest.Item, next_item: pytest.Item | None) -> Iterator[None]:
    """Activate the world of a test, if it has one. The last test of a module also ends the module's world."""
    module = item.getparent(pytest.Module)
    assert module is not None
    try:
        if not is_simulated(item):
            yield
        elif shares_installation(item):
            with _get_or_create_world(module).activated():
                yield
        else:
            with simulate(vary_seed(0)):
                yield
    finally:
        is_last_of_module = next_item is None or next_item.getparent(pytest.Module) is not module
        if is_last_of_module:
            _close_world(module)


def _get_or_create_world(module: pytest.Module) -> World:
    if _MODULE_WORLD not in module.stash:
        module.stash[_MODULE_WORLD] = World(vary_seed(0))
    return module.stash[_MODULE_WORLD]


def _close_world(module: pytest.Module) -> None:
    if _MODULE_WORLD not in module.stash:
        return
    with module.stash[_MODULE_WORLD].activated() as world:
        world.close()
    del module.stash[_MODULE_WORLD]
