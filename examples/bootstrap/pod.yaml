# A name server that the kubelet starts from this file, without the API server, the network plugin or a registry.
# See "Start a cluster whose nodes need this DNS" in docs/guides/cluster-dns.md.
apiVersion: v1
kind: Pod
metadata:
  namespace: kube-system
  name: dns-api-bootstrap
  labels:
    app.kubernetes.io/name: dns-api-bootstrap
spec:
  hostNetwork: true
  priorityClassName: system-node-critical
  priority: 2000001000 # Without the API server, the kubelet cannot look up the class.
  containers:
  - name: server
    image: REGISTRY/dns-api-server:0.4.0
    imagePullPolicy: IfNotPresent
    args:
    - server
    - --listen=192.0.2.53:53 # Replace with the node's address.
    - --name=$(POD_NAME)
    - --kubeconfig=/etc/dns-api/kubeconfig
    - --cache-dir=/var/cache/dns-api
    - --no-register
    env:
    - name: POD_NAME
      valueFrom:
        fieldRef:
          fieldPath: metadata.name
    securityContext:
      # On the host network, only root can use the capability to bind port 53.
      runAsUser: 0
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
        add: [NET_BIND_SERVICE]
      seccompProfile:
        type: RuntimeDefault
    resources:
      requests:
        cpu: 100m
        memory: 128Mi
      limits:
        memory: 1Gi
    volumeMounts:
    - name: credentials
      mountPath: /etc/dns-api
      readOnly: true
    - name: cache
      mountPath: /var/cache/dns-api
  volumes:
  - name: credentials
    hostPath:
      path: /var/lib/dns-api-bootstrap/credentials
      type: Directory
  - name: cache
    hostPath:
      path: /var/lib/dns-api-bootstrap/cache
      type: DirectoryOrCreate
