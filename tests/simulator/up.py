"""`dns-api up` as a simulated process."""

import io
from collections.abc import Sequence
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path

from tests.dns_api.cli.command import load_command, with_defaults
from tests.server.client import DnsClient
from tests.simulator.world import LOOPBACK, TIMEOUT_S, Process, World

READY = "Stop with Ctrl-C"


class SimulatedUp:
    """An installation that keeps its data directory and ports across restarts. `options` are flags of `up`."""

    def __init__(self, world: World, folder: Path, *, options: Sequence[str] = (), name: str = "up") -> None:
        self.world = world
        self.name = name
        self.data_dir = folder / "data"
        self.api_port = world.network.free_port()
        self.dns = DnsClient(LOOPBACK, world.network.free_port())
        self.process: Process | None = None
        self._options = tuple(options)
        self._output = io.StringIO()

    @property
    def kubeconfig(self) -> Path:
        return self.data_dir / "kubeconfig"

    @property
    def api_url(self) -> str:
        return f"https://{LOOPBACK}:{self.api_port}"

    @property
    def banner(self) -> str:
        """What the latest process has printed."""
        return self._output.getvalue()

    @property
    def name_server(self) -> Process:
        assert self.process is not None
        (child,) = self.process.children
        return child

    def launch(self) -> Process:
        """Start the process without waiting for it."""
        arguments = ["up", "--data-dir", str(self.data_dir)]
        arguments += ["--api", f"{LOOPBACK}:{self.api_port}", "--dns", f"{self.dns.host}:{self.dns.port}"]
        arguments += with_defaults(self._options, {"--console": "off", "--endpoint-deletion-delay": "1"})
        command = partial(load_command("up").main, arguments, standalone_mode=False)
        self._output = io.StringIO()
        with redirect_stdout(self._output):
            self.process = self.world.spawn_command(self.name, command, disk=self.data_dir)
        return self.process

    def start(self) -> None:
        process = self.launch()
        is_ready = self.world.run_until(lambda: READY in self.banner or process.has_ended, TIMEOUT_S)
        if process.has_ended:
            process.stop()  # Raises the error that ended it.
        assert is_ready, f"the product did not start: {self.banner}"

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()

    def stop(self) -> None:
        if self.process is not None:
            with self.world.activated():  # A shared installation can outlive the last simulated test.
                self.process.stop()

    def logged_errors(self) -> str:
        return self.world.logged_errors(self.name)
