# The core API group. List merge keys are declared for clients that compute strategic merge patches.
Namespace:
  type: object
  description: A scope for names; deleting it deletes everything in it.
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The desired state of the namespace.
      properties:
        finalizers:
          type: array
          description: Finalizers that must be removed before the namespace is deleted.
          items: {type: string}
          x-kubernetes-list-type: atomic
    status:
      type: object
      description: The observed state of the namespace.
      properties:
        conditions:
          type: array
          description: Conditions that report the progress of deletion.
          items:
            type: object
            required: [type, status]
            properties:
              lastTransitionTime: {type: string, format: date-time, nullable: true, description: When the status last changed.}
              message: {type: string, description: A human-readable explanation of the condition.}
              reason: {type: string, description: A machine-readable reason for the condition.}
              status: {type: string, description: "True, False or Unknown."}
              type: {type: string, description: The condition type.}
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [type]
          x-kubernetes-patch-strategy: merge
          x-kubernetes-patch-merge-key: type
        phase: {type: string, enum: [Active, Terminating], description: Active or Terminating.}
Secret:
  type: object
  description: Stores confidential data such as credentials.
  properties:
    data:
      type: object
      description: The values in base64, by key.
      additionalProperties: {type: string, format: byte, nullable: true}
    immutable: {type: boolean, description: "If true, only the metadata can be updated."}
    metadata: {type: object}
    stringData:
      type: object
      description: Write-only plain text values that are merged into `data`.
      additionalProperties: {type: string}
    type: {type: string, description: "The Secret type, such as Opaque or kubernetes.io/tls. Immutable."}
ConfigMap:
  type: object
  description: Stores non-confidential configuration data.
  properties:
    binaryData:
      type: object
      description: Base64-encoded binary values by key.
      additionalProperties: {type: string, format: byte, nullable: true}
    data:
      type: object
      description: The values as text, by key.
      additionalProperties: {type: string}
    immutable: {type: boolean, description: "If true, only the metadata can be updated."}
    metadata: {type: object}
