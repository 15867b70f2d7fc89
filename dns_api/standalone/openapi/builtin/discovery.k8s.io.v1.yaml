EndpointSlice:
  type: object
  description: Lists some or all of the endpoints of a Service.
  required: [addressType]
  properties:
    addressType: {type: string, enum: [FQDN, IPv4, IPv6], description: The type of the addresses. Cannot be changed.}
    endpoints:
      type: array
      description: The endpoints; at most 1000.
      items:
        type: object
        required: [addresses]
        properties:
          addresses:
            type: array
            description: The endpoint addresses. Consumers use the first one.
            items: {type: string}
            minItems: 1
            x-kubernetes-list-type: set
          conditions:
            type: object
            description: The state of the endpoint.
            properties:
              ready: {type: boolean, description: Whether the endpoint is ready for traffic.}
              serving: {type: boolean, description: Whether the endpoint can serve traffic even if it is terminating.}
              terminating: {type: boolean, description: Whether the endpoint is terminating.}
          deprecatedTopology:
            type: object
            description: Deprecated topology labels.
            additionalProperties: {type: string}
          hints:
            type: object
            description: Hints for topology-aware routing.
            properties:
              forNodes:
                type: array
                description: Nodes that should use this endpoint.
                items:
                  type: object
                  required: [name]
                  properties:
                    name: {type: string, description: The node name.}
                x-kubernetes-list-type: atomic
              forZones:
                type: array
                description: Availability zones that should use this endpoint.
                items:
                  type: object
                  required: [name]
                  properties:
                    name: {type: string, description: The availability zone name.}
                x-kubernetes-list-type: atomic
          hostname: {type: string, description: The DNS hostname of the endpoint.}
          nodeName: {type: string, description: The node that hosts the endpoint.}
          targetRef:
            type: object
            description: The object that provides the endpoint.
            x-kubernetes-map-type: atomic
            properties:
              apiVersion: {type: string, description: API version of the referenced object.}
              fieldPath: {type: string, description: Path to a field of the referenced object.}
              kind: {type: string, description: Kind of the referenced object.}
              name: {type: string, description: The name that identifies this item.}
              namespace: {type: string, description: Namespace of the referenced object.}
              resourceVersion: {type: string, description: Resource version of the referenced object.}
              uid: {type: string, description: UID of the referenced object.}
          zone: {type: string, description: The availability zone of the endpoint.}
      x-kubernetes-list-type: atomic
    metadata: {type: object}
    ports:
      type: array
      description: Ports exposed by every endpoint in the slice.
      items:
        type: object
        x-kubernetes-map-type: atomic
        properties:
          appProtocol: {type: string, description: The application protocol.}
          name: {type: string, default: "", description: The port's name.}
          port: {type: integer, format: int32, description: The port number.}
          protocol: {type: string, enum: [SCTP, TCP, UDP], default: TCP, description: The transport protocol.}
      x-kubernetes-list-type: atomic
