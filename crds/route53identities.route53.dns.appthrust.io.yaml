apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: route53identities.route53.dns.appthrust.io
spec:
  group: route53.dns.appthrust.io
  names:
    kind: Route53Identity
    listKind: Route53IdentityList
    plural: route53identities
    singular: route53identity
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
        description: Route53Identity configures the AWS account, region and credentials that the Route 53 provider uses.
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
            description: Desired state of the Route53Identity.
            properties:
              accountID:
                type: string
                description: The 12-digit ID of the AWS account that the credentials must belong to after all roles are assumed.
              region:
                type: string
                description: AWS region for the SDK and STS calls, such as eu-central-1.
              credentials:
                type: object
                description: Source of the base credential.
                properties:
                  runtime:
                    type: object
                    description: Set to {} to use the AWS SDK's default credential chain in the controller's environment.
              assumeRoleChain:
                type: array
                description: IAM roles to assume, in order. If empty, the base credentials are used directly.
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: An IAM role to assume.
                  properties:
                    roleARN:
                      type: string
                      description: ARN of the IAM role to assume.
                    externalID:
                      type: string
                      description: External ID required by the role's trust policy.
                    sessionName:
                      type: string
                      description: STS session name. Defaults to a stable generated name.
          status:
            type: object
            description: Observed state of the Route53Identity. Written by controllers.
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
              accountID:
                type: string
                description: AWS account ID reported by STS after all roles are assumed.
            default:
              observedGeneration: 0
    additionalPrinterColumns:
    - name: Region
      type: string
      jsonPath: .spec.region
    - name: Accepted
      type: string
      jsonPath: .status.conditions[?(@.type=="Accepted")].status
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: Checked
      type: date
      jsonPath: .status.lastCredentialCheckTime
      priority: 1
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
