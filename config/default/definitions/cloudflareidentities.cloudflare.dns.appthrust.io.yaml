apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: cloudflareidentities.cloudflare.dns.appthrust.io
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: cloudflare.dns.appthrust.io
  names:
    kind: CloudflareIdentity
    listKind: CloudflareIdentityList
    plural: cloudflareidentities
    singular: cloudflareidentity
    shortNames:
    - cfid
    categories:
    - dns
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: CloudflareIdentity provides the API token for one Cloudflare account.
        required:
        - spec
        properties:
          apiVersion:
            type: string
            description: Group and version of the object.
          kind:
            type: string
            description: Kind of the object.
          metadata:
            type: object
          spec:
            type: object
            description: Desired state of the CloudflareIdentity.
            properties:
              accessToken:
                type: object
                description: API token used to authenticate to Cloudflare.
                properties:
                  secretRef:
                    type: object
                    description: Secret key that contains the token.
                    properties:
                      name:
                        type: string
                        description: Name of the Secret, in the namespace of the identity.
                      key:
                        type: string
                        description: Key in the Secret whose value is the API token.
          status:
            type: object
            description: Observed state of the CloudflareIdentity. Written by controllers.
            properties:
              observedGeneration:
                type: integer
                description: Generation most recently observed by the controller.
                minimum: 0
              conditions:
                type: array
                description: Current conditions, one per type.
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: One aspect of the current state of an object, in the format of `metav1.Condition`.
                  required:
                  - reason
                  - status
                  - type
                  properties:
                    type:
                      type: string
                      description: Type of the condition, in CamelCase.
                    status:
                      type: string
                      description: 'Status of the condition: True, False or Unknown.'
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                    observedGeneration:
                      type: integer
                      description: The metadata.generation that the condition is based on.
                      minimum: 0
                    lastTransitionTime:
                      type: string
                      format: date-time
                      description: Time of the last status change (RFC 3339).
                    reason:
                      type: string
                      description: Machine-readable reason for the status, in CamelCase.
                    message:
                      type: string
                      description: Human-readable explanation of the status.
                      maxLength: 32768
              lastCredentialCheckTime:
                type: string
                format: date-time
                description: When the credential was last checked.
              nextCredentialCheckTime:
                type: string
                format: date-time
                description: Approximate time of the next credential check. Absent if none is scheduled.
              account:
                type: object
                description: Account that the identity uses. It stays the same if the token gains other accounts.
                required:
                - id
                - name
                properties:
                  id:
                    type: string
                    description: Identifier of the account.
                  name:
                    type: string
                    description: Name of the account.
                  type:
                    type: string
                    description: Type of the account, if the token can read its settings.
              accessToken:
                type: object
                description: Token metadata reported by Cloudflare.
                required:
                - id
                - status
                properties:
                  id:
                    type: string
                    description: Identifier of the token, not the token itself.
                  status:
                    type: string
                    description: Token status. Only an active token can be used.
                  expiresOn:
                    type: string
                    format: date-time
                    description: When the token expires.
                  notBefore:
                    type: string
                    format: date-time
                    description: When the token becomes valid.
            default:
              observedGeneration: 0
    additionalPrinterColumns:
    - name: Account
      type: string
      jsonPath: .status.account.name
    - name: Accepted
      type: string
      jsonPath: .status.conditions[?(@.type=="Accepted")].status
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.status!="True")].reason
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Message
      type: string
      jsonPath: .status.conditions[?(@.status!="True")].message
      priority: 1
    subresources:
      status: {}
