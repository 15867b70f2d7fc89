apiVersion: v1
kind: Service
metadata:
  namespace: dns-api-system
  name: dns-api-manager-metrics
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
    app.kubernetes.io/component: manager-metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/component: manager
  ports:
  - name: http
    port: 8080
    targetPort: http
    protocol: TCP
