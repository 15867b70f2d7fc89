apiVersion: apps/v1
kind: Deployment
metadata:
  namespace: dns-api-system
  name: dns-api-manager
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
    app.kubernetes.io/component: manager
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: dns-api
      app.kubernetes.io/component: manager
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
        app.kubernetes.io/component: manager
    spec:
      serviceAccountName: dns-api-manager
      terminationGracePeriodSeconds: 30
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
                  app.kubernetes.io/component: manager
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
            app.kubernetes.io/component: manager
      containers:
      - name: manager
        image: dns-api-manager:0.4.0
        imagePullPolicy: IfNotPresent
        args:
        - manager
        - --log-level=info
        - --log-format=json
        - --metrics-listen=:8080
        - --webhook-cert-dir=/etc/dns-api/webhook
        - --webhook-listen=:9443
        - --drain-delay=5
        - --cloudflare-controller-enabled=true
        - --cloudflare-endpoint-conversion-enabled=true
        - --cloudflare-requests-per-second=2
        - --external-controller-enabled=false
        - --external-endpoint-conversion-enabled=false
        - --hosted-controller-enabled=false
        - --hosted-endpoint-conversion-enabled=false
        - --rfc2136-controller-enabled=false
        - --rfc2136-endpoint-conversion-enabled=false
        - --route53-controller-enabled=true
        - --route53-endpoint-conversion-enabled=true
        - --route53-requests-per-second=3
        - --route53-max-pending-changes=32
        - --webhook-controller-enabled=false
        - --webhook-endpoint-conversion-enabled=false
        - --clusterip-source-enabled=false
        - --dnsendpoint-source-enabled=false
        - --externalname-source-enabled=false
        - --gateway-source-enabled=false
        - --grpcroute-source-enabled=false
        - --headless-source-enabled=false
        - --ingress-source-enabled=false
        - --istiogateway-source-enabled=false
        - --istiovirtualservice-source-enabled=false
        - --listenerset-source-enabled=false
        - --nodeport-source-enabled=false
        - --node-source-enabled=false
        - --service-source-enabled=true
        - --tcproute-source-enabled=false
        - --tlsroute-source-enabled=false
        - --traefik-source-enabled=false
        - --udproute-source-enabled=false
        - --endpoint-max-hostnames=5000
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        - name: POD_NAMESPACE
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.namespace
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        resources:
          limits:
            memory: 768Mi
          requests:
            cpu: 100m
            memory: 256Mi
        ports:
        - name: http
          containerPort: 8080
          protocol: TCP
        - name: webhook
          containerPort: 9443
          protocol: TCP
        startupProbe:
          httpGet:
            path: /readyz
            port: webhook
            scheme: HTTPS
          periodSeconds: 2
          failureThreshold: 450
        livenessProbe:
          httpGet:
            path: /healthz
            port: webhook
            scheme: HTTPS
          periodSeconds: 20
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            port: webhook
            scheme: HTTPS
          periodSeconds: 5
          timeoutSeconds: 5
        volumeMounts:
        - name: webhook-certificate
          mountPath: /etc/dns-api/webhook
          readOnly: true
      volumes:
      - name: webhook-certificate
        secret:
          secretName: dns-api-webhook-tls
