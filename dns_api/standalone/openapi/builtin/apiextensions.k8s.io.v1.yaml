CustomResourceDefinition:
  type: object
  description: Adds a resource to the API. Its name is PLURAL.GROUP.
  required: [spec]
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The definition of the custom resource.
      required: [group, names, scope, versions]
      properties:
        conversion:
          type: object
          description: Settings for conversion between API versions.
          required: [strategy]
          properties:
            strategy: {type: string, description: None or Webhook.}
            webhook:
              type: object
              description: The conversion webhook.
              required: [conversionReviewVersions]
              properties:
                clientConfig:
                  type: object
                  description: Connection settings for the webhook.
                  properties:
                    caBundle: {type: string, format: byte, description: PEM CA bundle for verifying the server certificate.}
                    service:
                      type: object
                      description: The Service that hosts the webhook.
                      required: [name, namespace]
                      properties:
                        name: {type: string, description: The service's name.}
                        namespace: {type: string, description: The service's namespace.}
                        path: {type: string, description: The path of the request.}
                        port: {type: integer, format: int32, description: The Service port. Defaults to 443.}
                    url: {type: string, description: The webhook URL.}
                conversionReviewVersions:
                  type: array
                  description: ConversionReview versions that the webhook supports.
                  items: {type: string}
                  x-kubernetes-list-type: atomic
        group: {type: string, description: The group of the resource.}
        names: &names
          type: object
          description: The resource and kind names.
          required: [plural, kind]
          properties:
            categories:
              type: array
              description: Categories that include this resource, such as all.
              items: {type: string}
              x-kubernetes-list-type: atomic
            kind: {type: string, description: The kind in CamelCase.}
            listKind: {type: string, description: The list kind. Defaults to the kind followed by List.}
            plural: {type: string, description: The lowercase plural name used in URLs.}
            shortNames:
              type: array
              description: Short aliases for use with kubectl.
              items: {type: string}
              x-kubernetes-list-type: atomic
            singular: {type: string, description: The singular name. Defaults to the lowercase kind.}
        preserveUnknownFields: {type: boolean, description: Deprecated. Must be false.}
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
                description: Extra columns for kubectl get.
                items:
                  type: object
                  required: [name, type, jsonPath]
                  properties:
                    description: {type: string, description: A human-readable description of the column.}
                    format: {type: string, description: An OpenAPI format.}
                    jsonPath: {type: string, description: "JSONPath of the value, such as `.spec.replicas`."}
                    name: {type: string, description: The column's heading.}
                    priority: {type: integer, format: int32, description: Columns with a priority above 0 appear only in wide output.}
                    type: {type: string, description: "string, integer, number, boolean or date."}
                x-kubernetes-list-type: atomic
              deprecated: {type: boolean, description: Whether this version is deprecated.}
              deprecationWarning: {type: string, description: The warning text for a deprecated version.}
              name: {type: string, description: "The version, e.g. v1beta1."}
              schema:
                type: object
                description: The schema for validation and pruning.
                properties:
                  openAPIV3Schema:
                    type: object
                    description: An OpenAPI 3.0 schema in structural form.
                    x-kubernetes-preserve-unknown-fields: true
              selectableFields:
                type: array
                description: Fields that can be used in field selectors.
                items:
                  type: object
                  required: [jsonPath]
                  properties:
                    jsonPath: {type: string, description: JSONPath of the field.}
                x-kubernetes-list-type: atomic
              served: {type: boolean, description: Whether the API serves this version.}
              storage: {type: boolean, description: Whether this is the storage version. Exactly one version must set it.}
              subresources:
                type: object
                description: The enabled subresources.
                properties:
                  scale:
                    type: object
                    description: Settings for the scale subresource.
                    required: [specReplicasPath, statusReplicasPath]
                    properties:
                      labelSelectorPath: {type: string, description: JSONPath of the label selector.}
                      specReplicasPath: {type: string, description: JSONPath of the desired replica count.}
                      statusReplicasPath: {type: string, description: JSONPath of the observed replica count.}
                  status:
                    type: object
                    description: Enables the status subresource.
                    x-kubernetes-preserve-unknown-fields: true
          x-kubernetes-list-type: atomic
    status:
      type: object
      description: The observed state.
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
              message: {type: string, description: A human-readable explanation of the condition.}
              observedGeneration: {type: integer, format: int64, description: The generation that the condition reflects.}
              reason: {type: string, description: A machine-readable reason for the condition.}
              status: {type: string, description: "True, False or Unknown."}
              type: {type: string, description: The condition type.}
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [type]
        observedGeneration: {type: integer, format: int64, description: The generation that the status reflects.}
        storedVersions:
          type: array
          description: API versions in which objects may be stored.
          items: {type: string}
          x-kubernetes-list-type: atomic
