Ingress:
  type: object
  description: Routes HTTP requests to Services. This server publishes its hostnames but does not route traffic.
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The routing rules.
      properties:
        defaultBackend: &backend
          type: object
          description: The destination of the requests.
          properties:
            resource:
              type: object
              description: An object to use instead of a Service.
              required: [kind, name]
              x-kubernetes-map-type: atomic
              properties:
                apiGroup: {type: string, description: API group of the object.}
                kind: {type: string, description: Kind of the object.}
                name: {type: string, description: Name of the object.}
            service:
              type: object
              description: A Service in the same namespace.
              required: [name]
              properties:
                name: {type: string, description: Name of the Service.}
                port:
                  type: object
                  description: A port of the Service.
                  x-kubernetes-map-type: atomic
                  properties:
                    name: {type: string, description: The port name.}
                    number: {type: integer, format: int32, description: The port number.}
        ingressClassName: {type: string, description: The class that selects an Ingress controller.}
        rules:
          type: array
          description: The rules for each host.
          x-kubernetes-list-type: atomic
          items:
            type: object
            properties:
              host: {type: string, description: The hostname. Its first label may be a wildcard.}
              http:
                type: object
                description: The HTTP rules of the host.
                required: [paths]
                properties:
                  paths:
                    type: array
                    description: URL paths and their backends.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      required: [pathType, backend]
                      properties:
                        backend: *backend
                        path: {type: string, description: The URL path.}
                        pathType: {type: string, enum: [Exact, ImplementationSpecific, Prefix], description: The matching rule.}
        tls:
          type: array
          description: The TLS certificates.
          x-kubernetes-list-type: atomic
          items:
            type: object
            properties:
              hosts: {type: array, description: Hostnames in the certificate., items: {type: string}, x-kubernetes-list-type: atomic}
              secretName: {type: string, description: The Secret that holds the certificate.}
    status:
      type: object
      description: The observed state.
      properties:
        loadBalancer:
          type: object
          description: The state of the load balancer.
          properties:
            ingress:
              type: array
              description: Addresses of the load balancer.
              x-kubernetes-list-type: atomic
              items:
                type: object
                properties:
                  hostname: {type: string, description: Hostname of the load balancer.}
                  ip: {type: string, description: IP address of the load balancer.}
                  ports:
                    type: array
                    description: The state of each port.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      required: [port, protocol]
                      properties:
                        error: {type: string, description: A problem with the port.}
                        port: {type: integer, format: int32, description: The port number.}
                        protocol: {type: string, enum: [SCTP, TCP, UDP], description: The transport protocol.}