ServiceAccount:
  type: object
  description: An identity for programs that call the API.
  properties:
    automountServiceAccountToken: {type: boolean, description: Whether Pods mount the API token automatically.}
    imagePullSecrets:
      type: array
      description: Secrets for pulling images.
      items:
        type: object
        x-kubernetes-map-type: atomic
        properties:
          name: {type: string, description: The secret's name.}
      x-kubernetes-list-type: atomic
    metadata: {type: object}
    secrets:
      type: array
      description: Secrets that pods of this account may use.
      items:
        type: object
        description: A reference to a Secret.
        required: [name]
        x-kubernetes-map-type: atomic
        properties: &object_reference_fields
          apiVersion: {type: string, description: API version of the referenced object.}
          fieldPath: {type: string, description: Path to a field of the referenced object.}
          kind: {type: string, description: Kind of the referenced object.}
          name: {type: string, description: The name that identifies this item.}
          namespace: {type: string, description: Namespace of the referenced object.}
          resourceVersion: {type: string, description: Resource version of the referenced object.}
          uid: {type: string, description: UID of the referenced object.}
      x-kubernetes-list-type: map
      x-kubernetes-list-map-keys: [name]
      x-kubernetes-patch-strategy: merge
      x-kubernetes-patch-merge-key: name
Event:
  type: object
  description: Reports an occurrence that concerns an object. Events expire after one hour.
  required: [metadata, involvedObject]
  properties:
    action: {type: string, description: The action that was attempted.}
    count: {type: integer, format: int32, description: The number of occurrences.}
    eventTime: {type: string, format: date-time, nullable: true, description: When the event was first observed.}
    firstTimestamp: {type: string, format: date-time, nullable: true, description: Time of the first occurrence.}
    involvedObject: &object_reference
      type: object
      description: A reference to an object that the event concerns.
      x-kubernetes-map-type: atomic
      properties: *object_reference_fields
    lastTimestamp: {type: string, format: date-time, nullable: true, description: Time of the latest occurrence.}
    message: {type: string, description: A human-readable description of the event.}
    metadata: {type: object}
    reason: {type: string, description: A machine-readable reason in CamelCase.}
    related: *object_reference
    reportingComponent: {type: string, description: The controller that emitted the event.}
    reportingInstance: {type: string, description: The controller instance that emitted the event.}
    series:
      type: object
      description: Details of a recurring event.
      properties:
        count: {type: integer, format: int32, description: The number of occurrences in the series.}
        lastObservedTime: {type: string, format: date-time, nullable: true, description: Time of the latest occurrence.}
    source:
      type: object
      description: The reporting component and host (legacy format).
      properties:
        component: {type: string, description: The reporting component.}
        host: {type: string, description: The host of the reporting component.}
    type: {type: string, description: Normal or Warning.}
Service:
  type: object
  description: Exposes a set of network endpoints under one name.
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The desired state of the service.
      properties:
        allocateLoadBalancerNodePorts: {type: boolean, description: Whether a load balancer service gets node ports.}
        clusterIP: {type: string, description: "The address within the cluster, or None for a headless service."}
        clusterIPs:
          type: array
          description: "All addresses within the cluster, one per family."
          items: {type: string}
          x-kubernetes-list-type: atomic
        externalIPs:
          type: array
          description: Additional IP addresses that accept traffic for the Service.
          items: {type: string}
          x-kubernetes-list-type: atomic
        externalName: {type: string, description: The DNS name that an ExternalName Service points to.}
        externalTrafficPolicy: {type: string, enum: [Cluster, Local], description: The routing policy for external traffic.}
        healthCheckNodePort: {type: integer, format: int32, description: The node port of the health check.}
        internalTrafficPolicy: {type: string, enum: [Cluster, Local], description: The routing policy for in-cluster traffic.}
        ipFamilies:
          type: array
          description: IP families in order of preference.
          items: {type: string, enum: ["", IPv4, IPv6]}
          x-kubernetes-list-type: atomic
        ipFamilyPolicy: {type: string, enum: [PreferDualStack, RequireDualStack, SingleStack], description: Whether the Service is single-stack or dual-stack.}
        loadBalancerClass: {type: string, description: The load balancer implementation to use.}
        loadBalancerIP: {type: string, description: The requested load balancer IP address.}
        loadBalancerSourceRanges:
          type: array
          description: Client CIDR ranges that the load balancer allows.
          items: {type: string}
          x-kubernetes-list-type: atomic
        ports:
          type: array
          description: The ports of the service.
          items:
            type: object
            required: [port]
            properties:
              appProtocol: {type: string, description: The application protocol.}
              name: {type: string, description: The port's name; needed when there are several.}
              nodePort: {type: integer, format: int32, description: The port on every node.}
              port: {type: integer, format: int32, description: The port clients use.}
              protocol: {type: string, enum: [SCTP, TCP, UDP], default: TCP, description: The transport protocol.}
              targetPort:
                x-kubernetes-int-or-string: true
                description: The port number or name on the backend Pods.
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [port, protocol]
          x-kubernetes-patch-strategy: merge
          x-kubernetes-patch-merge-key: port
        publishNotReadyAddresses: {type: boolean, description: Whether to publish endpoints that are not ready.}
        selector:
          type: object
          description: The label selector for backend Pods.
          additionalProperties: {type: string}
          x-kubernetes-map-type: atomic
        sessionAffinity: {type: string, enum: [ClientIP, None], description: Whether to route each client to the same endpoint.}
        sessionAffinityConfig:
          type: object
          description: Session affinity settings.
          properties:
            clientIP:
              type: object
              description: Affinity by client address.
              properties:
                timeoutSeconds: {type: integer, format: int32, description: Session affinity timeout in seconds.}
        trafficDistribution: {type: string, description: A routing preference such as PreferClose.}
        type: {type: string, enum: [ClusterIP, ExternalName, LoadBalancer, NodePort], description: How the Service is exposed.}
    status:
      type: object
      description: The observed state of the Service.
      properties:
        conditions:
          type: array
          description: The status conditions of the Service.
          items:
            type: object
            required: [type, status, lastTransitionTime, reason, message]
            properties:
              lastTransitionTime: {type: string, format: date-time, description: When the status last changed.}
              message: {type: string, description: A human-readable explanation of the condition.}
              observedGeneration: {type: integer, format: int64, description: The generation that the condition reflects.}
              reason: {type: string, description: A machine-readable reason for the condition.}
              status: {type: string, description: "True, False or Unknown."}
              type: {type: string, description: The condition type.}
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [type]
          x-kubernetes-patch-strategy: merge
          x-kubernetes-patch-merge-key: type
        loadBalancer:
          type: object
          description: The load balancer status.
          properties:
            ingress:
              type: array
              description: The external addresses of the load balancer.
              items:
                type: object
                properties:
                  hostname: {type: string, description: The DNS name of the load balancer.}
                  ip: {type: string, description: The IP address of the load balancer.}
                  ipMode: {type: string, description: VIP or Proxy.}
                  ports:
                    type: array
                    description: The state of the ports.
                    items:
                      type: object
                      required: [port, protocol]
                      properties:
                        error: {type: string, nullable: true, description: Any error reported for the port.}
                        port: {type: integer, format: int32, description: The port number.}
                        protocol: {type: string, enum: [SCTP, TCP, UDP], description: The transport protocol.}
                    x-kubernetes-list-type: atomic
              x-kubernetes-list-type: atomic
