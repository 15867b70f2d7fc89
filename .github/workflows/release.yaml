name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch: # Runs every job except publish.

permissions:
  contents: read

jobs:
  prepare:
    runs-on: ubuntu-24.04
    outputs:
      registry: ${{ steps.registry.outputs.name }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - if: github.ref_type == 'tag'
        run: tools/release check "$GITHUB_REF_NAME"
      - id: registry
        run: echo "name=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}" >>"$GITHUB_OUTPUT"

  ci:
    needs: prepare
    uses: ./.github/workflows/ci.yaml

  audit:
    needs: prepare
    uses: ./.github/workflows/audit.yaml

  # Building runs the code of many dependencies, so this job has no permission to publish.
  build:
    needs: prepare
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    env:
      REGISTRY: ${{ needs.prepare.outputs.registry }}
      SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: tools/release setup
      - run: tools/release build
      - if: runner.arch == 'X64' # These files are the same for every architecture.
        run: tools/release package "$REGISTRY"
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: release-${{ runner.arch }}
          path: build/release
          if-no-files-found: error

  publish:
    if: github.event_name == 'push'
    needs: [prepare, ci, audit, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      id-token: write
      attestations: write
    env:
      REGISTRY: ${{ needs.prepare.outputs.registry }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: tools/release setup
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: release-{X64,ARM64}
          path: build/release
          merge-multiple: true
      - run: docker login "${REGISTRY%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
        env:
          GH_TOKEN: ${{ github.token }}
      - id: push
        run: tools/release push "$REGISTRY" >>"$GITHUB_OUTPUT"
      - name: Attest the server image
        uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-name: ${{ env.REGISTRY }}/dns-api-server
          subject-digest: ${{ steps.push.outputs.server }}
          push-to-registry: true
      - name: Attest the manager image
        uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-name: ${{ env.REGISTRY }}/dns-api-manager
          subject-digest: ${{ steps.push.outputs.manager }}
          push-to-registry: true
      - name: Attest the standalone image
        uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-name: ${{ env.REGISTRY }}/dns-api-standalone
          subject-digest: ${{ steps.push.outputs.standalone }}
          push-to-registry: true
      - name: Attest the wheels, the source distribution, the chart and the SBOM
        uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-path: build/release/assets/*
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes build/release/assets/*
        env:
          GH_TOKEN: ${{ github.token }}
