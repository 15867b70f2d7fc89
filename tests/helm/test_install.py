"""`helm install`, `upgrade` and `uninstall` against an API server.

Uses the embedded server by default. For a real one, run `python -m tests.cluster tests/helm/test_install.py`.
"""

import asyncio
import json
import os
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from dns_api.standalone.apiserver.kinds.resources import BUILTIN_RESOURCES
from dns_api.standalone.resource import Resource
from lib.kube.objects import Manifest
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import (
    ALL_DISABLED,
    ALL_ENABLED,
    FOREIGN_KINDS,
    PROVIDERS,
    foreign_definition,
    names,
    only_providers,
)
from tests.helm.combinations import ROWS, rendered
from tests.helm.rbac_proxy import background_loop
from tools.chart import BIN, CHART, KUSTOMIZE, NAMESPACE, render

REAL_URL = os.environ.get("DNS_API_KUBE_URL", "")
REAL_TOKEN = os.environ.get("DNS_API_KUBE_TOKEN", "")
EXTRA_KINDS = (
    ("apps", "Deployment", "deployments", True),
    ("policy", "PodDisruptionBudget", "poddisruptionbudgets", True),
    ("networking.k8s.io", "NetworkPolicy", "networkpolicies", True),
    ("rbac.authorization.k8s.io", "Role", "roles", True),
    ("rbac.authorization.k8s.io", "RoleBinding", "rolebindings", True),
    ("rbac.authorization.k8s.io", "ClusterRole", "clusterroles", False),
    ("rbac.authorization.k8s.io", "ClusterRoleBinding", "clusterrolebindings", False),
    ("admissionregistration.k8s.io", "ValidatingAdmissionPolicy", "validatingadmissionpolicies", False),
    ("admissionregistration.k8s.io", "ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings", False),
)


def extra_kind(group: str, kind: str, plural: str, namespaced: bool) -> Resource:
    """Return a schemaless resource for a kind that the embedded API server lacks."""
    return Resource(
        group=group,
        version="v1",
        plural=plural,
        singular=kind.lower(),
        kind=kind,
        list_kind=f"{kind}List",
        namespaced=namespaced,
    )


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, str]]:
    """Address and token of the API server."""
    if REAL_URL:
        yield REAL_URL, REAL_TOKEN
        return
    with pytest.MonkeyPatch.context() as patch, background_loop() as loop:
        patch.setattr(
            "dns_api.standalone.registry.BUILTIN_RESOURCES",
            (*BUILTIN_RESOURCES, *(extra_kind(*each) for each in EXTRA_KINDS)),
        )
        api = InsecureApiServer(tmp_path_factory.mktemp("api"))
        asyncio.run_coroutine_threadsafe(api.start(), loop).result(30)
        yield api.url, ""
        asyncio.run_coroutine_threadsafe(api.stop(), loop).result(30)


