ValidatingWebhookConfiguration:
  type: object
  description: Configures admission webhooks that validate API requests.
  properties:
    metadata: {type: object}
    webhooks:
      type: array
      description: The validating webhooks to call.
      items:
        type: object
        required: [name, clientConfig, sideEffects, admissionReviewVersions]
        properties:
          admissionReviewVersions:
            type: array
            description: AdmissionReview versions that the webhook supports.
            items: {type: string}
            x-kubernetes-list-type: atomic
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
          failurePolicy: {type: string, enum: [Fail, Ignore], description: Whether to reject or allow a request if the webhook call fails.}
          matchConditions:
            type: array
            description: CEL conditions that must all be true for the webhook to be called.
            items:
              type: object
              required: [name, expression]
              properties:
                expression: {type: string, description: A boolean CEL expression.}
                name: {type: string, description: The name that identifies this item.}
            x-kubernetes-list-type: map
            x-kubernetes-list-map-keys: [name]
            x-kubernetes-patch-strategy: merge
            x-kubernetes-patch-merge-key: name
          matchPolicy: {type: string, enum: [Equivalent, Exact], description: Whether other versions of a resource match too.}
          name: {type: string, description: The fully qualified webhook name.}
          namespaceSelector: &selector
            type: object
            description: A label selector that limits which requests are sent to the webhook.
            x-kubernetes-map-type: atomic
            properties:
              matchExpressions:
                type: array
                description: Label requirements that must all match.
                items:
                  type: object
                  required: [key, operator]
                  properties:
                    key: {type: string, description: The label key.}
                    operator: {type: string, description: "In, NotIn, Exists or DoesNotExist."}
                    values:
                      type: array
                      description: Values for the In and NotIn operators.
                      items: {type: string}
                      x-kubernetes-list-type: atomic
                x-kubernetes-list-type: atomic
              matchLabels:
                type: object
                description: Labels that must match exactly.
                additionalProperties: {type: string}
          objectSelector: *selector
          rules:
            type: array
            description: The operations and resources that the webhook validates.
            items:
              type: object
              properties:
                apiGroups: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: API groups that the rule matches.}
                apiVersions: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: API versions that the rule matches.}
                operations:
                  type: array
                  description: Operations that the rule matches; * for all.
                  items: {type: string, enum: ["*", CONNECT, CREATE, DELETE, UPDATE]}
                  x-kubernetes-list-type: atomic
                resources: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: Resources that the rule matches.}
                scope: {type: string, enum: ["*", Cluster, Namespaced], description: The scope of the resources; * for both.}
            x-kubernetes-list-type: atomic
          sideEffects: {type: string, enum: [None, NoneOnDryRun], description: Whether the webhook has side effects.}
          timeoutSeconds: {type: integer, format: int32, description: Webhook call timeout in seconds.}
      x-kubernetes-list-type: map
      x-kubernetes-list-map-keys: [name]
      x-kubernetes-patch-strategy: merge
      x-kubernetes-patch-merge-key: name
