"""A second installation, which writes to the same providers as a Cluster."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from controllers.manager import Manager
from dns_api.standalone.up.controllers import serve_conversions
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from lib.kube.client import Client
from lib.kube.transport import config_with_token
from tests.simulator.cluster import API, API_PORT, Cluster, _Api, _installed_data

NEIGHBOR: Final = "neighbor"
TWIN: Final = "twin"
_ADDRESSES: Final = {NEIGHBOR: "10.0.3.1", TWIN: "10.0.3.2"}


class Neighbor(Cluster):
    """An API server and a manager in one process, without name servers or admission."""

    def __init__(self, first: Cluster, name: str) -> None:
        super().__init__(first.world, first.folder / name, first.features)
        self._name = name
        self._address = _ADDRESSES[name]
        self.backends = first.backends
        self._providers = first._providers

    def start(self) -> None:
        shutil.copytree(_installed_data(), self.folder / API)
        self._token = (self.folder / API / "token").read_text().strip()
        self.client = self.user.run(self._connect("test").__aenter__())
        self._process = self.world.spawn(self._name, self._run(), address=self._address, disk=self.folder / API)
        self.world.run_until(lambda: self._api is not None)
        assert self._api is not None
        write_kubeconfig(self.folder / "kubeconfig", self._api.url, ca_pem=self._api.security.ca_pem, token=self._token)

    def stop(self) -> None:
        self._process.kill()
        self.user.run(self.client.__aexit__(None, None, None))

    def _connect(self, field_manager: str) -> Client:
        return Client(config_with_token(f"http://{self._address}:{API_PORT}", self._token), field_manager=field_manager)

    async def _run(self) -> None:
        async with _Api(self.folder / API, self._address, API_PORT) as api, self._connect("dns-api") as client:
            manager = Manager(client, self._manager_config(self._name))
            serve_conversions(api, manager.conversion_apis)
            self._api, self._store = api, api.store
            await manager.run()


@contextmanager
def run_neighbor(first: Cluster, name: str = NEIGHBOR) -> Iterator[Neighbor]:
    neighbor = Neighbor(first, name)
    neighbor.start()
    try:
        yield neighbor
    finally:
        neighbor.stop()
        shutil.rmtree(neighbor.folder)
