apiVersion: v1
kind: Service
metadata:
  namespace: dns-api-system
  name: dns-api-server
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
    dns.appthrust.io/confirm-removals: 'true'
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/component: server
  ports:
  - name: dns
    port: 53
    targetPort: dns
    protocol: UDP
  - name: dns-tcp
    port: 53
    targetPort: dns-tcp
    protocol: TCP
