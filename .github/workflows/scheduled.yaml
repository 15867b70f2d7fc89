name: Scheduled

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The DNS_API_SEED that a failed run printed.
        default: random

permissions:
  contents: read

jobs:
  test:
    name: make ${{ matrix.targets }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        targets: [test test-slow test-pure, test-endurance, fuzz, test-kube, test-interop test-gitops]
    env:
      DNS_API_SEED: ${{ inputs.seed || 'random' }}
      DNS_API_EXTERNAL_DNS_VERSION: newest
      DNS_API_REQUIRE_ALL: "1" # As in .ci/run, a missing program fails its tests.
      TARGETS: ${{ matrix.targets }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The upgrade tests unpack earlier releases.
          persist-credentials: false
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        if: contains(matrix.targets, 'interop')
        with:
          go-version: stable
          cache: false
      - name: Allow unprivileged user namespaces, which tools/with-netns needs
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: xargs make --keep-going <<<"$TARGETS"
