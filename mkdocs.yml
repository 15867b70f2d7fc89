site_name: dns-api
site_description: Manage DNS zones and records as Kubernetes resources.
site_dir: build/site
strict: true
use_directory_urls: false # The site also works when opened from disk.
hooks: [tools/docs_reference.py]
watch: [cli, crds, helm/values.yaml]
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
- Tutorials:
  - getting-started.md
  - tutorials/home-lab.md
  - tutorials/ingress.md
  - tutorials/public-and-internal.md
  - tutorials/move-from-bind.md
- How-to guides:
  - Zones and records:
    - guides/records.md
    - guides/zones.md
    - guides/move.md
    - guides/delegation.md
    - guides/console.md
    - guides/import.md
    - guides/history.md
    - guides/dnssec.md
  - Automatic records:
    - guides/endpoints.md
    - guides/dynamic-updates.md
    - guides/reverse.md
    - guides/dhcp.md
    - guides/dynamic-address.md
    - guides/http-api.md
    - guides/gitops.md
    - guides/terraform.md
  - Install and operate:
    - guides/standalone.md
    - guides/team.md
    - guides/production.md
    - guides/kubernetes.md
    - guides/cluster-dns.md
    - guides/backup-and-upgrade.md
    - guides/troubleshooting.md
    - guides/audit.md
    - guides/monitoring.md
    - runbooks.md
  - Name servers:
    - guides/hosted.md
    - guides/second-server.md
    - guides/views.md
    - guides/secondary-zones.md
    - guides/catalog-zones.md
    - guides/routing.md
    - guides/encrypted-dns.md
    - guides/name-server.md
  - Other providers:
    - guides/cloudflare.md
    - guides/route53.md
    - guides/rfc2136.md
    - guides/webhook.md
    - guides/external.md
  - Safeguards:
    - guides/change-guard.md
    - guides/ownership.md
    - guides/withdrawals.md
  - Migrate:
    - guides/migrate-from-external-dns.md
    - guides/migrate-from-go-dns-api.md
- Concepts:
  - concepts/resources.md
  - concepts/multi-tenancy.md
  - concepts/fault-tolerance.md
  - architecture.md
  - security.md
  - concepts/comparison.md
- Reference:
  - reference/cli.md
  - reference/api.md
  - reference/providers.md
  - reference/chart.md
  - reference/annotations.md
  - reference/conditions.md
  - reference/provider-contract.md
  - reference/metrics.md
  - reference/limits.md
  - reference/tested-services.md
  - reference/ownership-format.md
  - reference/glossary.md
  - benchmarks.md
- Development:
  - development/writing-a-provider.md
  - development/simulator.md
  - development/cloud-fakes.md
  - development/real-kubernetes.md
  - development/real-pods.md
  - development/zone-store.md
  - development/performance-notes.md
  - Design decisions: adr/README.md
