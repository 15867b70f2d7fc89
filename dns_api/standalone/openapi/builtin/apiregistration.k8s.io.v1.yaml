APIService:
  type: object
  description: Registers a server for an API group version. Its name is VERSION.GROUP.
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The server of the group version.
      required: [groupPriorityMinimum, versionPriority]
      properties:
        caBundle: {type: string, format: byte, nullable: true, description: PEM CA bundle for verifying the server certificate.}
        group: {type: string, description: The API group name.}
        groupPriorityMinimum: {type: integer, format: int32, description: Discovery priority of the group. Higher values come first.}
        insecureSkipTLSVerify: {type: boolean, description: Disables verification of the server certificate.}
        service:
          type: object
          description: The Service that hosts the API. Unset for a local API.
          properties:
            name: {type: string, description: The service's name.}
            namespace: {type: string, description: The service's namespace.}
            port: {type: integer, format: int32, default: 443, description: The service's port.}
        version: {type: string, description: The API version name.}
        versionPriority: {type: integer, format: int32, description: Priority within the group. Higher values come first.}
    status:
      type: object
      description: The observed state.
      properties:
        conditions:
          type: array
          description: Conditions that report whether the API is available.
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
