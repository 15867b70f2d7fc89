- op: replace
  path: /spec/template/spec/containers/0/args/14
  value: --rfc2136-controller-enabled=true
- op: replace
  path: /spec/template/spec/containers/0/args/15
  value: --rfc2136-endpoint-conversion-enabled=true
