# A static pod cannot use a ServiceAccount directly, so it gets this account's token in a file on the node.
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: dns-api-system
  name: dns-api-bootstrap
---
# This token does not expire. To revoke it, delete the Secret.
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  namespace: dns-api-system
  name: dns-api-bootstrap
  annotations:
    kubernetes.io/service-account.name: dns-api-bootstrap
---
# The chart's role for name servers only reads HostedZones and reports their status.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: dns-api-bootstrap
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: dns-api-server
subjects:
- kind: ServiceAccount
  namespace: dns-api-system
  name: dns-api-bootstrap
