"""Settings for the whole test suite: the Hypothesis profile, temporary files, workers, the event loop and logging."""

import asyncio
import gc
import multiprocessing.forkserver
import os
import sys
import tempfile
import uuid
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import ExitStack, closing
from pathlib import Path
from typing import TYPE_CHECKING
from unittest.mock import patch

import pytest
import structlog
from hypothesis import HealthCheck, settings

from lib.base.event_loop import EventLoop
from tests.cpu_report import SHARD_NUMBER, CpuReport
from tests.effort import SEED, effort
from tests.isolation import has_real_control_plane, isolated
from tests.shards import CI_SHARD_COUNT, Shard, find_group, shard_number
from tests.simulator.world import active_world
from tests.support import requirements
from tools.apparmor import unconfined_programs

if TYPE_CHECKING:
    from tests.product.run import Products, SharedProducts

# Only in test modules does pytest show the values of a failed assertion. Do the same for these helper modules.
pytest.register_assert_rewrite(
    "tests.dns_api.cli.console.browser",
    "tests.dns_api.cli.console.roles",
    "tests.dns_api.cli.console.session",
    "tests.conformance.contract",
    "tests.controllers.core.celruntime.expressions",
    "tests.controllers.core.state.nested_zones",
    "tests.controllers.providers.hosted.reconciling",
    "tests.controllers.providers.route53.builders",
    "tests.controllers.providers.route53.iam_policy",
    "tests.controllers.providers.shared.health.failover",
    "tests.controllers.providers.shared.lifecycle.tracked_zone",
    "tests.controllers.runtime.harness",
    "tests.helm.chart",
    "tests.interop.machines",
    "tests.interop.signed_network",
    "tests.lib.kube.informers",
    "tests.product.availability.fixtures",
    "tests.product.change_guard",
    "tests.server.fuzzing",
    "tests.server.matcher_pair",
    "tests.simulation.delegations",
    "tests.simulation.hostnames",
    "tests.simulation.migration",
    "tests.simulation.moving_zones",
    "tests.simulation.orphans",
    "tests.simulation.site_setups",
    "tests.simulation.tracked_zones",
    "tests.simulation.zone_edits",
    "tests.dns_api.standalone.apiserver.objects",
    "tests.dns_api.standalone.roles",
)

