"""kube-apiserver stores each object of the chart as it is rendered, so that Argo CD and Flux see no difference.

A default beside the chart's fields is harmless, because another manager or none owns it. One inside an atomic field is not.
"""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from lib.kube.objects import Manifest
from tests.cluster.installation import ADMISSION
from tests.cluster.release import MANAGER, as_list, store
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import ALL_ENABLED, CONSOLE_GROUPS, FOREIGN_KINDS, foreign_definition
from tests.helm.confirmation import keeps_name_servers
from tests.helm.documented import PRESETS, documented_values, documented_views
from tests.support.objects import new_namespace
from tools.chart import BIN, CHART, NAMESPACE, helm
from tools.control_plane import run_control_plane
from tools.polling import poll_until

EVERYTHING: Final = (
    *ALL_ENABLED,
    *CONSOLE_GROUPS,
    "providers.hosted.serverGroups.internal.hostNetwork=true",
    "providers.hosted.server.hostPort=53",
    "providers.hosted.server.hostIP=192.0.2.1",
    "providers.hosted.server.service.type=LoadBalancer",
    "providers.webhook.endpoints[0].name=lan",
    "providers.webhook.endpoints[0].url=http://localhost:8888",
    "providers.webhook.endpoints[0].types={A}",
    "providers.webhook.endpoints[0].namespaces={shop}",
    "providers.webhook.endpoints[0].sidecar.image=example.test/webhook:1",
    "updateGateway.enabled=true",
    "updateGateway.namespaces.shop={*}",
    "updateGateway.dyndns.enabled=true",
    "updateGateway.dyndns.issuerRef.name=acme",
    "updateGateway.dyndns.dnsNames={dyn.example.com}",
)
_INTERCEPTING: Final = (ADMISSION, "APIService")
"""These need a running manager, so they are applied last and deleted again."""
_IMMUTABLE: Final = ("Service", "Zone", "ZoneClass")
_BINDING: Final = "ValidatingAdmissionPolicyBinding"
"""The bindings of one configuration would refuse the next, if that has other name servers."""


def configurations() -> Iterator[Any]:
    """Yield Helm's arguments and a file of values."""
    yield pytest.param([], "", id="defaults")
    yield pytest.param([f"--set={each}" for each in EVERYTHING], "", id="everything")
    for name in PRESETS:
        yield pytest.param([f"--values={CHART}/values-{name}.yaml"], documented_values(name), id=name)
    files = [f"--values={CHART}/values-{name}.yaml" for name in ("cloudflare", "recommended")]
    yield pytest.param(files, documented_views(), id="views")


@pytest.fixture(scope="module")
def kubectl(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Command]:
    with run_control_plane(programs, tmp_path_factory.mktemp("plane")) as plane:
        command = Command(BIN / "kubectl", plane.folder)
        store(
            command, [*map(new_namespace, (NAMESPACE, "shop")), *(foreign_definition(*each) for each in FOREIGN_KINDS)]
        )
        store(command, definitions())
        command.ok("wait", "--for=condition=Established", "crd", "--all", "--timeout=25s")
        yield command


def definitions() -> list[Manifest]:
    return [yaml.load(each.read_text(), Loader=yaml.CSafeLoader) for each in sorted((CHART / "crds").glob("*.yaml"))]


def find_differences(rendered: Any, stored: Any, owned: dict[str, Any], path: str) -> Iterator[str]:
    """Compare a value with the stored one. `owned` is its part of managedFields, which has no entries below an atomic field."""
    owned = {key: each for key, each in owned.items() if key != "."}
    is_keyed = any(key.startswith("k:") for key in owned)
    if isinstance(rendered, dict) and isinstance(stored, dict) and owned:
        for name, value in rendered.items():
            yield from find_differences(value, stored.get(name), owned.get(f"f:{name}", {}), f"{path}.{name}")
    elif isinstance(rendered, list) and is_keyed and len(rendered) == len(stored):
        for index, (item, stored_item) in enumerate(zip(rendered, stored, strict=True)):
            (fields,) = (each for key, each in owned.items() if json.loads(key[2:]).items() <= stored_item.items())
            yield from find_differences(item, stored_item, fields, f"{path}[{index}]")
    elif rendered != stored:
        yield f"{path}: rendered {rendered!r:.500}, stored {stored!r:.500}"


def compare(kubectl: Command, manifests: list[Manifest]) -> list[str]:
    differences: list[str] = []
    for rendered, stored in zip(manifests, store(kubectl, manifests), strict=True):
        (owned,) = (each["fieldsV1"] for each in stored["metadata"]["managedFields"] if each["manager"] == MANAGER)
        owned.setdefault("f:metadata", {})["f:name"] = {}
        differences += find_differences(rendered, stored, owned, f"{rendered['kind']}/{rendered['metadata']['name']}")
    return differences


def test_definitions_are_stored_as_written(kubectl: Command) -> None:
    assert "\n".join(compare(kubectl, definitions())) == ""


@pytest.mark.parametrize(("arguments", "values"), list(configurations()))
def test_objects_are_stored_as_rendered(kubectl: Command, tmp_path: Path, arguments: list[str], values: str) -> None:
    (file := tmp_path / "values.yaml").write_text(values)
    done = helm("template", "dns-api", str(CHART), "-n", NAMESPACE, *arguments, f"--values={file}")
    assert done.returncode == 0, done.stderr
    manifests = [each for each in yaml.load_all(done.stdout, Loader=yaml.CSafeLoader) if each]
    manifests.sort(key=lambda each: each["kind"] in _INTERCEPTING)
    try:
        assert "\n".join(compare(kubectl, manifests)) == ""
    finally:
        replaced = [each for each in reversed(manifests) if each["kind"] in (*_INTERCEPTING, *_IMMUTABLE, _BINDING)]
        kubectl.ok("delete", "--ignore-not-found", "--wait=false", "-f", "-", stdin=as_list(replaced))
        poll_until(lambda: not keeps_name_servers(kubectl), "the API server to drop the bindings")
