SelfSubjectAccessReview:
  type: object
  description: Checks whether the caller can perform an action.
  required: [spec]
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The action to check. Set exactly one of resourceAttributes and nonResourceAttributes.
      properties:
        nonResourceAttributes:
          type: object
          description: A request for a non-resource URL.
          properties:
            path: {type: string, description: The URL path.}
            verb: {type: string, description: The HTTP verb in lower case.}
        resourceAttributes:
          type: object
          description: A request to a resource.
          properties:
            fieldSelector: &selector
              type: object
              description: Restricts the check to objects that match a selector.
              properties:
                rawSelector: {type: string, description: The selector in query string syntax.}
                requirements:
                  type: array
                  description: The parsed selector terms.
                  x-kubernetes-list-type: atomic
                  items:
                    type: object
                    required: [key, operator]
                    properties:
                      key: {type: string, description: The field path or label key.}
                      operator: {type: string, description: "In, NotIn, Exists or DoesNotExist."}
                      values:
                        type: array
                        description: Values for the In and NotIn operators.
                        items: {type: string}
                        x-kubernetes-list-type: atomic
            group: {type: string, description: The group; * for all.}
            labelSelector: *selector
            name: {type: string, description: The object name; empty for all objects.}
            namespace: {type: string, description: The namespace; empty for all namespaces or a cluster-scoped resource.}
            resource: {type: string, description: The resource; * for all.}
            subresource: {type: string, description: The subresource; empty for none.}
            verb: {type: string, description: "The verb, e.g. get; * for all."}
            version: {type: string, description: The version; * for all.}
    status: &access_status
      type: object
      description: The result of the review.
      required: [allowed]
      properties:
        allowed: {type: boolean, description: Whether the action is allowed.}
        denied: {type: boolean, description: Whether the action is explicitly denied.}
        evaluationError: {type: string, description: Any error that occurred during authorization.}
        reason: {type: string, description: The reason for the decision.}
SelfSubjectRulesReview:
  type: object
  description: Lists the caller's permissions in a namespace.
  required: [spec]
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The parameters of the review.
      properties:
        namespace: {type: string, description: The namespace to list permissions for.}
    status:
      type: object
      description: The result of the review.
      required: [resourceRules, nonResourceRules, incomplete]
      properties:
        evaluationError: {type: string, description: Any error that occurred during authorization.}
        incomplete: {type: boolean, description: Whether rules may be missing.}
        nonResourceRules:
          type: array
          description: Permissions on non-resource URLs.
          x-kubernetes-list-type: atomic
          items:
            type: object
            required: [verbs]
            properties:
              nonResourceURLs: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: URL paths that the rule matches.}
              verbs: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: The allowed verbs.}
        resourceRules:
          type: array
          description: Permissions on resources.
          x-kubernetes-list-type: atomic
          items:
            type: object
            required: [verbs]
            properties:
              apiGroups: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: API groups that the rule matches.}
              resourceNames: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: Object names that the rule matches; empty for all.}
              resources: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: Resources that the rule matches.}
              verbs: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: The allowed verbs.}
