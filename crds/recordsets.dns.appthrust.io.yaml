apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: recordsets.dns.appthrust.io
spec:
  group: dns.appthrust.io
  names:
    kind: RecordSet
    listKind: RecordSetList
    plural: recordsets
    singular: recordset
    shortNames:
    - rrset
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
        description: RecordSet declares the DNS records of one name and type in a Zone.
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
            description: Desired state of the RecordSet.
            properties:
              a:
                type: object
                description: Record data for type A.
                properties:
                  addresses:
                    type: array
                    description: Unique IPv4 addresses in dotted decimal form.
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
              aaaa:
                type: object
                description: Record data for type AAAA.
                properties:
                  addresses:
                    type: array
                    description: Unique IPv6 addresses. Different notations of one address count as duplicates.
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
              txt:
                type: object
                description: Record data for type TXT.
                properties:
                  values:
                    type: array
                    description: Unquoted values of 1 to 4000 octets. Values over 255 octets are split into multiple strings
                      automatically.
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
              cname:
                type: object
                description: Record data for type CNAME.
                properties:
                  target:
                    type: string
                    description: 'The target of the alias: an absolute, lowercase name without a trailing dot.'
              mx:
                type: object
                description: Record data for type MX.
                properties:
                  records:
                    type: array
                    description: MX records. Each pair of preference and exchange must be unique.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: One mail exchange (RFC 1035 section 3.3.9).
                      properties:
                        preference:
                          type: integer
                          description: Priority of this mail server. Lower values are tried first.
                        exchange:
                          type: string
                          description: Host name of the mail server. A single record with "." and preference 0 disables mail
                            (RFC 7505).
              caa:
                type: object
                description: Record data for type CAA.
                properties:
                  records:
                    type: array
                    description: CAA records. Each combination of flags, tag and value must be unique.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A Certification Authority Authorization record (RFC 8659).
                      properties:
                        flags:
                          type: integer
                          description: Flags octet; 128 marks the property as critical.
                        tag:
                          type: string
                          description: Property tag of lowercase letters and digits, such as issue, issuewild or iodef.
                        value:
                          type: string
                          description: Property value, written without quotes.
              ns:
                type: object
                description: Record data for type NS, which delegates a child zone.
                properties:
                  nameServers:
                    type: array
                    description: 'Host names of the child zone''s name servers: absolute, lowercase, no trailing dot.'
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
              srv:
                type: object
                description: Record data for type SRV.
                properties:
                  records:
                    type: array
                    description: Unique records.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A service location (RFC 2782).
                      properties:
                        priority:
                          type: integer
                          description: Lower values are tried first.
                        weight:
                          type: integer
                          description: Share of traffic among records of equal priority.
                        port:
                          type: integer
                          description: Port of the service.
                        target:
                          type: string
                          description: Host name without a trailing dot, or "." if the service is unavailable.
              ptr:
                type: object
                description: Record data for type PTR.
                properties:
                  records:
                    type: array
                    description: Unique records.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A pointer to another name (RFC 1035 section 3.3.12).
                      properties:
                        target:
                          type: string
                          description: Absolute, lowercase name without a trailing dot.
              https:
                type: object
                description: Record data for type HTTPS.
                properties:
                  records:
                    type: array
                    description: Unique records.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A service binding (RFC 9460).
                      properties:
                        priority:
                          type: integer
                          description: Lower values are tried first. 0 makes the record an alias.
                        target:
                          type: string
                          description: Host name without a trailing dot, or "." for the name of the record.
                        params:
                          type: string
                          description: Parameters in zone file syntax, such as alpn=h2,h3 port=8443.
              svcb:
                type: object
                description: Record data for type SVCB.
                properties:
                  records:
                    type: array
                    description: Unique records.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A service binding (RFC 9460).
                      properties:
                        priority:
                          type: integer
                          description: Lower values are tried first. 0 makes the record an alias.
                        target:
                          type: string
                          description: Host name without a trailing dot, or "." for the name of the record.
                        params:
                          type: string
                          description: Parameters in zone file syntax, such as alpn=h2,h3 port=8443.
              ds:
                type: object
                description: Record data for type DS.
                properties:
                  records:
                    type: array
                    description: Unique records.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: The digest of a child zone's key (RFC 4034 section 5).
                      properties:
                        keyTag:
                          type: integer
                          description: Tag of the key.
                        algorithm:
                          type: integer
                          description: DNSSEC algorithm number of the key.
                        digestType:
                          type: integer
                          description: Digest algorithm, such as 2 for SHA-256.
                        digest:
                          type: string
                          description: Digest in hexadecimal.
              tlsa:
                type: object
                description: Record data for type TLSA.
                properties:
                  records:
                    type: array
                    description: Unique records.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A TLS certificate association (RFC 6698).
                      properties:
                        usage:
                          type: integer
                          description: Certificate usage, such as 3 for DANE-EE.
                        selector:
                          type: integer
                          description: Use 0 for the certificate, or 1 for its public key.
                        matchingType:
                          type: integer
                          description: Use 0 for the full data, 1 for SHA-256, or 2 for SHA-512.
                        certificate:
                          type: string
                          description: Certificate association data in hexadecimal.
              sshfp:
                type: object
                description: Record data for type SSHFP.
                properties:
                  records:
                    type: array
                    description: Unique records.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: An SSH host key fingerprint (RFC 4255).
                      properties:
                        algorithm:
                          type: integer
                          description: Key algorithm, such as 4 for Ed25519.
                        fingerprintType:
                          type: integer
                          description: Use 1 for SHA-1, or 2 for SHA-256.
                        fingerprint:
                          type: string
                          description: Fingerprint in hexadecimal.
              naptr:
                type: object
                description: Record data for type NAPTR.
                properties:
                  records:
                    type: array
                    description: Unique records.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A naming authority pointer (RFC 3403).
                      properties:
                        order:
                          type: integer
                          description: Lower values are processed first.
                        preference:
                          type: integer
                          description: Priority among records of equal order.
                        flags:
                          type: string
                          description: Flags, such as S or U.
                        service:
                          type: string
                          description: Service parameters, such as SIP+D2T.
                        regexp:
                          type: string
                          description: Substitution expression, without zone file escapes.
                        replacement:
                          type: string
                          description: Next name to query without a trailing dot, or "." for none.
              rdata:
                type: array
                description: Records in zone file syntax, instead of a typed body. Names end with a dot. Not allowed for A,
                  AAAA, CNAME or NS.
                x-kubernetes-list-type: atomic
                items:
                  type: string
              spelling:
                type: array
                description: Records of the CNAME, MX or NS body, in zone file syntax, with capital letters to serve. Set
                  by dynamic updates.
                x-kubernetes-list-type: atomic
                items:
                  type: string
              zoneRef:
                type: object
                description: Zone that contains the records. Immutable.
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
              type:
                type: string
                description: Record type, such as A, TXT, SRV or TYPE65280. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              name:
                type: string
                description: Lowercase name relative to the zone, such as www, * or *.apps. Use @ for the apex. A DNS-SD instance
                  has decimal escapes, as in my\032printer._ipp._tcp. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              ttl:
                type: integer
                description: Time to live in seconds.
              options:
                type: object
                description: Provider-specific options. The Provider defines the schema.
                x-kubernetes-preserve-unknown-fields: true
              adoption:
                type: object
                description: Existing records to adopt from the provider. The Provider defines the schema.
                x-kubernetes-preserve-unknown-fields: true
              disabled:
                type: boolean
                description: Whether to delete the records from DNS and free their name, while this object is kept.
            x-kubernetes-validations:
            - rule: has(self.zoneRef) == has(oldSelf.zoneRef)
              message: zoneRef is immutable; to change it, create a new object and delete this one
            - rule: has(self.provider) == has(oldSelf.provider)
              message: provider is immutable; to change it, create a new object and delete this one
            - rule: has(self.type) == has(oldSelf.type)
              message: type is immutable; to change it, create a new object and delete this one
            - rule: has(self.name) == has(oldSelf.name)
              message: name is immutable; to change it, create a new object and delete this one
          status:
            type: object
            description: Observed state of the RecordSet. Written by controllers.
            properties:
              observedGeneration:
                type: integer
                description: Generation that this status is based on.
                minimum: 0
              zone:
                type: object
                description: Zone that the record set belongs to.
                required:
                - ref
                properties:
                  ref:
                    type: object
                    description: Reference to the Zone.
                    required:
                    - namespace
                    - name
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the object.
                      name:
                        type: string
                        description: Name of the object.
              provider:
                type: object
                description: Provider-specific status of the records.
                properties:
                  name:
                    type: string
                    description: Provider that reports this status, if the zone has moved from spec.provider.
                  data:
                    type: object
                    description: Data reported by the provider. The Provider defines the schema.
                    x-kubernetes-preserve-unknown-fields: true
              ttl:
                type: integer
                description: Published TTL, if the ZoneClass or the provider has changed spec.ttl.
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
              cause:
                type: string
                description: Why Programmed is not True, if the provider can say more than the reason does.
                enum:
                - Queued
                - Submitted
                - TrackingBlocked
                - Shared
                - OtherOwner
              audit:
                type: object
                description: Why the records do not work. Absent if the audit has found nothing.
                properties:
                  observedGeneration:
                    type: integer
                    description: Generation that this status is based on.
                    minimum: 0
                  findings:
                    type: array
                    description: The findings, including dismissed ones.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A reason why published records do not work.
                      required:
                      - cause
                      - message
                      - fix
                      properties:
                        cause:
                          type: string
                          description: Kind of problem, such as TargetMissing.
                        message:
                          type: string
                          description: What is wrong.
                        fix:
                          type: string
                          description: How to repair it.
            default:
              observedGeneration: 0
            x-kubernetes-map-type: atomic
    additionalPrinterColumns:
    - name: Zone
      type: string
      jsonPath: .spec.zoneRef.name
    - name: Type
      type: string
      jsonPath: .spec.type
    - name: Record
      type: string
      jsonPath: .spec.name
    - name: Accepted
      type: string
      jsonPath: .status.conditions[?(@.type=="Accepted")].status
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
    selectableFields:
    - jsonPath: .spec.zoneRef.name
    - jsonPath: .spec.type
    - jsonPath: .spec.name
    subresources:
      status: {}
