CustomResourceDefinition:
  type: object
  description: Adds a resource to the API. Its name is PLURAL.GROUP.
  required: [spec]
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The resource.
      required: [group, names, scope, versions]
      properties:
        conversion:
          type: object
          description: How objects get from one version to another.
          required: [strategy]
          properties:
            strategy: {type: string, description: None or Webhook.}
            webhook:
              type: object
              description: The converting webhook.
              required: [conversionReviewVersions]
              properties:
                clientConfig:
                  type: object
                  description: Where it is.
                  properties:
                    caBundle: {type: string, format: byte, description: The authorities that may sign its certificate.}
                    service:
                      type: object
                      description: The service behind it.
                      required: [name, namespace]
                      properties:
                        name: {type: string, description: The service's name.}
                        namespace: {type: string, description: The service's namespace.}
                        path: {type: string, description: The path of the request.}
                        port: {type: integer, format: int32, description: The port; 443 unless said.}
                    url: {type: string, description: Its URL.}
                conversionReviewVersions:
                  type: array
                  description: The ConversionReview versions it understands.
                  items: {type: string}
                  x-kubernetes-list-type: atomic
        group: {type: string, description: The group of the resource.}
        names: &names
          type: object
          description: What the resource is called.
          required: [plural, kind]
          properties:
            categories:
              type: array
              description: "Groups of resources it is listed with, e.g. all."
              items: {type: string}
              x-kubernetes-list-type: atomic
            kind: {type: string, description: The kind in CamelCase.}
            listKind: {type: string, description: The kind of its lists; KINDList unless said.}
            plural: {type: string, description: "The name in URLs, in lower case."}
            shortNames:
              type: array
              description: Short forms for command lines.
              items: {type: string}
              x-kubernetes-list-type: atomic
            singular: {type: string, description: The kind in lower case unless said.}
        preserveUnknownFields: {type: boolean, description: Older way to keep unknown fields; has to be false.}
        scope: {type: string, description: Namespaced or Cluster.}
        versions:
          type: array
          description: The versions of the resource.
          items:
            type: object
            required: [name, served, storage]
            properties:
              additionalPrinterColumns:
                type: array
                description: Columns of its tables besides the name.
                items:
                  type: object
                  required: [name, type, jsonPath]
                  properties:
                    description: {type: string, description: "What the column shows, for people."}
                    format: {type: string, description: An OpenAPI format.}
                    jsonPath: {type: string, description: "Where the value is, e.g. `.spec.replicas`."}
                    name: {type: string, description: The column's heading.}
                    priority: {type: integer, format: int32, description: "0: always shown; more: only in wide output."}
                    type: {type: string, description: "string, integer, number, boolean or date."}
                x-kubernetes-list-type: atomic
              deprecated: {type: boolean, description: Whether use of this version brings a warning.}
              deprecationWarning: {type: string, description: The words of that warning.}
              name: {type: string, description: "The version, e.g. v1beta1."}
              schema:
                type: object
                description: The structure of the objects.
                properties:
                  openAPIV3Schema:
                    type: object
                    description: An OpenAPI 3.0 schema in structural form.
                    x-kubernetes-preserve-unknown-fields: true
              selectableFields:
                type: array
                description: Fields that field selectors may name.
                items:
                  type: object
                  required: [jsonPath]
                  properties:
                    jsonPath: {type: string, description: Where the value is.}
                x-kubernetes-list-type: atomic
              served: {type: boolean, description: Whether this version can be used.}
              storage: {type: boolean, description: Whether objects are kept in this version; true for exactly one.}
              subresources:
                type: object
                description: What can be read and written apart.
                properties:
                  scale:
                    type: object
                    description: Where counts are kept.
                    required: [specReplicasPath, statusReplicasPath]
                    properties:
                      labelSelectorPath: {type: string, description: Where the selector is.}
                      specReplicasPath: {type: string, description: Where the wanted count is.}
                      statusReplicasPath: {type: string, description: Where the present count is.}
                  status:
                    type: object
                    description: Gives the status a life of its own.
                    x-kubernetes-preserve-unknown-fields: true
          x-kubernetes-list-type: atomic
    status:
      type: object
      description: The present state.
      properties:
        acceptedNames: *names
        conditions:
          type: array
          description: Whether the names are accepted and the resource is served.
          items:
            type: object
            required: [type, status]
            properties:
              lastTransitionTime: {type: string, format: date-time, nullable: true, description: When the status last changed.}
              message: {type: string, description: "The state, for people."}
              observedGeneration: {type: integer, format: int64, description: The generation it was judged at.}
              reason: {type: string, description: "The state, for programs."}
              status: {type: string, description: "True, False or Unknown."}
              type: {type: string, description: Which aspect this is about.}
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [type]
        observedGeneration: {type: integer, format: int64, description: The generation this state is of.}
        storedVersions:
          type: array
          description: Versions that objects were ever kept in.
          items: {type: string}
          x-kubernetes-list-type: atomic
