- op: replace
  path: /spec/template/spec/containers/0/args/10
  value: --external-controller-enabled=true
- op: replace
  path: /spec/template/spec/containers/0/args/11
  value: --external-endpoint-conversion-enabled=true