# A busy machine must not fail a property test. Only runs with a seed draw new examples, so CI is reproducible.
settings.register_profile(
    "dns-api",
    max_examples=effort(30, full=200),
    deadline=None,
    derandomize=SEED is None,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("dns-api")

# Neither the tests nor the processes that they start may query the host's resolvers.
os.environ["DNS_API_RESOLV_CONF"] = os.devnull
# An export or a move lists a cloud zone with the credentials in the environment. Only `make test-cloud` may use the host's.
if not os.environ.get("DNS_API_CLOUD"):
    for variable in [each for each in os.environ if each.startswith(("AWS_", "CLOUDFLARE_"))]:
        del os.environ[variable]
    os.environ.update(
        AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull, AWS_EC2_METADATA_DISABLED="true"
    )


MEMORY_FILE_SYSTEM = "/dev/shm"
MIN_FREE_BYTES = 4 * 2**30
REPORTED_LOG_ENTRIES = 50


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--shard", type=Shard.parse, metavar="NUMBER/COUNT", help="Run only one part of the tests.")


@pytest.hookimpl(tryfirst=True)  # Hypothesis reads its option in the same hook.
def pytest_configure(config: pytest.Config) -> None:
    if SEED is not None:
        config.option.hypothesis_seed = str(SEED)
    _use_memory_for_temporary_files()
    whole_run = ExitStack()
    config.add_cleanup(whole_run.close)
    whole_run.enter_context(unconfined_programs())
    config.pluginmanager.register(CpuReport())
    config.pluginmanager.register(requirements)


def pytest_report_header() -> list[str]:
    return [] if SEED is None else [f"To repeat this run, set DNS_API_SEED={SEED}"]


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Repeat the seed next to the failures. `-q` also hides the header."""
    for line in pytest_report_header():
        terminalreporter.write_line(line)


def _use_memory_for_temporary_files() -> None:
    """Keep temporary files in memory unless TMPDIR is set, because the API servers sync every write to disk."""
    if "TMPDIR" in os.environ or not os.access(MEMORY_FILE_SYSTEM, os.W_OK):
        return
    stats = os.statvfs(MEMORY_FILE_SYSTEM)
    if stats.f_bavail * stats.f_frsize >= MIN_FREE_BYTES and not stats.f_flag & os.ST_NOEXEC:
        os.environ["TMPDIR"] = tempfile.tempdir = MEMORY_FILE_SYSTEM


def pytest_asyncio_loop_factories() -> Mapping[str, Callable[[], asyncio.AbstractEventLoop]]:
    return {"loop": _new_event_loop}


def _new_event_loop() -> asyncio.AbstractEventLoop:
    """Return a simulated event loop, or else the one that the product uses."""
    world = active_world()
    return EventLoop() if world is None else world.new_event_loop()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> Generator[None, object, object]:
    """Run a test in its simulated world, together with the setup and teardown of its fixtures."""
    # This must come first. Inside a simulated world, it would replace the processor that collects the logged errors.
    _configure_default_logger()
    with isolated(item, nextitem):
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Show the end of the simulated log next to a failure, because the world keeps it out of the captured output."""
    report = yield
    world = active_world()
    if report.failed and world is not None:
        lines = [str(entry) for entry in world.log[-REPORTED_LOG_ENTRIES:]]
        report.sections.append(("Simulated log", "\n".join(lines)))
    return report


@pytest.hookimpl(tryfirst=True)  # xdist 3.8 reads the groups in the same hook.
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Select the tests of `--shard`. With `--dist loadgroup`, tell xdist which ones stay on one worker."""
    if shard := config.getoption("shard"):
        items[:] = [item for item in items if shard_number(item, shard.count) == shard.number]
    if not config.getoption("loadgroup", default=False):
        return
    for item in items:
        item.stash[SHARD_NUMBER] = shard_number(item, CI_SHARD_COUNT)
        group = find_group(item)
        if group is not None and not item.get_closest_marker("xdist_group"):
            item.add_marker(pytest.mark.xdist_group(group))


@pytest.fixture
def virtual_time() -> None:
    """Run a test in the simulator even if it is synchronous, or if its module has the `real_process` marker."""


@pytest.fixture
def products(tmp_path_factory: pytest.TempPathFactory) -> Products:
    """Start installations for one test. They are simulated, unless the test has the `real_process` marker."""
    from tests.product.run import Products  # Imports the whole product, which most tests do not need.

    return Products(tmp_path_factory)


# A real control plane takes too long to start for each module.
@pytest.fixture(scope="session" if has_real_control_plane() else "module")
def shared_products(tmp_path_factory: pytest.TempPathFactory, state_home: Path) -> Iterator[SharedProducts]:
    """Start installations that the tests of a module share. Those tests also share one simulated world."""
    from tests.product.run import SharedProducts  # Imports the whole product, which most tests do not need.

    with closing(SharedProducts(tmp_path_factory, state_home)) as found:
        yield found


def _configure_default_logger() -> None:
    # `structlog.is_configured()` would not do: it is also true once a simulated world has put the defaults back.
    has_default_logger = isinstance(structlog.get_config()["logger_factory"], structlog.PrintLoggerFactory)
    if not has_default_logger:
        return
    # Log plain tracebacks, as the product does. The default renders source code and locals, which is very slow.
    renderer = structlog.dev.ConsoleRenderer(colors=False, exception_formatter=structlog.dev.plain_traceback)
    # The default logger follows sys.stdout. A command that a test runs in this process replaces that stream, so its
    # output would include whatever the API server and the controllers log in the meantime.
    logger_factory = structlog.WriteLoggerFactory(file=sys.__stdout__)
    structlog.configure(
        processors=[*structlog.get_config()["processors"][:-1], renderer], logger_factory=logger_factory
    )


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keep the garbage collector from repeatedly traversing the imported modules and the collected tests."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.set_threshold(20_000, 10, 10)
        gc.enable()


def pytest_sessionfinish() -> None:
    """Reap the fork server of tools/fork.py, so that `time` includes the CPU time of its children."""
    if not multiprocessing.active_children():
        multiprocessing.forkserver._forkserver._stop()  # type: ignore[attr-defined]


@pytest.fixture(autouse=True, scope="session")
def state_home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """Keep the `dns-api up` processes of shared fixtures out of the developer's own state directory."""
    path = tmp_path_factory.mktemp("state")
    with patch.dict(os.environ, XDG_STATE_HOME=str(path)):
        yield path


@pytest.fixture(autouse=True)
def _isolated_discovery(state_home: Path) -> Iterator[None]:
    """Let a test discover only the `dns-api up` processes that it starts."""
    os.environ["XDG_STATE_HOME"] = str(state_home / uuid.uuid4().hex)
    yield
    os.environ["XDG_STATE_HOME"] = str(state_home)
