name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        test-env: [.venv, .venv/image-python] # the oldest supported Python version and the one in the images
    env:
      TEST_ENV: ${{ matrix.test-env }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests run an earlier commit.
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - name: Allow unprivileged user namespaces, which tools/with-netns needs
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run

  wheel:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make test-wheel TEST_ENV=.venv

  pods:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: helm/kind-action@v1
        with:
          cluster_name: kind
      - name: Install cert-manager, in the version that the tests build without kind
        run: |
          version=$(awk '$1 == "github.com/cert-manager/cert-manager" {print $2}' tools/cert-manager/go.mod)
          helm install cert-manager oci://quay.io/jetstack/charts/cert-manager --version "$version" \
            --namespace cert-manager --create-namespace --set crds.enabled=true --wait
      - run: make test-pods KIND_CLUSTER=kind
      - if: failure()
        run: kubectl -n dns-api-system logs --selector app.kubernetes.io/name=dns-api --prefix --tail=200

  images:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build and run the images on the base that releases use
        run: BASE_IMAGE=$(sed -n 's/^ARG BASE_IMAGE=//p' Dockerfile) make test-images
