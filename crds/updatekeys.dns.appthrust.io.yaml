apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: updatekeys.dns.appthrust.io
spec:
  group: dns.appthrust.io
  names:
    kind: UpdateKey
    listKind: UpdateKeyList
    plural: updatekeys
    singular: updatekey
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
        description: UpdateKey lets the holder of a TSIG key change records with dynamic updates (RFC 2136). The TSIG name
          is NAME.NAMESPACE.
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
            description: Desired state of the UpdateKey.
            required:
            - zoneRef
            - secretRef
            - names
            - types
            properties:
              zoneRef:
                type: object
                description: Zone that the key can update.
                required:
                - name
                properties:
                  namespace:
                    type: string
                    description: Namespace of the referenced object. Defaults to the local namespace.
                  name:
                    type: string
                    description: Name of the referenced object.
              secretRef:
                type: object
                description: Secret in the same namespace that contains the TSIG secret.
                required:
                - name
                properties:
                  name:
                    type: string
                    description: Name of the Secret.
                    maxLength: 253
                    pattern: ^[a-z0-9][a-z0-9.-]*$
                  key:
                    type: string
                    description: Entry that contains the base64 text of at least 16 random bytes.
                    default: secret
              partOf:
                type: string
                description: Name of an UpdateKey in the same namespace with the same secretRef. Clients of that key can also
                  use this one, so that one credential covers several zones.
                maxLength: 253
              algorithm:
                type: string
                description: TSIG algorithm.
                enum:
                - hmac-sha256
                - hmac-sha384
                - hmac-sha512
                default: hmac-sha256
              names:
                type: array
                description: Allowed names, relative to the zone. @ is the apex, and * matches any characters, including dots.
                minItems: 1
                maxItems: 64
                x-kubernetes-list-type: atomic
                items:
                  type: string
                  maxLength: 253
                  pattern: ^(@|[a-z0-9_*/\\-]+([.][a-z0-9_*/-]+)*)$
              types:
                type: array
                description: Allowed record types, or * for all types.
                minItems: 1
                maxItems: 128
                x-kubernetes-list-type: atomic
                items:
                  type: string
                  pattern: ^([*]|A|AAAA|TXT|CNAME|MX|CAA|NS|SRV|PTR|HTTPS|SVCB|DS|TLSA|SSHFP|NAPTR|DNAME|A6|AFSDB|AMTRELAY|APL|AVC|BRID|CDNSKEY|CDS|CERT|CSYNC|DHCID|DLV|DNSKEY|DSYNC|EUI48|EUI64|GPOS|HHIT|HINFO|HIP|IPSECKEY|ISDN|KEY|KX|L32|L64|LOC|LP|MB|MG|MINFO|MR|NID|NINFO|NSAP|NULL|OPENPGPKEY|PX|RESINFO|RP|RT|SMIMEA|SPF|TA|URI|WALLET|WKS|X25|TYPE[1-9][0-9]*)$
              maxRecords:
                type: integer
                description: Maximum number of records that the key can have in the zone.
                default: 1000
                minimum: 0
                maximum: 10000
              requestsPerSecond:
                type: integer
                description: Sustained request rate. A burst can be ten times as large.
                default: 20
                minimum: 1
                maximum: 1000
              challengeLifetimeSeconds:
                type: integer
                description: Time until an _acme-challenge TXT record is deleted. 0 disables expiry. If unset, it is 3600
                  for a key whose names all start with _acme-challenge, and 0 for any other key.
                minimum: 0
                maximum: 2147483647
              proxied:
                type: boolean
                description: Whether Cloudflare proxies the A, AAAA and CNAME records that the key writes. If unset, a name
                  keeps its setting, and a new name with the target of a proxied wildcard is proxied.
              adopt:
                type: boolean
                description: Whether updates can take over RecordSets of this namespace, except those of a source or a GitOps
                  tool.
                default: false
              respondWhen:
                type: string
                description: 'When an update is answered: once every name server serves it, or once it is checked and stored
                  durably.'
                enum:
                - Served
                - Stored
                default: Served
              dyndns:
                type: object
                description: If set, the key also accepts address updates with the dyndns2 protocol.
                properties:
                  passwordKey:
                    type: string
                    description: Entry of the key's Secret that contains the password, of at least 16 characters.
                    default: password
                  ttl:
                    type: integer
                    description: TTL in seconds of a new record. An existing one keeps its TTL.
                    default: 60
                    minimum: 1
                    maximum: 2147483647
              powerdns:
                type: object
                description: If set, the key can also use the PowerDNS-compatible HTTP API.
                properties:
                  passwordKey:
                    type: string
                    description: Entry of the key's Secret that contains the password, of at least 16 characters.
                    default: api-password
          status:
            type: object
            description: Observed state of the UpdateKey. Written by controllers.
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
              recentUpdates:
                type: array
                description: Latest updates, used to detect replays after a restart.
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: A recent dynamic update, stored so that a replay is not applied again.
                  required:
                  - signedAt
                  - digest
                  properties:
                    signedAt:
                      type: integer
                      description: Unix time of the signature.
                    digest:
                      type: string
                      description: Digest of the signature.
                    unconfirmed:
                      type: boolean
                      description: Whether the update is not known to have succeeded.
            default:
              observedGeneration: 0
    additionalPrinterColumns:
    - name: Zone
      type: string
      jsonPath: .spec.zoneRef.name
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
    selectableFields:
    - jsonPath: .spec.zoneRef.name
    subresources:
      status: {}
