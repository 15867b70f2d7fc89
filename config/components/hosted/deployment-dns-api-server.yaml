apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: dns-api-system
  name: dns-api-server
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
    app.kubernetes.io/component: server
    dns.appthrust.io/confirm-removals: 'true'
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: dns-api
      app.kubernetes.io/component: server
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: dns-api
        app.kubernetes.io/managed-by: kustomize
        app.kubernetes.io/name: dns-api
        app.kubernetes.io/version: 0.4.0
        app.kubernetes.io/component: server
    spec:
      serviceAccountName: dns-api-server
      terminationGracePeriodSeconds: 25
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 1
            podAffinityTerm:
              topologyKey: topology.kubernetes.io/zone
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: dns-api
                  app.kubernetes.io/component: server
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 10
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
        matchLabelKeys:
        - pod-template-hash
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: dns-api
            app.kubernetes.io/component: server
      containers:
      - name: server
        image: dns-api-server:0.4.0
        imagePullPolicy: IfNotPresent
        args:
        - server
        - --name=$(POD_NAME)
        - --listen=:5353
        - --http=:8080
        - --cache-dir=/var/cache/dns-api
        - --no-register
        - --peer=dns-api-server.dns-api-system.svc:53
        - --udp-sockets=1
        - --rate-limit=1000
        - --rate-limit-slip=1
        - --drain-delay=10
        - --log-level=info
        - --log-format=json
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        resources:
          limits:
            memory: 1Gi
          requests:
            cpu: 100m
            memory: 128Mi
        ports:
        - name: dns
          containerPort: 5353
          protocol: UDP
        - name: dns-tcp
          containerPort: 5353
          protocol: TCP
        - name: http
          containerPort: 8080
          protocol: TCP
        startupProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 1
          failureThreshold: 300
        livenessProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 2
          failureThreshold: 2
        volumeMounts:
        - name: cache
          mountPath: /var/cache/dns-api
      volumes:
      - name: cache
        emptyDir:
          sizeLimit: 1Gi
