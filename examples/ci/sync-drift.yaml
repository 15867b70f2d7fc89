# A GitHub Actions workflow that fails while DNS differs from the directory.
# See docs/guides/git.md. Copy it to .github/workflows.
name: DNS drift
on:
  schedule:
    - cron: "17 5 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  drift:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
        with: {persist-credentials: false}
      - name: Install dns-api
        env:
          SOURCE: ${{ vars.DNS_API_SOURCE }}
          CONTENT: ${{ secrets.DNS_VIEW_KUBECONFIG }}
        run: |
          pipx install uv
          uv tool install --python 3.14 "dns-api[standalone] @ $SOURCE"
          mkdir -p ~/.kube
          (umask 077 && printf %s "$CONTENT" > ~/.kube/config)
      - name: Compare
        # An edit that stays gives exit code 3. A merge that was never published is still planned.
        run: |
          dns-api sync dns --name platform --dry-run -o json > result.json
          jq -e '.result.status == "unchanged"' result.json
