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
        description: ZoneUnit combines a Zone and its accepted RecordSets into the desired state for a provider, and records
          the provider's results. Only controllers write it.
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
            description: Desired state of the ZoneUnit.
            required:
            - provider
            - zone
            properties:
              provider:
                type: object
                description: Provider and its storage version.
                required:
                - name
                - version
                properties:
                  name:
                    type: string
                    description: Name of the Provider, such as hosted.dns.appthrust.io.
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: is immutable; to change it, create a new object and delete this one
                  version:
                    type: string
                    description: Served version of the Provider, such as v1alpha1.
              zone:
                type: object
                description: Desired state of the zone.
                required:
                - ref
                - observedGeneration
                - domainName
                - zoneClassRef
                properties:
                  ref:
                    type: object
                    description: Zone that this ZoneUnit belongs to.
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
                      message: is immutable; to change it, create a new object and delete this one
                  observedGeneration:
                    type: integer
                    description: Generation of the Zone that this entry is based on.
                    minimum: 0
                  domainName:
                    type: string
                    description: Domain name of the zone.
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: is immutable; to change it, create a new object and delete this one
                  zoneClassRef:
                    type: object
                    description: ZoneClass that the zone uses.
                    required: *id001
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the object.
                      name:
                        type: string
                        description: Name of the object.
                  controllerName:
                    type: string
                    description: Controller of the ZoneClass when the zone was created. No other controller may manage it.
                  serverGroup:
                    type: string
                    description: Server group of the ZoneClass when the zone was created, unless it is the default group.
                  adoption:
                    type: object
                    description: Existing zone to adopt, in the Provider's storage version.
                    x-kubernetes-preserve-unknown-fields: true
                  parentRefs:
                    type: array
                    description: Zones that enclosed this zone when it was first accepted. Only they can revoke consent to
                      it.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A reference to an object by namespace and name.
                      required: *id001
                      properties:
                        namespace:
                          type: string
                          description: Namespace of the object.
                        name:
                          type: string
                          description: Name of the object.
                  deletionProtection:
                    type: boolean
                    description: Setting of the ZoneClass, which stays in effect if the ZoneClass is deleted.
                  movedFrom:
                    type: object
                    description: Terminating Zone in another namespace whose owner passed the domain, and its DNSSEC keys,
                      to this zone. Set until the move is complete.
                    required: *id001
                    properties:
                      namespace:
                        type: string
                        description: Namespace of the object.
                      name:
                        type: string
                        description: Name of the object.
                  replaces:
                    type: array
                    description: Zones whose domain this zone has taken over, or waits to. It becomes the parent of their
                      children.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A reference to an object by namespace and name.
                      required: *id001
                      properties:
                        namespace:
                          type: string
                          description: Namespace of the object.
                        name:
                          type: string
                          description: Name of the object.
                  secondary:
                    type: object
                    description: Source of a secondary zone.
                    required:
                    - primaries
                    properties:
                      primaries:
                        type: array
                        description: IP addresses, with an optional port, that are tried in order. The ZoneClass must allow
                          them.
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                      tsigSecretRef:
                        type: object
                        description: TSIG key that signs the requests to the primaries (RFC 8945).
                        required:
                        - name
                        properties:
                          name:
                            type: string
                            description: Name of the Secret, in the Zone's namespace.
                          revision:
                            type: string
                            description: Any text. The Secret is read for each refresh, and changing this starts one at once.
                      retransfer:
                        type: string
                        description: Change this value, for example to the current time, to transfer the whole zone again
                          even if the primary's serial has not increased.
                        maxLength: 64
                      refresh:
                        type: string
                        description: Change this value, for example to the current time, to ask the primary for its serial
                          now, and to transfer the zone if that is newer.
                        maxLength: 64
                      forceConversion:
                        type: boolean
                        description: Stop transferring and publish the RecordSets, even if that drops transferred records.
                  catalog:
                    type: boolean
                    description: Whether this is the catalog zone of its ZoneClass.
                  frozen:
                    type: boolean
                    description: Set on part 0 of a secondary or catalog zone whose Zone is rejected, missing or terminating.
                      The provider leaves the zone's content unchanged.
                  awaits:
                    type: string
                    description: Set on a new hosted zone that must not answer yet, because it lacks Names of its parent or
                      the Delegation in a signed one. It has no effect on a zone that is served.
                    enum:
                    - Names
                    - Delegation
                  keepRecords:
                    type: boolean
                    description: Set on part 0 just before it is deleted, if the zone and its records must stay at the provider
                      whatever the deletion policies are.
                  sourceHostnames:
                    type: object
                    description: The Zone's spec.sources.hostnames. Other names are not imported from external-dns.
                    properties:
                      include:
                        type: array
                        description: Patterns of the hostnames to publish. Defaults to all.
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                      exclude:
                        type: array
                        description: Patterns of the hostnames to leave out, even if included.
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                  takeovers:
                    type: array
                    description: The Zone's spec.takeovers. Set only on part 0.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A hostname whose existing addresses, aliases or CNAME at the provider a namespace may replace.
                      required:
                      - name
                      - namespace
                      properties:
                        name:
                          type: string
                          description: Name relative to the zone, such as www or @. This is not a pattern.
                        namespace:
                          type: string
                          description: Namespace whose request replaces the records. It still needs a grant for the name.
                  removeOrphans:
                    type: string
                    description: If this equals status.zone.ownership.removalToken, the provider deletes the listed orphans.
                  place:
                    type: integer
                    description: Set after a Zone's first place. ZoneUnits of different places are separate zones.
                    minimum: 1
                  standby:
                    type: boolean
                    description: Whether the Zone is moving, and this place has a copy of the active place's items.
              part:
                type: integer
                description: Part number. Always 0, unless the Provider sets zoneUnit.parts.
                default: 0
                minimum: 0
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              parts:
                type: array
                description: Numbers of the zone's other parts. Set only on part 0.
                x-kubernetes-list-type: set
                items:
                  type: integer
              recordSets:
                type: array
                description: Record sets assigned to this part.
                x-kubernetes-list-map-keys:
                - recordSetNamespace
                - recordSetName
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: The desired state of one record set, copied from an accepted RecordSet.
                  required:
                  - name
                  - observedGeneration
                  - recordSetName
                  - recordSetNamespace
                  - type
                  properties:
                    a:
                      type: object
                      description: Record data for type A.
                      required:
                      - addresses
                      properties:
                        addresses:
                          type: array
                          description: Unique IPv4 addresses in dotted decimal form.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                    aaaa:
                      type: object
                      description: Record data for type AAAA.
                      required:
                      - addresses
                      properties:
                        addresses:
                          type: array
                          description: Unique IPv6 addresses. Different notations of one address count as duplicates.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                    txt:
                      type: object
                      description: Record data for type TXT.
                      required:
                      - values
                      properties:
                        values:
                          type: array
                          description: Unquoted values of 1 to 4000 octets. Values over 255 octets are split into multiple
                            strings automatically.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                    cname:
                      type: object
                      description: Record data for type CNAME.
                      required:
                      - target
                      properties:
                        target:
                          type: string
                          description: 'The target of the alias: an absolute, lowercase name without a trailing dot.'
                    mx:
                      type: object
                      description: Record data for type MX.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: MX records. Each pair of preference and exchange must be unique.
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
                                description: Priority of this mail server. Lower values are tried first.
                                minimum: 0
                                maximum: 65535
                              exchange:
                                type: string
                                description: Host name of the mail server. A single record with "." and preference 0 disables
                                  mail (RFC 7505).
                    caa:
                      type: object
                      description: Record data for type CAA.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: CAA records. Each combination of flags, tag and value must be unique.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A Certification Authority Authorization record (RFC 8659).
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
                      description: Record data for type NS, which delegates a child zone.
                      required:
                      - nameServers
                      properties:
                        nameServers:
                          type: array
                          description: 'Host names of the child zone''s name servers: absolute, lowercase, no trailing dot.'
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                    srv:
                      type: object
                      description: Record data for type SRV.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A service location (RFC 2782).
                            required:
                            - priority
                            - weight
                            - port
                            - target
                            properties:
                              priority:
                                type: integer
                                description: Lower values are tried first.
                                minimum: 0
                                maximum: 65535
                              weight:
                                type: integer
                                description: Share of traffic among records of equal priority.
                                minimum: 0
                                maximum: 65535
                              port:
                                type: integer
                                description: Port of the service.
                                minimum: 0
                                maximum: 65535
                              target:
                                type: string
                                description: Host name without a trailing dot, or "." if the service is unavailable.
                    ptr:
                      type: object
                      description: Record data for type PTR.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A pointer to another name (RFC 1035 section 3.3.12).
                            required:
                            - target
                            properties:
                              target:
                                type: string
                                description: Absolute, lowercase name without a trailing dot.
                    https:
                      type: object
                      description: Record data for type HTTPS.
                      required: &id002
                      - records
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A service binding (RFC 9460).
                            required: &id003
                            - priority
                            - target
                            properties:
                              priority:
                                type: integer
                                description: Lower values are tried first. 0 makes the record an alias.
                                minimum: 0
                                maximum: 65535
                              target:
                                type: string
                                description: Host name without a trailing dot, or "." for the name of the record.
                              params:
                                type: string
                                description: Parameters in zone file syntax, such as alpn=h2,h3 port=8443.
                    svcb:
                      type: object
                      description: Record data for type SVCB.
                      required: *id002
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A service binding (RFC 9460).
                            required: *id003
                            properties:
                              priority:
                                type: integer
                                description: Lower values are tried first. 0 makes the record an alias.
                                minimum: 0
                                maximum: 65535
                              target:
                                type: string
                                description: Host name without a trailing dot, or "." for the name of the record.
                              params:
                                type: string
                                description: Parameters in zone file syntax, such as alpn=h2,h3 port=8443.
                    ds:
                      type: object
                      description: Record data for type DS.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: The digest of a child zone's key (RFC 4034 section 5).
                            required:
                            - keyTag
                            - algorithm
                            - digestType
                            - digest
                            properties:
                              keyTag:
                                type: integer
                                description: Tag of the key.
                                minimum: 0
                                maximum: 65535
                              algorithm:
                                type: integer
                                description: DNSSEC algorithm number of the key.
                                minimum: 0
                                maximum: 255
                              digestType:
                                type: integer
                                description: Digest algorithm, such as 2 for SHA-256.
                                minimum: 0
                                maximum: 255
                              digest:
                                type: string
                                description: Digest in hexadecimal.
                    tlsa:
                      type: object
                      description: Record data for type TLSA.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A TLS certificate association (RFC 6698).
                            required:
                            - usage
                            - selector
                            - matchingType
                            - certificate
                            properties:
                              usage:
                                type: integer
                                description: Certificate usage, such as 3 for DANE-EE.
                                minimum: 0
                                maximum: 255
                              selector:
                                type: integer
                                description: Use 0 for the certificate, or 1 for its public key.
                                minimum: 0
                                maximum: 255
                              matchingType:
                                type: integer
                                description: Use 0 for the full data, 1 for SHA-256, or 2 for SHA-512.
                                minimum: 0
                                maximum: 255
                              certificate:
                                type: string
                                description: Certificate association data in hexadecimal.
                    sshfp:
                      type: object
                      description: Record data for type SSHFP.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: An SSH host key fingerprint (RFC 4255).
                            required:
                            - algorithm
                            - fingerprintType
                            - fingerprint
                            properties:
                              algorithm:
                                type: integer
                                description: Key algorithm, such as 4 for Ed25519.
                                minimum: 0
                                maximum: 255
                              fingerprintType:
                                type: integer
                                description: Use 1 for SHA-1, or 2 for SHA-256.
                                minimum: 0
                                maximum: 255
                              fingerprint:
                                type: string
                                description: Fingerprint in hexadecimal.
                    naptr:
                      type: object
                      description: Record data for type NAPTR.
                      required:
                      - records
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A naming authority pointer (RFC 3403).
                            required:
                            - order
                            - preference
                            - replacement
                            properties:
                              order:
                                type: integer
                                description: Lower values are processed first.
                                minimum: 0
                                maximum: 65535
                              preference:
                                type: integer
                                description: Priority among records of equal order.
                                minimum: 0
                                maximum: 65535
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
                      description: Records in zone file syntax, instead of a typed body. Names end with a dot. Not allowed
                        for A, AAAA, CNAME or NS.
                      minItems: 1
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    spelling:
                      type: array
                      description: Records of the CNAME, MX or NS body, in zone file syntax, with capital letters to serve.
                        Set by dynamic updates.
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
                    tenantNamespace:
                      type: string
                      description: Namespace whose record this is, if a controller wrote the RecordSet in another namespace.
                    observedGeneration:
                      type: integer
                      description: Generation of the RecordSet that this entry is based on.
                      minimum: 0
                    name:
                      type: string
                      description: Name relative to the zone.
                    type:
                      type: string
                      description: Record type.
                      maxLength: 16
                      pattern: ^(A|AAAA|TXT|CNAME|MX|CAA|NS|SRV|PTR|HTTPS|SVCB|DS|TLSA|SSHFP|NAPTR|DNAME|A6|AFSDB|AMTRELAY|APL|AVC|BRID|CDNSKEY|CDS|CERT|CSYNC|DHCID|DLV|DNSKEY|DSYNC|EUI48|EUI64|GPOS|HHIT|HINFO|HIP|IPSECKEY|ISDN|KEY|KX|L32|L64|LOC|LP|MB|MG|MINFO|MR|NID|NINFO|NSAP|NULL|OPENPGPKEY|PX|RESINFO|RP|RT|SMIMEA|SPF|TA|URI|WALLET|WKS|X25|TYPE[1-9][0-9]{0,4})$
                    ttl:
                      type: integer
                      description: Time to live in seconds.
                      minimum: 1
                      maximum: 2147483647
                    declared:
                      type: object
                      description: What the RecordSet declares, where the other fields do not show it.
                      properties:
                        ttl:
                          type: integer
                          description: TTL of the RecordSet, if the ZoneClass has a higher minimum. Providers ignore it.
                          minimum: 1
                          maximum: 2147483647
                        disabled:
                          type: boolean
                          description: Whether the records are being deleted because the RecordSet is disabled. Such a deletion
                            does not complete while the provider retains the records.
                        released:
                          type: boolean
                          description: Whether the source gave up the name, so that any tenant may take over retained records.
                        kept:
                          type: boolean
                          description: Whether a deletion leaves the records at the provider, which then no longer owns them.
                        http:
                          type: boolean
                          description: Whether the source serves HTTP, so that a new name inherits a wildcard's proxy.
                        proxy:
                          type: object
                          description: Proxy setting that the records had before they were disabled, or have at the other
                            place.
                          required:
                          - proxied
                          - reason
                          properties:
                            proxied:
                              type: boolean
                              description: Whether the records are proxied. Their TTL is then automatic.
                            reason:
                              type: string
                              description: 'Kept: the name had this setting. Wildcard: the name inherited the proxy. LeavesWildcard:
                                it did not. PrivateAddress: the proxy returns with a public address.'
                              enum:
                              - Kept
                              - Wildcard
                              - LeavesWildcard
                              - PrivateAddress
                            wildcard:
                              type: string
                              description: Proxied wildcard that covered the name when it was first published.
                        held:
                          type: object
                          description: Change that is not applied to this entry until it is confirmed.
                          required:
                          - uid
                          - generation
                          properties:
                            uid:
                              type: string
                              description: UID of the RecordSet.
                            generation:
                              type: integer
                              description: Generation of the RecordSet that has the change.
                              minimum: 0
                            deletedAt:
                              type: string
                              description: Time of the RecordSet's deletion. Not set for an edit.
                            action:
                              type: string
                              description: ID of the command or click that made the change.
                            guard:
                              type: object
                              description: Limit that blocked the change. Not set for deletion protection.
                              properties:
                                maxPercent:
                                  type: integer
                                  description: Maximum percentage (1 to 100) of programmed record sets that may be deleted
                                    or modified at once.
                                  default: 30
                                  minimum: 1
                                  maximum: 100
                                minRecords:
                                  type: integer
                                  description: Zones with fewer programmed record sets than this are not guarded.
                                  default: 10
                                  minimum: 0
                            replaced:
                              type: boolean
                              description: Whether the change also created a RecordSet with other records at this name.
                            fromSource:
                              type: boolean
                              description: Whether the RecordSet was generated for a source.
                    options:
                      type: object
                      description: Provider-specific options, in the Provider's storage version.
                      x-kubernetes-preserve-unknown-fields: true
                    adoption:
                      type: object
                      description: Existing records to adopt, in the Provider's storage version.
                      x-kubernetes-preserve-unknown-fields: true
                    mayAdopt:
                      type: boolean
                      description: Whether a grant lists this name and type for the tenant. The Zone's namespace needs none.
                    allowed:
                      type: boolean
                      description: Whether policy still allows the RecordSet. If false, the provider leaves the records unchanged.
                      default: true
                    deletionRequested:
                      type: boolean
                      description: Whether the provider must delete the records.
                      default: false
              withdrawals:
                type: array
                description: RecordWithdrawals to verify. Set only on part 0.
                x-kubernetes-list-map-keys:
                - claimNamespace
                - claimName
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: A RecordWithdrawal for the provider to verify.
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
                      description: Generation of the RecordWithdrawal that this entry is based on.
                      minimum: 0
                    name:
                      type: string
                      description: Name relative to the zone.
                    type:
                      type: string
                      description: 'Record type of the address: A or AAAA.'
                      enum:
                      - A
                      - AAAA
                    address:
                      type: string
                      description: IP address that the name must no longer resolve to.
                    allowed:
                      type: boolean
                      description: Whether the RecordWithdrawal is accepted. If false, it is not verified.
                      default: true
                    waiver:
                      type: object
                      description: Waiver that releases the address, if any.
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
                          description: Digest of the waived RecordWithdrawal's spec.
                          pattern: ^sha256:[0-9a-f]{64}$
                        reservationRef:
                          type: object
                          description: Object that reserves the address until it is released.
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
              message: part is immutable; to change it, create a new object and delete this one
          status:
            type: object
            description: Observed state of the ZoneUnit. Written by controllers.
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
                      enum: &id004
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
              provider:
                type: object
                description: Provider state for the entire zone.
                properties:
                  data:
                    type: object
                    description: Data that is stored, but not copied to the Zone.
                    x-kubernetes-preserve-unknown-fields: true
                  state:
                    type: object
                    description: Internal state of the provider's controller.
                    x-kubernetes-preserve-unknown-fields: true
              zone:
                type: object
                description: Result for the zone. Set only on part 0.
                properties:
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
                          enum: *id004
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
                  nameServers:
                    type: array
                    description: Names of the zone's authoritative servers.
                    x-kubernetes-list-type: set
                    items:
                      type: string
                  provider:
                    type: object
                    description: Provider-specific status of the zone.
                    properties:
                      data:
                        type: object
                        description: Data copied to the status of the Zone or RecordSet.
                        x-kubernetes-preserve-unknown-fields: true
                      state:
                        type: object
                        description: Internal state of the provider's controller.
                        x-kubernetes-preserve-unknown-fields: true
                  ownership:
                    type: object
                    description: Set if the zone tracks ownership.
                    required:
                    - ownerID
                    properties:
                      ownerID:
                        type: string
                        description: Owner ID under which the records are tracked.
                      problem:
                        type: object
                        description: Set while tracking does not work.
                        required:
                        - reason
                        - message
                        properties:
                          reason:
                            type: string
                            description: Kind of problem.
                            enum:
                            - WriteRefused
                            - NotStored
                            - SnapshotFull
                            - Unreadable
                            - CompetingHistories
                            - DuplicateOwner
                            - ProviderUnavailable
                          message:
                            type: string
                            description: The problem, what it blocks, and the fix.
                      orphanCount:
                        type: integer
                        description: Number of orphaned record sets, if there are any.
                        minimum: 1
                      orphans:
                        type: array
                        description: The first 100 orphaned record sets. Retained ones come last.
                        x-kubernetes-list-type: atomic
                        items:
                          type: object
                          description: Records with one name and type that the owner's snapshot lists, but that nothing declares.
                          required:
                          - name
                          - type
                          properties:
                            name:
                              type: string
                              description: Absolute name of the records.
                            type:
                              type: string
                              description: Record type.
                            values:
                              type: array
                              description: The first values, shortened for display.
                              x-kubernetes-list-type: atomic
                              items:
                                type: string
                            retained:
                              type: boolean
                              description: Whether recordDeletionPolicy Retain kept the records. A removal skips them.
                            shared:
                              type: boolean
                              description: Whether the record set also has values of another owner, and the provider cannot
                                safely remove only these values. A removal skips them.
                      removalToken:
                        type: string
                        description: Value that confirms the removal of exactly the listed orphans that are neither retained
                          nor shared.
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
                      description: Generation of the RecordSet that this result is based on.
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
                            enum: *id004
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
                    provider:
                      type: object
                      description: Provider-specific status of the records.
                      properties:
                        data:
                          type: object
                          description: Data copied to the status of the Zone or RecordSet.
                          x-kubernetes-preserve-unknown-fields: true
                        state:
                          type: object
                          description: Internal state of the provider's controller.
                          x-kubernetes-preserve-unknown-fields: true
                    deletionCompleted:
                      type: boolean
                      description: Whether the provider has finished the deletion that this generation of the item requests.
              withdrawals:
                type: array
                description: Results for the withdrawals. Set only on part 0.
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
                      description: Revision of the ZoneClass used for the verification.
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
                      description: Waiver that was applied, if any.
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
                          description: Digest of the waived RecordWithdrawal's spec.
                          pattern: ^sha256:[0-9a-f]{64}$
                        reservationRef:
                          type: object
                          description: Object that reserves the address until it is released.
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
                            enum: *id004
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
                    provider:
                      type: object
                      description: Provider-specific status.
                      properties:
                        data:
                          type: object
                          description: Verification evidence, copied to the RecordWithdrawal's status.
                          x-kubernetes-preserve-unknown-fields: true
                        state:
                          type: object
                          description: Internal state of the provider's controller.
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
    selectableFields:
    - jsonPath: .spec.zone.ref.name
    subresources:
      status: {}
