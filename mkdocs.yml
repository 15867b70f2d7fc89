site_name: dns-api
site_description: Manage DNS zones and records as Kubernetes resources.
site_dir: build/site
strict: true
use_directory_urls: false # The site also works when opened from disk.
plugins: [meta, search] # The files docs/*/.meta.yml keep their directories out of the search.
validation:
  omitted_files: warn
  unrecognized_links: warn
  anchors: warn
not_in_nav: /adr/0*.md

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, navigation.tabs, navigation.sections]
  palette:
  - {media: "(prefers-color-scheme: light)", scheme: default}
  - {media: "(prefers-color-scheme: dark)", scheme: slate}
extra_css: [style.css]
markdown_extensions:
- pymdownx.highlight
- pymdownx.superfences
- toc: {permalink: true}

nav:
- Overview: README.md
- Get started:
  - guides/migrate-from-external-dns.md
  - guides/migrate-from-bind.md
  - guides/production.md
  - Try it on your machine: getting-started.md
  - Tutorials:
    - tutorials/kubectl.md
    - tutorials/ingress.md
    - tutorials/public-and-internal.md
    - tutorials/home-lab.md
- How-to guides:
  - Publish from a cluster:
    - guides/endpoints.md
    - guides/gitops.md
    - guides/update-keys.md
    - guides/views.md
    - guides/routing.md
    - guides/ownership.md
  - Operate:
    - guides/troubleshooting.md
    - guides/monitoring.md
    - runbooks.md
    - guides/audit.md
    - guides/change-guard.md
    - guides/team.md
    - guides/backup.md
    - guides/upgrade.md
    - guides/uninstall.md
  - Providers:
    - guides/route53.md
    - guides/cloudflare.md
    - guides/rfc2136.md
    - guides/webhook.md
    - guides/external.md
  - Zones and records:
    - guides/records.md
    - guides/zones.md
    - guides/console.md
    - guides/history.md
    - guides/import.md
    - guides/move.md
    - guides/delegation.md
    - guides/reverse.md
    - guides/withdrawals.md
  - Name servers:
    - guides/cluster-dns.md
    - guides/dnssec.md
    - guides/secondaries.md
    - guides/encrypted-dns.md
    - guides/name-server.md
  - Test:
    - guides/git.md
    - guides/scripts.md
    - guides/test-in-ci.md
    - guides/load-test.md
  - Other installations:
    - guides/kubernetes.md
    - guides/standalone.md
    - guides/migrate-from-go-dns-api.md
- Concepts:
  - concepts/resources.md
  - concepts/multi-tenancy.md
  - concepts/fault-tolerance.md
  - security.md
  - concepts/comparison.md
- Reference:
  - Interfaces:
    - reference/chart.md
    - reference/annotations.md
    - reference/cli.md
    - reference/api.md
    - reference/providers.md
    - reference/conditions.md
    - reference/metrics.md
    - reference/provider-contract.md
  - Behavior in detail:
    - reference/sources.md
    - reference/provider-behavior.md
    - reference/ownership.md
    - reference/update-gateway.md
    - reference/routing.md
    - reference/derived-records.md
    - reference/public-and-private.md
    - reference/safeguards.md
    - reference/recovery.md
    - reference/diagnostics.md
    - reference/import.md
    - reference/sync.md
    - reference/dnssec.md
    - reference/name-server.md
    - reference/standalone.md
  - Limits and terms:
    - reference/not-supported.md
    - reference/support-levels.md
    - reference/limits.md
    - reference/tested-services.md
    - benchmarks.md
    - reference/glossary.md
- Development:
  - architecture.md
  - specification.md
  - development/maintain-the-core.md
  - development/writing-a-provider.md
  - development/writing-tests.md
  - development/test-suites.md
  - development/simulator.md
  - development/cloud-fakes.md
  - development/test-data.md
  - development/real-kubernetes.md
  - development/real-pods.md
  - development/zone-store.md
  - development/performance-notes.md
  - development/messages-and-docs.md
  - development/releases.md
  - Design decisions: adr/README.md
