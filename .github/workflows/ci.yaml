name: CI

on:
  push:
    branches: [main]
  pull_request:
  merge_group:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # Together, these jobs are `.ci/run full`. tests/tools/test_ci_script.py checks that none is missing.
  test:
    name: ${{ matrix.stage }}
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    strategy:
      fail-fast: false
      matrix:
        stage: [fast, lint, kube, pure, bare, slow 1/8, slow 2/8, slow 3/8, slow 4/8, slow 5/8, slow 6/8, slow 7/8, slow 8/8]
    env:
      STAGE: ${{ matrix.stage }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The upgrade tests unpack earlier releases.
          persist-credentials: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        with:
          python-version-file: .python-version
      # The environments are rebuilt from these caches, so a stale one cannot change what is tested.
      - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: |
            ~/.cache/uv
            ~/.cache/rattler
            ~/.cargo/registry
            server/native/target
            bench/generator/target
            .mypy_cache
          key: ${{ env.CACHE }}-${{ hashFiles('constraints.txt', 'tools/conda_tools.py', '*/*/Cargo.lock') }}
          restore-keys: ${{ env.CACHE }}-
        env:
          CACHE: ${{ startsWith(matrix.stage, 'slow') && 'slow' || matrix.stage }}
      - name: Allow unprivileged user namespaces, which tools/with-netns needs
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Install the pinned Rust version, so that the lints of a new release cannot fail this job
        if: matrix.stage == 'lint'
        run: make lint-toolchain
      - run: xargs .ci/run <<<"$STAGE"

  # The remaining jobs take too long for a pull request. They run in the merge queue, on main and before a release.
  wheel:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make test-wheel

  pods:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: helm/kind-action@ea822c7bf1874f08e5a491df991c228edffc3376 # v1.15.2
        with:
          cluster_name: kind
          # The Kubernetes version of `make tools`, and the release of kind that published its image.
          node_image: kindest/node:v1.34.3
          version: v0.31.0
      - name: Route the pod network to the node, because some tests query a single name server pod
        run: |
          node=$(kubectl get nodes --output 'jsonpath={.items[0].status.addresses[?(@.type=="InternalIP")].address}')
          pods=$(kubectl get nodes --output 'jsonpath={.items[0].spec.podCIDR}')
          sudo ip route add "$pods" via "$node"
      - name: Install cert-manager, in the version that the tests build without kind
        run: |
          version=$(awk '$1 == "github.com/cert-manager/cert-manager" {print $2}' tools/cert-manager/go.mod)
          helm install cert-manager oci://quay.io/jetstack/charts/cert-manager --version "$version" \
            --namespace cert-manager --create-namespace --set crds.enabled=true --wait
      - run: make test-pods KIND_CLUSTER=kind
      - if: failure()
        run: kubectl -n dns-api-system logs --selector app.kubernetes.io/name=dns-api --prefix --tail=200

  images:
    if: github.event_name != 'pull_request'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Build and run the images on the base that releases use
        run: BASE_IMAGE=$(sed -n 's/^ARG BASE_IMAGE=//p' Dockerfile) make test-images
