APIService:
  type: object
  description: Says who serves a group version. Its name is VERSION.GROUP.
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The server of the group version.
      required: [groupPriorityMinimum, versionPriority]
      properties:
        caBundle: {type: string, format: byte, nullable: true, description: The authorities that may sign its certificate.}
        group: {type: string, description: The group.}
        groupPriorityMinimum: {type: integer, format: int32, description: Orders groups; higher first.}
        insecureSkipTLSVerify: {type: boolean, description: Whether its certificate goes unchecked.}
        service:
          type: object
          description: The service behind it; none when this server serves it by itself.
          properties:
            name: {type: string, description: The service's name.}
            namespace: {type: string, description: The service's namespace.}
            port: {type: integer, format: int32, default: 443, description: The service's port.}
        version: {type: string, description: The version.}
        versionPriority: {type: integer, format: int32, description: Orders the versions of a group; higher first.}
    status:
      type: object
      description: The present state.
      properties:
        conditions:
          type: array
          description: Whether it can be reached.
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
