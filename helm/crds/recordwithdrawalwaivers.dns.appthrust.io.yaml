apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: recordwithdrawalwaivers.dns.appthrust.io
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: dns.appthrust.io
  names:
    kind: RecordWithdrawalWaiver
    listKind: RecordWithdrawalWaiverList
    plural: recordwithdrawalwaivers
    singular: recordwithdrawalwaiver
    shortNames:
    - rww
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
        description: RecordWithdrawalWaiver lets an operator release an IP address before its RecordWithdrawal is verified.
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
            description: Desired state of the RecordWithdrawalWaiver.
            properties:
              claimRef:
                type: object
                description: RecordWithdrawal to waive. Immutable.
                properties:
                  name:
                    type: string
                    description: Name of the RecordWithdrawal.
                  uid:
                    type: string
                    description: UID of the RecordWithdrawal.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              specDigest:
                type: string
                description: SHA-256 digest of the RecordWithdrawal's spec, serialized as compact JSON with sorted keys, in
                  the form sha256:<hex>. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              address:
                type: string
                description: IP address of the RecordWithdrawal, in canonical form. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              reason:
                type: string
                description: Justification for releasing the address without verification. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              reservationRef:
                type: object
                description: Object that reserves the address until it is released. Immutable.
                properties:
                  group:
                    type: string
                    description: API group of the object; empty for the core group.
                  kind:
                    type: string
                    description: Kind of the object.
                  namespace:
                    type: string
                    description: Namespace of the object, if it has one.
                  name:
                    type: string
                    description: Name of the object.
                  uid:
                    type: string
                    description: UID of the object.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
            x-kubernetes-validations:
            - rule: has(self.claimRef) == has(oldSelf.claimRef)
              message: claimRef is immutable; to change it, create a new object and delete this one
            - rule: has(self.specDigest) == has(oldSelf.specDigest)
              message: specDigest is immutable; to change it, create a new object and delete this one
            - rule: has(self.address) == has(oldSelf.address)
              message: address is immutable; to change it, create a new object and delete this one
            - rule: has(self.reason) == has(oldSelf.reason)
              message: reason is immutable; to change it, create a new object and delete this one
            - rule: has(self.reservationRef) == has(oldSelf.reservationRef)
              message: reservationRef is immutable; to change it, create a new object and delete this one
          status:
            type: object
            description: Observed state of the RecordWithdrawalWaiver. Written by controllers.
            properties:
              observedGeneration:
                type: integer
                description: Generation that this status is based on.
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
            default:
              observedGeneration: 0
    additionalPrinterColumns:
    - name: Claim
      type: string
      jsonPath: .spec.claimRef.name
    - name: Address
      type: string
      jsonPath: .spec.address
    - name: Why
      type: string
      jsonPath: .spec.reason
      priority: 1
    - name: Accepted
      type: string
      jsonPath: .status.conditions[?(@.type=="Accepted")].status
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
