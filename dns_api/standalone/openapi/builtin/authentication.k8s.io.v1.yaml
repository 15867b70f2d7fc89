SelfSubjectReview:
  type: object
  description: Returns the identity of the authenticated user.
  properties:
    metadata: {type: object}
    status:
      type: object
      description: The result of the review.
      properties:
        userInfo:
          type: object
          description: The authenticated user.
          properties:
            extra:
              type: object
              description: Additional user attributes.
              additionalProperties: {type: array, items: {type: string}}
            groups: {type: array, items: {type: string}, x-kubernetes-list-type: atomic, description: The groups the caller is in.}
            uid: {type: string, description: The unique ID of the user.}
            username: {type: string, description: The caller's name.}
