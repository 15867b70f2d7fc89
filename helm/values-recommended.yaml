# Pass this file to `helm install` and `helm upgrade` with -f.
#
# It leaves out the APIServices of the built-in providers, which work without them. While no manager is ready, Kubernetes
# cannot finish deleting any namespace in a cluster that has one.
providers:
  route53: {endpoint: {conversionAPI: {enabled: false}}}
  cloudflare: {endpoint: {conversionAPI: {enabled: false}}}
  rfc2136: {endpoint: {conversionAPI: {enabled: false}}}
  webhook: {endpoint: {conversionAPI: {enabled: false}}}
  external: {endpoint: {conversionAPI: {enabled: false}}}
  hosted: {endpoint: {conversionAPI: {enabled: false}}}
