# The core group. Lists that strategic merge patch merges say so, with their key.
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
          description: What has to be done before the namespace goes.
          items: {type: string}
          x-kubernetes-list-type: atomic
    status:
      type: object
      description: The present state of the namespace.
      properties:
        conditions:
          type: array
          description: Why a namespace that is to go is still there.
          items:
            type: object
            required: [type, status]
            properties:
              lastTransitionTime: {type: string, format: date-time, nullable: true, description: When the status last changed.}
              message: {type: string, description: "The state, for people."}
              reason: {type: string, description: "The state, for programs."}
              status: {type: string, description: "True, False or Unknown."}
              type: {type: string, description: Which aspect this is about.}
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [type]
          x-kubernetes-patch-strategy: merge
          x-kubernetes-patch-merge-key: type
        phase: {type: string, enum: [Active, Terminating], description: Whether it is in use or going.}
Secret:
  type: object
  description: Small confidential data; shown only in full objects, never in tables.
  properties:
    data:
      type: object
      description: The values in base64, by key.
      additionalProperties: {type: string, format: byte, nullable: true}
    immutable: {type: boolean, description: "When true, nothing but the metadata can change any more."}
    metadata: {type: object}
    stringData:
      type: object
      description: The values as plain text; merged into `data` on writing and never read back.
      additionalProperties: {type: string}
    type: {type: string, description: "What the data is, e.g. Opaque or kubernetes.io/tls. Cannot be changed."}
ConfigMap:
  type: object
  description: Small configuration data for programs.
  properties:
    binaryData:
      type: object
      description: Values that are not text, in base64, by key.
      additionalProperties: {type: string, format: byte, nullable: true}
    data:
      type: object
      description: The values as text, by key.
      additionalProperties: {type: string}
    immutable: {type: boolean, description: "When true, nothing but the metadata can change any more."}
    metadata: {type: object}
ServiceAccount:
  type: object
  description: An identity for programs that call the API.
  properties:
    automountServiceAccountToken: {type: boolean, description: Whether pods get its token by themselves.}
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
        description: Points at a secret.
        required: [name]
        x-kubernetes-map-type: atomic
        properties: &object_reference_fields
          apiVersion: {type: string, description: Its group and version.}
          fieldPath: {type: string, description: "A part of it, e.g. one container."}
          kind: {type: string, description: Its kind.}
          name: {type: string, description: Its name.}
          namespace: {type: string, description: Its namespace.}
          resourceVersion: {type: string, description: Its resourceVersion at that time.}
          uid: {type: string, description: Its uid.}
      x-kubernetes-list-type: map
      x-kubernetes-list-map-keys: [name]
      x-kubernetes-patch-strategy: merge
      x-kubernetes-patch-merge-key: name
