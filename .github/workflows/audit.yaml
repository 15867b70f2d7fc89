name: Audit

# Advisories appear without any change here, so this also runs on a schedule. A release requires it.
on:
  schedule:
    - cron: "43 3 * * *"
  pull_request:
    paths: [constraints.txt, server/native/Cargo.lock, .github/workflows/audit.yaml]
  workflow_call:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  python:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: pipx run pip-audit --strict --no-deps --disable-pip --requirement constraints.txt

  rust:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: cargo install --locked cargo-audit
      - run: cargo audit --file server/native/Cargo.lock
