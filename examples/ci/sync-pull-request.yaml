# A GitHub Actions workflow that comments on a pull request with what merging it would change.
# See docs/guides/git.md. Copy it to .github/workflows.
name: DNS plan
on:
  pull_request:
    paths: [dns/**]
permissions:
  contents: read
  pull-requests: write
jobs:
  plan:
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
      - name: Plan
        # Exit code 3 means that an earlier edit stays. The comment says so, and the pull request is not at fault.
        run: dns-api sync dns --name platform --dry-run -o markdown > plan.md || [ $? = 3 ]
      - name: Comment
        if: ${{ !cancelled() && hashFiles('plan.md') != '' }}
        env:
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.number }}
        run: gh pr comment "$NUMBER" --body-file plan.md --edit-last --create-if-none
