# A GitHub Actions workflow that publishes the directory after each merge.
# See docs/guides/git.md. Copy it to .github/workflows.
name: DNS sync
on:
  push:
    branches: [main]
    paths: [dns/**]
  workflow_dispatch:
permissions:
  contents: read
concurrency: dns-sync
jobs:
  sync:
    runs-on: ubuntu-latest
    # Limit this environment to the branch main, so that no pull request can read its secret.
    environment: dns
    steps:
      - uses: actions/checkout@v7
        # The latest commit, so that repeating an old job does not publish old files.
        with: {ref: main, persist-credentials: false}
      - name: Install dns-api
        env:
          SOURCE: ${{ vars.DNS_API_SOURCE }}
          CONTENT: ${{ secrets.DNS_EDIT_KUBECONFIG }}
        run: |
          pipx install uv
          uv tool install --python 3.14 "dns-api[standalone] @ $SOURCE"
          mkdir -p ~/.kube
          (umask 077 && printf %s "$CONTENT" > ~/.kube/config)
      - name: Sync
        # The reviewer has seen the questions in the plan. Exit code 3 is left to the nightly job.
        run: dns-api sync dns --name platform --yes --message "$(git rev-parse HEAD)" || [ $? = 3 ]
