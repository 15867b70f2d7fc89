"""The endpoints and sidecars of the webhook provider."""

import pytest

from controllers.providers.webhook.config import load_endpoints
from tests.helm.chart import container, find_object, render_error
from tools.chart import render

pytestmark = pytest.mark.slow

ENABLED = "providers.webhook.enabled=true"


def endpoint(index: int, name: str, url: str, *, sidecar: bool = True) -> tuple[str, ...]:
    fields = [f"name={name}", f"url={url}", "namespaces={dns}", "types={A,TXT}"]
    if sidecar:
        fields.append(f"sidecar.image=example.com/{name}")
    return tuple(f"providers.webhook.endpoints[{index}].{each}" for each in fields)


AZURE = endpoint(0, "azure", "http://127.0.0.1:8888")


def test_each_sidecar_runs_without_the_managers_token() -> None:
    others = *endpoint(1, "other", "http://127.0.0.1:8889"), *endpoint(2, "remote", "https://dns.test", sidecar=False)
    manifests = render(ENABLED, *AZURE, *others)
    pod = find_object(manifests, "Deployment", "dns-api-manager")["spec"]["template"]["spec"]
    manager, *sidecars = pod["containers"]
    assert [each["name"] for each in sidecars] == ["webhook-azure", "webhook-other"]
    for each in sidecars:
        assert each["securityContext"] == manager["securityContext"]
        (mount,) = each["volumeMounts"]
        assert mount["mountPath"] == "/var/run/secrets/kubernetes.io/serviceaccount"
        assert {"name": mount["name"], "emptyDir": {}} in pod["volumes"]
    (flag,) = (each for each in manager["args"] if each.startswith("--webhook-endpoints="))
    assert [each.name for each in load_endpoints(flag.partition("=")[2])] == ["azure", "other", "remote"]


def test_disabled_provider_has_no_sidecars() -> None:
    manifests = render(*AZURE)
    assert len(find_object(manifests, "Deployment", "dns-api-manager")["spec"]["template"]["spec"]["containers"]) == 1
    assert "--webhook-controller-enabled=false" in container(manifests, "manager")["args"]


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        (endpoint(1, "azure", "http://127.0.0.1:8889"), "azure is repeated"),
        (endpoint(1, "google", "http://localhost:8888"), "port 8888 of google is already used"),
        (("manager.hostNetwork=true",), "cannot be used with manager.hostNetwork"),
    ],
)
def test_conflicting_endpoints_are_rejected(settings: tuple[str, ...], error: str) -> None:
    assert error in render_error(ENABLED, *AZURE, *settings)
