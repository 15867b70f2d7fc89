apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  namespace: dns-api-system
  name: dns-api-server
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: dns-api
      app.kubernetes.io/component: server
