apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: zoneunits.dns.appthrust.io
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: dns.appthrust.io
  names:
    kind: ZoneUnit
    listKind: ZoneUnitList
    plural: zoneunits
    singular: zoneunit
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
        description: 'Ledger of one zone: what the provider has to make true and what it made of it. Written by controllers
          only.'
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
            description: What the ZoneUnit says.
            required:
            - provider
            - zone
            properties:
              provider:
                type: object
                description: Provider and storage version that payloads are written for.
                required:
                - name
                - version
                properties:
                  name:
                    type: string
                    description: Name of the Provider, such as hosted.dns.appthrust.io.
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: is immutable
                  version:
                    type: string
                    description: Served version of the Provider, such as v1alpha1.
              zone:
                type: object
                description: The zone.
                required:
                - ref
                - observedGeneration
                - domainName
                - zoneClassRef
                properties:
                  ref:
                    type: object
                    description: The Zone that the ledger belongs to.
                    required: &id001
                    - namespace
                    - name
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the object.
                      name:
                        type: string
                        description: Name of the object.
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: is immutable
                  observedGeneration:
                    type: integer
                    description: Generation of the Zone that was composed.
                    minimum: 0
                  domainName:
                    type: string
                    description: Apex of the zone.
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: is immutable
                  zoneClassRef:
                    type: object
                    description: The ZoneClass that provides the zone.
                    required: *id001
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the object.
                      name:
                        type: string
                        description: Name of the object.
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: is immutable
                  adoption:
                    type: object
                    description: Existing zone to take over, in the storage version of the Provider.
                    x-kubernetes-preserve-unknown-fields: true
                  parentRefs:
                    type: array
                    description: Zones that enclosed this zone when it was first accepted. Only they can revoke consent to
                      it.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: An object by namespace and name.
                      required: *id001
                      properties:
                        namespace:
                          type: string
                          description: Namespace of the object.
                        name:
                          type: string
                          description: Name of the object.
              part:
                type: integer
                description: Number of this part; 0 carries the zone itself.
                default: 0
                minimum: 0
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable
              parts:
                type: array
                description: Numbers of the further parts that exist, on part 0 only.
                x-kubernetes-list-type: set
                items:
                  type: integer
              recordSets:
                type: array
                description: Record sets that the zone owns and this part holds.
                x-kubernetes-list-map-keys:
                - recordSetNamespace
                - recordSetName
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: One record set that the zone owns, as composed from its claim.
                  required:
                  - name
                  - observedGeneration
                  - recordSetName
                  - recordSetNamespace
                  - type
                  properties:
                    a:
                      type: object
                      description: Body of an A record set.
                      required:
                      - addresses
                      properties:
                        addresses:
                          type: array
                          description: IPv4 addresses in dotted decimal form, each once.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                    aaaa:
                      type: object
                      description: Body of an AAAA record set.
                      required:
                      - addresses
                      properties:
                        addresses:
                          type: array
                          description: IPv6 addresses, each once however it is spelled.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                    txt:
                      type: object
                      description: Body of a TXT record set.
                      required:
                      - values
                      properties:
                        values:
                          type: array
                          description: Texts of 1 to 4000 octets each, written without quotes; longer texts than 255 octets
                            are split on the wire.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                    cname:
                      type: object
                      description: Body of a CNAME record set.
                      required:
                      - target
                      properties:
                        target:
                          type: string
                          description: 'The name that the owner is an alias of: absolute, lowercase, no trailing dot.'
                    mx:
                      type: object
                      description: Body of an MX record set.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: Mail exchanges, each pair of preference and exchange once.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: One mail exchange (RFC 1035 section 3.3.9).
                            required:
                            - preference
                            - exchange
                            properties:
                              preference:
                                type: integer
                                description: Preference of this exchange among the others; the lowest is tried first.
                                minimum: 0
                                maximum: 65535
                              exchange:
                                type: string
                                description: Host that accepts mail for the owner, or "." alone with preference 0 for none
                                  (RFC 7505).
                    caa:
                      type: object
                      description: Body of a CAA record set.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: Restrictions, each triple of flags, tag and value once.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: One certification authority restriction (RFC 8659).
                            required:
                            - flags
                            - tag
                            - value
                            properties:
                              flags:
                                type: integer
                                description: Flags octet; 128 marks the property as critical.
                                minimum: 0
                                maximum: 255
                              tag:
                                type: string
                                description: Property tag of lowercase letters and digits, such as issue, issuewild or iodef.
                              value:
                                type: string
                                description: Property value, written without quotes.
                    ns:
                      type: object
                      description: 'Body of an NS record set: the delegation of a child zone.'
                      required:
                      - nameServers
                      properties:
                        nameServers:
                          type: array
                          description: 'Names of the servers of the child zone: absolute, lowercase, no trailing dot.'
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                    recordSetNamespace:
                      type: string
                      description: Namespace of the RecordSet.
                    recordSetName:
                      type: string
                      description: Name of the RecordSet.
                    observedGeneration:
                      type: integer
                      description: Generation of the RecordSet that was composed.
                      minimum: 0
                    name:
                      type: string
                      description: Name relative to the zone.
                    type:
                      type: string
                      description: Record type.
                      enum:
                      - A
                      - AAAA
                      - TXT
                      - CNAME
                      - MX
                      - CAA
                      - NS
                    ttl:
                      type: integer
                      description: Time to live in seconds.
                      minimum: 1
                      maximum: 2147483647
                    options:
                      type: object
                      description: Settings of the provider, in the storage version of the Provider.
                      x-kubernetes-preserve-unknown-fields: true
                    adoption:
                      type: object
                      description: Existing records to take over, in the storage version of the Provider.
                      x-kubernetes-preserve-unknown-fields: true
                    allowed:
                      type: boolean
                      description: 'False when a policy no longer allows the records: they are neither created nor changed,
                        nor deleted.'
                      default: true
                    deletionRequested:
                      type: boolean
                      description: True when the provider has to delete the records.
                      default: false
              withdrawals:
                type: array
                description: Names that must not point at an address any more, on part 0 only.
                x-kubernetes-list-map-keys:
                - claimNamespace
                - claimName
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: One withdrawal to observe, as composed from its claim.
                  required:
                  - address
                  - claimGeneration
                  - claimName
                  - claimNamespace
                  - claimUID
                  - name
                  - type
                  properties:
                    claimNamespace:
                      type: string
                      description: Namespace of the RecordWithdrawal.
                    claimName:
                      type: string
                      description: Name of the RecordWithdrawal.
                    claimUID:
                      type: string
                      description: UID of the RecordWithdrawal.
                    claimGeneration:
                      type: integer
                      description: Generation of the RecordWithdrawal that was composed.
                      minimum: 0
                    name:
                      type: string
                      description: Name relative to the zone.
                    type:
                      type: string
                      description: 'Type of the records that give such an address: A or AAAA.'
                      enum:
                      - A
                      - AAAA
                    address:
                      type: string
                      description: Address that the name must not point at.
                    allowed:
                      type: boolean
                      description: 'False when the claim is not accepted: nothing is observed for it.'
                      default: true
                    waiver:
                      type: object
                      description: The operator's release of the address, when there is one.
                      required:
                      - namespace
                      - name
                      - uid
                      - specDigest
                      - reservationRef
                      properties:
                        namespace:
                          type: string
                          description: Namespace of the RecordWithdrawalWaiver.
                        name:
                          type: string
                          description: Name of the RecordWithdrawalWaiver.
                        uid:
                          type: string
                          description: UID of the RecordWithdrawalWaiver.
                        specDigest:
                          type: string
                          description: Digest of the claim's spec that it waives.
                          pattern: ^sha256:[0-9a-f]{64}$
                        reservationRef:
                          type: object
                          description: What holds the address until its release.
                          required:
                          - group
                          - kind
                          - name
                          - uid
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
            - rule: has(self.part) == has(oldSelf.part)
              message: part is immutable
          status:
            type: object
            description: What is so, written by controllers.
            properties:
              observedGeneration:
                type: integer
                description: Generation of this part that was judged.
                minimum: 0
              conditions:
                type: array
                description: What is so, one entry for each condition type.
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: One `metav1.Condition`.
                  required:
                  - reason
                  - status
                  - type
                  properties:
                    type:
                      type: string
                      description: What the condition speaks of, in CamelCase.
                    status:
                      type: string
                      description: True, False or Unknown.
                      enum: &id002
                      - 'True'
                      - 'False'
                      - Unknown
                    observedGeneration:
                      type: integer
                      description: Generation of the object that the condition was decided for.
                      minimum: 0
                    lastTransitionTime:
                      type: string
                      format: date-time
                      description: When the status last changed (RFC 3339).
                    reason:
                      type: string
                      description: Why, as one CamelCase word for programs.
                    message:
                      type: string
                      description: Why, as a sentence for people.
                      maxLength: 32768
              provider:
                type: object
                description: Provider's notes about the whole zone.
                properties:
                  state:
                    type: object
                    description: Private notes of the provider's controller.
                    x-kubernetes-preserve-unknown-fields: true
              zone:
                type: object
                description: Result for the zone, on part 0 only.
                properties:
                  conditions:
                    type: array
                    description: What is so, one entry for each condition type.
                    x-kubernetes-list-map-keys:
                    - type
                    x-kubernetes-list-type: map
                    items:
                      type: object
                      description: One `metav1.Condition`.
                      required:
                      - reason
                      - status
                      - type
                      properties:
                        type:
                          type: string
                          description: What the condition speaks of, in CamelCase.
                        status:
                          type: string
                          description: True, False or Unknown.
                          enum: *id002
                        observedGeneration:
                          type: integer
                          description: Generation of the object that the condition was decided for.
                          minimum: 0
                        lastTransitionTime:
                          type: string
                          format: date-time
                          description: When the status last changed (RFC 3339).
                        reason:
                          type: string
                          description: Why, as one CamelCase word for programs.
                        message:
                          type: string
                          description: Why, as a sentence for people.
                          maxLength: 32768
                  nameServers:
                    type: array
                    description: Names of the zone's authoritative servers.
                    x-kubernetes-list-type: set
                    items:
                      type: string
                  provider:
                    type: object
                    description: Provider's facts about the zone.
                    properties:
                      data:
                        type: object
                        description: Public facts, projected to the claim.
                        x-kubernetes-preserve-unknown-fields: true
                      state:
                        type: object
                        description: Private notes of the provider's controller.
                        x-kubernetes-preserve-unknown-fields: true
              recordSets:
                type: array
                description: Results for the record sets of this part.
                x-kubernetes-list-map-keys:
                - recordSetNamespace
                - recordSetName
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: The provider's result for one record set.
                  required:
                  - observedGeneration
                  - recordSetName
                  - recordSetNamespace
                  properties:
                    recordSetNamespace:
                      type: string
                      description: Namespace of the RecordSet.
                    recordSetName:
                      type: string
                      description: Name of the RecordSet.
                    observedGeneration:
                      type: integer
                      description: Generation of the composed item that was judged.
                      minimum: 0
                    conditions:
                      type: array
                      description: What is so, one entry for each condition type.
                      x-kubernetes-list-map-keys:
                      - type
                      x-kubernetes-list-type: map
                      items:
                        type: object
                        description: One `metav1.Condition`.
                        required:
                        - reason
                        - status
                        - type
                        properties:
                          type:
                            type: string
                            description: What the condition speaks of, in CamelCase.
                          status:
                            type: string
                            description: True, False or Unknown.
                            enum: *id002
                          observedGeneration:
                            type: integer
                            description: Generation of the object that the condition was decided for.
                            minimum: 0
                          lastTransitionTime:
                            type: string
                            format: date-time
                            description: When the status last changed (RFC 3339).
                          reason:
                            type: string
                            description: Why, as one CamelCase word for programs.
                          message:
                            type: string
                            description: Why, as a sentence for people.
                            maxLength: 32768
                    provider:
                      type: object
                      description: Provider's facts about the records.
                      properties:
                        data:
                          type: object
                          description: Public facts, projected to the claim.
                          x-kubernetes-preserve-unknown-fields: true
                        state:
                          type: object
                          description: Private notes of the provider's controller.
                          x-kubernetes-preserve-unknown-fields: true
              withdrawals:
                type: array
                description: Results for the withdrawals, on part 0 only.
                x-kubernetes-list-map-keys:
                - claimNamespace
                - claimName
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: The provider's result for one withdrawal.
                  required:
                  - claimGeneration
                  - claimName
                  - claimNamespace
                  - claimUID
                  - zoneClass
                  properties:
                    claimNamespace:
                      type: string
                      description: Namespace of the RecordWithdrawal.
                    claimName:
                      type: string
                      description: Name of the RecordWithdrawal.
                    claimUID:
                      type: string
                      description: UID of the RecordWithdrawal.
                    claimGeneration:
                      type: integer
                      description: Generation of the RecordWithdrawal that was observed.
                      minimum: 0
                    zoneClass:
                      type: object
                      description: The ZoneClass that the observation was made under.
                      required:
                      - uid
                      - generation
                      properties:
                        uid:
                          type: string
                          description: UID of the ZoneClass.
                        generation:
                          type: integer
                          description: Generation of the ZoneClass.
                          minimum: 0
                    waiver:
                      type: object
                      description: The waiver that was taken into account.
                      required:
                      - namespace
                      - name
                      - uid
                      - specDigest
                      - reservationRef
                      properties:
                        namespace:
                          type: string
                          description: Namespace of the RecordWithdrawalWaiver.
                        name:
                          type: string
                          description: Name of the RecordWithdrawalWaiver.
                        uid:
                          type: string
                          description: UID of the RecordWithdrawalWaiver.
                        specDigest:
                          type: string
                          description: Digest of the claim's spec that it waives.
                          pattern: ^sha256:[0-9a-f]{64}$
                        reservationRef:
                          type: object
                          description: What holds the address until its release.
                          required:
                          - group
                          - kind
                          - name
                          - uid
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
                    conditions:
                      type: array
                      description: What is so, one entry for each condition type.
                      x-kubernetes-list-map-keys:
                      - type
                      x-kubernetes-list-type: map
                      items:
                        type: object
                        description: One `metav1.Condition`.
                        required:
                        - reason
                        - status
                        - type
                        properties:
                          type:
                            type: string
                            description: What the condition speaks of, in CamelCase.
                          status:
                            type: string
                            description: True, False or Unknown.
                            enum: *id002
                          observedGeneration:
                            type: integer
                            description: Generation of the object that the condition was decided for.
                            minimum: 0
                          lastTransitionTime:
                            type: string
                            format: date-time
                            description: When the status last changed (RFC 3339).
                          reason:
                            type: string
                            description: Why, as one CamelCase word for programs.
                          message:
                            type: string
                            description: Why, as a sentence for people.
                            maxLength: 32768
                    provider:
                      type: object
                      description: What the provider saw.
                      properties:
                        data:
                          type: object
                          description: Public evidence, projected to the claim.
                          x-kubernetes-preserve-unknown-fields: true
                        state:
                          type: object
                          description: Private notes of the provider's controller.
                          x-kubernetes-preserve-unknown-fields: true
    additionalPrinterColumns:
    - name: Domain
      type: string
      jsonPath: .spec.zone.domainName
    - name: Provider
      type: string
      jsonPath: .spec.provider.name
    - name: Part
      type: integer
      jsonPath: .spec.part
    - name: Programmed
      type: string
      jsonPath: .status.conditions[?(@.type=="Programmed")].status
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
