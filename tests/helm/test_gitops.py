"""The settings that make examples/gitops safe. These tests run neither Flux nor Argo CD."""

import shutil
from pathlib import Path

import yaml

from tests.helm.documented import gitops_objects, gitops_specs
from tools.chart import CHART, helm


def test_flux_and_argo_cd_examples_install_the_same() -> None:
    chart, records = (each["source"] for each in gitops_specs("argocd"))
    _, release, kustomization = gitops_specs("flux")
    files = [f"{chart['path']}/{each}" for each in ("values.yaml", *chart["helm"]["valueFiles"])]
    assert release["chart"]["spec"]["valuesFiles"] == files
    assert release["values"] == chart["helm"]["valuesObject"]
    assert kustomization["path"] == records["path"]


def test_flux_is_set_to_deploy_the_chart_and_crds_of_each_commit() -> None:
    _, release, _ = gitops_specs("flux")
    assert release["chart"]["spec"]["reconcileStrategy"] == "Revision"
    assert release["install"]["crds"] == release["upgrade"]["crds"] == "CreateReplace"


def test_commit_in_the_chart_version_gives_a_valid_label_and_restarts_no_pod(tmp_path: Path) -> None:
    commit = "0123456789ab"
    chart = shutil.copytree(CHART, tmp_path / "chart")
    metadata = yaml.safe_load((chart / "Chart.yaml").read_text())
    (chart / "Chart.yaml").write_text(yaml.safe_dump(metadata | {"version": f"1.0.0+{commit}.2"}))
    rendered = helm("template", str(chart), "--set=providers.hosted.enabled=true,updateGateway.enabled=true").stdout
    manifests = filter(None, yaml.load_all(rendered, Loader=yaml.CSafeLoader))
    deployments = [each for each in manifests if each["kind"] == "Deployment"]
    assert len(deployments) == 3
    for each in deployments:
        assert each["metadata"]["labels"]["helm.sh/chart"] == f"dns-api-1.0.0_{commit}.2"
        assert commit not in str(each["spec"])


def test_flux_is_set_to_keep_the_records_when_the_example_is_deleted() -> None:
    _, _, kustomization = gitops_specs("flux")
    assert kustomization["deletionPolicy"] == "Orphan"


def test_argo_cd_compares_the_chart_without_the_webhooks_of_the_old_manager() -> None:
    chart, _ = (each["metadata"] for each in gitops_objects("argocd"))
    assert chart["annotations"]["argocd.argoproj.io/compare-options"] == "ServerSideDiff=false"


def test_argo_cd_is_set_to_remove_only_the_chart_when_the_example_is_deleted() -> None:
    chart, records = (each["metadata"] for each in gitops_objects("argocd"))
    assert chart["finalizers"] == ["resources-finalizer.argocd.argoproj.io"]
    assert "finalizers" not in records
    # `argocd app delete` adds the finalizer itself.
    for each in gitops_objects("records/example.com"):
        assert each["metadata"]["annotations"]["argocd.argoproj.io/sync-options"] == "Delete=false"
