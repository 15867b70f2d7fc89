apiVersion: v1
kind: Service
metadata:
  namespace: dns-api-system
  name: dns-api-webhook-service
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
spec:
  selector:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/component: manager
  ports:
  - name: webhook
    port: 443
    targetPort: 9443
    protocol: TCP