Event:
  type: object
  description: Something that happened to an object, for people to read; kept for a limited time.
  required: [metadata, involvedObject]
  properties:
    action: {type: string, description: What was done or failed.}
    count: {type: integer, format: int32, description: How often it happened.}
    eventTime: {type: string, format: date-time, nullable: true, description: When it was first seen.}
    firstTimestamp: {type: string, format: date-time, nullable: true, description: When it happened first.}
    involvedObject: &object_reference
      type: object
      description: Points at another object.
      x-kubernetes-map-type: atomic
      properties: *object_reference_fields
    lastTimestamp: {type: string, format: date-time, nullable: true, description: When it happened last.}
    message: {type: string, description: "What happened, for people."}
    metadata: {type: object}
    reason: {type: string, description: "Why, as one word in CamelCase."}
    related: *object_reference
    reportingComponent: {type: string, description: The controller that reports it.}
    reportingInstance: {type: string, description: The controller's instance.}
    series:
      type: object
      description: The repeated event that this one stands for.
      properties:
        count: {type: integer, format: int32, description: How often so far.}
        lastObservedTime: {type: string, format: date-time, nullable: true, description: When last.}
    source:
      type: object
      description: "Older form of the reporter."
      properties:
        component: {type: string, description: The component.}
        host: {type: string, description: The host it runs on.}
    type: {type: string, description: Normal or Warning.}
Service:
  type: object
  description: A name for a set of endpoints and how they are reached.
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
          description: Further addresses at which traffic for the service arrives.
          items: {type: string}
          x-kubernetes-list-type: atomic
        externalName: {type: string, description: "The name that an ExternalName service stands for."}
        externalTrafficPolicy: {type: string, enum: [Cluster, Local], description: Which endpoints traffic from outside may reach.}
        healthCheckNodePort: {type: integer, format: int32, description: The node port of the health check.}
        internalTrafficPolicy: {type: string, enum: [Cluster, Local], description: Which endpoints traffic from inside may reach.}
        ipFamilies:
          type: array
          description: IPv4 and IPv6 in the order wanted.
          items: {type: string, enum: ["", IPv4, IPv6]}
          x-kubernetes-list-type: atomic
        ipFamilyPolicy: {type: string, enum: [PreferDualStack, RequireDualStack, SingleStack], description: How many families are wanted.}
        loadBalancerClass: {type: string, description: Which load balancer implementation is meant.}
        loadBalancerIP: {type: string, description: An address asked of the load balancer.}
        loadBalancerSourceRanges:
          type: array
          description: The client ranges that the load balancer lets in.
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
                description: The number or name of the port behind it.
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [port, protocol]
          x-kubernetes-patch-strategy: merge
          x-kubernetes-patch-merge-key: port
        publishNotReadyAddresses: {type: boolean, description: Whether endpoints count before they are ready.}
        selector:
          type: object
          description: The labels of the pods behind the service.
          additionalProperties: {type: string}
          x-kubernetes-map-type: atomic
        sessionAffinity: {type: string, enum: [ClientIP, None], description: Whether one client keeps to one endpoint.}
        sessionAffinityConfig:
          type: object
          description: How affinity works.
          properties:
            clientIP:
              type: object
              description: Affinity by client address.
              properties:
                timeoutSeconds: {type: integer, format: int32, description: How long it holds.}
        trafficDistribution: {type: string, description: "A wish for where traffic goes, e.g. PreferClose."}
        type: {type: string, enum: [ClusterIP, ExternalName, LoadBalancer, NodePort], description: How the service is reached.}
    status:
      type: object
      description: The present state of the service.
      properties:
        conditions:
          type: array
          description: The observations about the service.
          items:
            type: object
            required: [type, status, lastTransitionTime, reason, message]
            properties:
              lastTransitionTime: {type: string, format: date-time, description: When the status last changed.}
              message: {type: string, description: "The state, for people."}
              observedGeneration: {type: integer, format: int64, description: The generation it was judged at.}
              reason: {type: string, description: "The state, for programs."}
              status: {type: string, description: "True, False or Unknown."}
              type: {type: string, description: Which aspect this is about.}
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [type]
          x-kubernetes-patch-strategy: merge
          x-kubernetes-patch-merge-key: type
        loadBalancer:
          type: object
          description: What the load balancer gave.
          properties:
            ingress:
              type: array
              description: Where the service can be reached from outside.
              items:
                type: object
                properties:
                  hostname: {type: string, description: A name.}
                  ip: {type: string, description: An address.}
                  ipMode: {type: string, description: VIP or Proxy.}
                  ports:
                    type: array
                    description: The state of the ports.
                    items:
                      type: object
                      required: [port, protocol]
                      properties:
                        error: {type: string, nullable: true, description: What is wrong with it.}
                        port: {type: integer, format: int32, description: The port.}
                        protocol: {type: string, enum: [SCTP, TCP, UDP], description: The transport protocol.}
                    x-kubernetes-list-type: atomic
              x-kubernetes-list-type: atomic
