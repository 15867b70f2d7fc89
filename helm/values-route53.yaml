# Publishes Ingresses and Services to Route 53.
# If you enable another provider too, also pass values-recommended.yaml.
# Declare your domains in a second file: see docs/guides/production.md.
providers:
  route53: {enabled: true, endpoint: {conversionAPI: {enabled: false}}}
  cloudflare: {enabled: false}
endpoint: {ingressSource: {enabled: true}}
