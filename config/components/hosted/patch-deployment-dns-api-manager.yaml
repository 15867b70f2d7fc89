- op: replace
  path: /spec/template/spec/containers/0/args/12
  value: --hosted-controller-enabled=true
- op: replace
  path: /spec/template/spec/containers/0/args/13
  value: --hosted-endpoint-conversion-enabled=true