@pytest.fixture(scope="module")
def home(server: tuple[str, str], tmp_path_factory: pytest.TempPathFactory) -> Path:
    url, token = server
    folder = tmp_path_factory.mktemp("home")
    configuration = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": {"server": url, "insecure-skip-tls-verify": url.startswith("https")}}],
        "users": [{"name": "test", "user": {"token": token} if token else {}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    (folder / "kubeconfig").write_text(json.dumps(configuration), encoding="utf-8")
    return folder


@pytest.fixture(scope="module")
def kubectl(home: Path) -> Command:
    command = Command(BIN / "kubectl", home)
    foreign = [foreign_definition(*each) for each in FOREIGN_KINDS]
    command.ok("apply", "-f", "-", stdin=yaml.safe_dump_all(foreign))
    wanted = [f"crd/{each['metadata']['name']}" for each in foreign]  # type: ignore[index] # manifests are untyped
    command.ok("wait", "--for=condition=Established", *wanted, "--timeout=20s")
    return command


@pytest.fixture
def chart(tmp_path: Path) -> str:
    """Copy the chart without `kubeVersion`, because a server built from source may not report its version."""
    copy = shutil.copytree(CHART, tmp_path / "dns-api")
    lines = (copy / "Chart.yaml").read_text(encoding="utf-8").splitlines()
    (copy / "Chart.yaml").write_text("\n".join(line for line in lines if not line.startswith("kubeVersion")))
    return str(copy)


def sets(settings: tuple[str, ...]) -> list[str]:
    return [f"--set={each}" for each in settings]


@pytest.mark.slow
def test_full_release_installs_upgrades_and_uninstalls(home: Path, kubectl: Command, chart: str) -> None:
    helm = Command(BIN / "helm", home, NAMESPACE)
    notes = helm.ok("install", "dns-api", chart, "--create-namespace", "--timeout=25s", *sets(ALL_ENABLED))
    assert "Providers: cloudflare, external, hosted, rfc2136, route53, webhook" in notes

    manifests = render(*ALL_ENABLED)
    for kind in sorted({each["kind"] for each in manifests}):
        plural = f"{kind}".lower()
        found = kubectl.json("get", plural, "-A")["items"]
        assert names(manifests, kind) <= {each["metadata"]["name"] for each in found}, kind

    # No manager is running, so this fails if unchanged objects trigger a webhook.
    helm.ok("upgrade", "dns-api", chart, "--timeout=25s", "--set=manager.replicas=3", *sets(ALL_ENABLED))
    assert kubectl.with_namespace(NAMESPACE).json("get", "deployment", "dns-api-manager")["spec"]["replicas"] == 3

    assert helm.ok("uninstall", "dns-api", "--timeout=25s") == 'release "dns-api" uninstalled\n'
    assert kubectl.ok("get", "providers,validatingwebhookconfigurations", "-o", "name") == ""
    assert "zones.dns.appthrust.io" in kubectl.ok("get", "crd", "-o", "name"), "uninstall must keep the CRDs"


@pytest.mark.skipif(not REAL_URL, reason="only a real API server validates built-in kinds")
def test_real_server_accepts_all_pairwise_value_combinations(kubectl: Command) -> None:
    """Validate every distinct object in one server-side dry run."""
    for namespace in {NAMESPACE, "zones"} - set(
        kubectl.ok("get", "namespaces", "-o", "name").replace("namespace/", "").split()
    ):
        kubectl.ok("create", "namespace", namespace)
    made = {json.dumps(each) for row in (*ROWS, ALL_ENABLED) for each in rendered(row)}
    items = [each for each in map(json.loads, sorted(made)) if "appthrust" not in each["apiVersion"]]
    assert len(items) > 200
    dry = ("apply", "--server-side", "--force-conflicts", "--dry-run=server", "-f", "-")
    done = kubectl.run(*dry, stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    assert done.code == 0, done.stderr  # Deprecation warnings for externalIPs are expected.


@pytest.mark.skipif(not REAL_URL, reason="only a real API server enforces Pod Security Standards")
def test_pods_meet_restricted_standard_without_host_networking(kubectl: Command) -> None:
    kubectl.ok("create", "namespace", "restricted")
    kubectl.ok("label", "namespace", "restricted", "pod-security.kubernetes.io/enforce=restricted")
    dry = ("create", "--dry-run=server", "--validate=false", "-f", "-")
    checked = 0
    for text in {json.dumps(pod) for row in (*ROWS, ALL_ENABLED) for pod in _pods(rendered(row))}:
        done = kubectl.with_namespace("restricted").run(*dry, stdin=text)
        checked += 1
        assert (done.code != 0) is ("hostPort" in text or "hostNetwork" in text), done.stderr
        assert done.code == 0 or 'violates PodSecurity "restricted:latest": host' in done.stderr
    assert checked > 20


def _pods(manifests: list[Manifest]) -> Iterator[Manifest]:
    """Yield a Pod for each Deployment, using the default ServiceAccount."""
    for each in manifests:
        if each["kind"] == "Deployment":
            spec = {**each["spec"]["template"]["spec"], "serviceAccountName": "default"}
            yield {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "pod-"}, "spec": spec}


@pytest.mark.skipif(bool(REAL_URL), reason="a real API server calls the Provider webhook, which is not running")
@pytest.mark.slow
def test_disabling_provider_removes_its_objects_and_permissions(home: Path, kubectl: Command, chart: str) -> None:
    helm = Command(BIN / "helm", home, NAMESPACE)
    helm.ok("install", "dns-api", chart, "--create-namespace", "--timeout=25s", *sets(ALL_ENABLED))
    off = only_providers("cloudflare", "route53")
    helm.ok("upgrade", "dns-api", chart, "--timeout=25s", *sets((*ALL_ENABLED, *off)))

    providers = kubectl.ok("get", "providers", "-o", "name").split()
    assert [each.rpartition("/")[2] for each in providers] == [
        "cloudflare.dns.appthrust.io",
        "route53.dns.appthrust.io",
    ]
    rules = kubectl.json("get", "clusterrole", "dns-api-manager")["rules"]
    assert "hosted.dns.appthrust.io" not in {group for rule in rules for group in rule["apiGroups"]}
    assert kubectl.with_namespace(NAMESPACE).fails("get", "deployment", "dns-api-server")
    helm.ok("uninstall", "dns-api", "--timeout=25s")


@pytest.mark.slow
@pytest.mark.skipif(bool(REAL_URL), reason="a real API server calls the Zone webhook, which is not running")
def test_zones_survive_value_changes_and_uninstall(home: Path, kubectl: Command, chart: str) -> None:
    """HostedZones are also kept while the hosted provider is disabled."""
    helm, here = Command(BIN / "helm", home, NAMESPACE), kubectl.with_namespace("default")
    kept = ("zone/kept", "zoneunit/kept", "hostedzone/kept")
    helm.ok("install", "dns-api", chart, "--create-namespace", "--timeout=25s", *sets(ALL_ENABLED))
    here.ok("apply", "--validate=false", "-f", "-", stdin=yaml.safe_dump_all(_zone_objects()))
    before = _identities(here, *kept)
    for settings in (
        (),
        only_providers("cloudflare"),
        ALL_DISABLED,
        (*only_providers("hosted"), "webhook.service.enabled=true"),
        ALL_ENABLED,
    ):
        helm.ok("upgrade", "dns-api", chart, "--timeout=25s", "--reset-values", *sets(settings))
        assert _identities(here, *kept) == before, settings
    helm.ok("uninstall", "dns-api", "--timeout=25s")
    assert _identities(here, *kept) == before
    notes = helm.ok("install", "dns-api", chart, "--timeout=25s", *sets(ALL_ENABLED))
    assert _identities(here, *kept) == before
    _run_notes_command(notes, home, chart)
    assert _identities(here, *kept) == before, "reapplying the CRDs must keep existing objects"
    helm.ok("uninstall", "dns-api", "--timeout=25s")
    here.ok("delete", *kept, "--timeout=25s")


@pytest.mark.slow
def test_kustomization_installs_and_uninstalls(kubectl: Command) -> None:
    definitions, overlay = str(KUSTOMIZE / "default" / "definitions"), str(KUSTOMIZE / "everything")
    kubectl.ok("apply", "--server-side", "--force-conflicts", "-f", definitions)
    kubectl.ok("wait", "--for=condition=Established", "-f", definitions, "--timeout=25s")
    kubectl.ok("apply", "--server-side", "-k", overlay)
    # The webhook provider has no component, because its sidecars and endpoints differ in every installation.
    assert len(kubectl.ok("get", "providers", "-o", "name").split()) == len(set(PROVIDERS) - {"webhook"})
    kubectl.ok("delete", "-k", overlay, "-l", "app.kubernetes.io/name=dns-api", "--timeout=25s")
    assert kubectl.ok("get", "providers,validatingwebhookconfigurations", "-o", "name") == ""
    assert kubectl.with_namespace(NAMESPACE).ok("get", "deployments,services,serviceaccounts", "-o", "name") in (
        "",
        "serviceaccount/default\n",
    )


def _zone_objects() -> Iterator[dict[str, object]]:
    metadata = {"namespace": "default", "name": "kept"}
    provider = {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"}
    zone = {"domainName": "kept.example", "zoneClassRef": {"name": "hosted"}, "provider": provider}
    yield {"apiVersion": "dns.appthrust.io/v1alpha1", "kind": "Zone", "metadata": metadata, "spec": zone}
    composed = {**zone, "zoneClassRef": {"namespace": "default", "name": "hosted"}, "observedGeneration": 1}
    unit = {"zone": {"ref": {"namespace": "default", "name": "kept"}, **composed}, "provider": provider}
    yield {"apiVersion": "dns.appthrust.io/v1alpha1", "kind": "ZoneUnit", "metadata": metadata, "spec": unit}
    page = {"zone": "kept", "digest": f"sha256:{'0' * 64}", "recordSets": []}
    yield {
        "apiVersion": "hosted.dns.appthrust.io/v1alpha1",
        "kind": "HostedZone",
        "metadata": metadata,
        "spec": {"page": page},
    }


def _identities(kubectl: Command, *things: str) -> list[str]:
    return [kubectl.ok("get", each, "-o", "jsonpath={.metadata.uid}/{.metadata.deletionTimestamp}") for each in things]


def _run_notes_command(notes: str, home: Path, chart: str) -> None:
    """Run the CRD upgrade command from NOTES.txt in a shell."""
    (line,) = (each.strip() for each in notes.splitlines() if "helm show crds" in each)
    environment = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "KUBECONFIG": str(home / "kubeconfig")}
    command = line.replace("CHART", shlex.quote(chart))
    done = subprocess.run(command, shell=True, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("serverside-applied") == len(list((CHART / "crds").iterdir()))
