apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: recordwithdrawals.dns.appthrust.io
spec:
  group: dns.appthrust.io
  names:
    kind: RecordWithdrawal
    listKind: RecordWithdrawalList
    plural: recordwithdrawals
    singular: recordwithdrawal
    shortNames:
    - rwd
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
        description: RecordWithdrawal verifies that a name no longer resolves to an IP address, so that the address can be
          released.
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
            description: Desired state of the RecordWithdrawal.
            properties:
              zoneRef:
                type: object
                description: Zone that contains the name. Immutable.
                properties:
                  namespace:
                    type: string
                    description: Namespace of the referenced object. Defaults to the local namespace.
                  name:
                    type: string
                    description: Name of the referenced object.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              provider:
                type: object
                description: Provider and version that this spec uses. The provider must match the Zone's. Immutable.
                properties:
                  name:
                    type: string
                    description: Name of the Provider, such as hosted.dns.appthrust.io.
                  version:
                    type: string
                    description: Served version of the Provider, such as v1alpha1.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              name:
                type: string
                description: Lowercase name relative to the zone, such as www, * or *.apps. Use @ for the apex. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              address:
                type: string
                description: Canonical IPv4 or IPv6 address that the name must no longer resolve to. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
            x-kubernetes-validations:
            - rule: has(self.zoneRef) == has(oldSelf.zoneRef)
              message: zoneRef is immutable; to change it, create a new object and delete this one
            - rule: has(self.provider) == has(oldSelf.provider)
              message: provider is immutable; to change it, create a new object and delete this one
            - rule: has(self.name) == has(oldSelf.name)
              message: name is immutable; to change it, create a new object and delete this one
            - rule: has(self.address) == has(oldSelf.address)
              message: address is immutable; to change it, create a new object and delete this one
          status:
            type: object
            description: Observed state of the RecordWithdrawal. Written by controllers.
            properties:
              observedGeneration:
                type: integer
                description: Generation that this status is based on.
                minimum: 0
              provider:
                type: object
                description: Verification evidence from the provider.
                properties:
                  name:
                    type: string
                    description: Provider that reports this status, if the zone has moved from spec.provider.
                  data:
                    type: object
                    description: Data reported by the provider. The Provider defines the schema.
                    x-kubernetes-preserve-unknown-fields: true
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
            default:
              observedGeneration: 0
    additionalPrinterColumns:
    - name: Zone
      type: string
      jsonPath: .spec.zoneRef.name
    - name: Record
      type: string
      jsonPath: .spec.name
    - name: Address
      type: string
      jsonPath: .spec.address
    - name: Accepted
      type: string
      jsonPath: .status.conditions[?(@.type=="Accepted")].status
    - name: Withdrawn
      type: string
      jsonPath: .status.conditions[?(@.type=="Withdrawn")].status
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
    selectableFields:
    - jsonPath: .spec.zoneRef.name
    subresources:
      status: {}
