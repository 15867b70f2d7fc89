apiVersion: dns.appthrust.io/v1alpha1
kind: Provider
metadata:
  name: rfc2136.dns.appthrust.io
spec:
  display:
    name: RFC 2136
    description: Manages records in existing zones of a DNS server with signed dynamic updates.
  versions:
  - name: v1alpha1
    served: true
    storage: true
    identity:
      resource:
        group: rfc2136.dns.appthrust.io
        kind: RFC2136Identity
    zoneClass:
      validationRules:
      - rule: '!(has(self.spec.parameters) && has(self.spec.parameters.ownership) && has(self.spec.parameters.ownership.mode)
          && self.spec.parameters.ownership.mode == ''Snapshot'') || has(self.spec.parameters.ownership.ownerID)'
        message: 'spec.parameters.ownership.ownerID: is required when mode is Snapshot'
      schemas:
        parameters:
          openAPIV3Schema:
            type: object
            description: Settings of an RFC 2136 ZoneClass.
            properties:
              recordDeletionPolicy:
                type: string
                description: Whether to Delete (the default) or Retain the records of a RecordSet that is deleted. With Retain,
                  records are only created, updated and replaced.
                enum:
                - Delete
                - Retain
                default: Delete
              nameServers:
                type: array
                description: Servers that must answer with a record before it is Programmed, each an IP address or host name
                  with an optional :port. Defaults to the identity's server.
                maxItems: 32
                x-kubernetes-list-type: atomic
                items:
                  type: string
              ownership:
                type: object
                description: Record ownership tracking for zones with several writers. Disabled by default.
                properties:
                  mode:
                    type: string
                    description: Snapshot stores record ownership in TXT records in the zone. Disabled turns tracking off.
                    enum:
                    - Disabled
                    - Snapshot
                    default: Disabled
                  ownerID:
                    type: string
                    description: Owner name, unique among the zone's writers. Required when mode is Snapshot.
                    maxLength: 63
                    pattern: ^[ -+\--<>-~]+$
              importRegistries:
                type: array
                description: external-dns instances whose records a Zone takes over when it first connects.
                maxItems: 16
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: The TXT registry of one external-dns instance.
                  required:
                  - ownerID
                  properties:
                    ownerID:
                      type: string
                      description: The instance's --txt-owner-id.
                      minLength: 1
                      maxLength: 255
                    txtPrefix:
                      type: string
                      description: The instance's --txt-prefix.
                      maxLength: 253
                    txtSuffix:
                      type: string
                      description: The instance's --txt-suffix.
                      maxLength: 253
                    txtWildcardReplacement:
                      type: string
                      description: The instance's --txt-wildcard-replacement.
                      maxLength: 63
                    repeatTokens:
                      type: array
                      description: Set by the trial after a rollback. When they change, each Zone imports once more.
                      maxItems: 1000
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        maxLength: 64
    zone:
      schemas:
        adoption:
          openAPIV3Schema:
            type: object
            description: Must be empty. The domain identifies the zone.
            properties: {}
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of the zone.
            properties:
              cds:
                type: array
                description: DS records that the zone asks its parent to have, or 0 0 0 00 for none. If absent, the parent
                  keeps those that it has.
                maxItems: 16
                items:
                  type: string
                  description: Key tag, algorithm, digest type and digest.
              dnskeys:
                type: array
                description: DNSKEY set of a signed zone. The zone moves only to a place that reports the same.
                maxItems: 16
                items:
                  type: string
                  description: Key tag, algorithm and SHA-256 digest of the rdata.
              glue:
                type: array
                description: Addresses of the name servers that are inside the zone, for its parent.
                maxItems: 64
                items:
                  type: string
                  description: A name and an address, with a space between.
              hasPublicNameServers:
                type: boolean
                description: Ignored. Only releases before 0.4.0 set it.
      alwaysAdopts: true
    recordSet:
      validationRules:
      - rule: '!has(self.spec.options) || !has(self.spec.options.routing) || self.spec.type in [''A'', ''AAAA'', ''CNAME'']'
        message: spec.options.routing requires type A, AAAA or CNAME.
      - rule: '!has(self.spec.options) || !has(self.spec.options.routing) || !has(self.spec.options.routing.backup) || has(self.spec.options.routing.healthCheck)'
        message: spec.options.routing.backup requires healthCheck.
      - rule: '!has(self.spec.options) || !has(self.spec.options.routing) || !has(self.spec.options.routing.healthCheck) ||
          has(self.spec.a) || has(self.spec.aaaa) || has(self.spec.cname)'
        message: spec.options.routing.healthCheck requires addresses or a CNAME target, not an alias.
      - rule: '!has(self.spec.options) || !has(self.spec.options.routing) || !has(self.spec.options.routing.healthCheck) ||
          self.spec.options.routing.healthCheck.protocol != ''TCP'' || (has(self.spec.options.routing.healthCheck.port) &&
          !has(self.spec.options.routing.healthCheck.path) && !has(self.spec.options.routing.healthCheck.host))'
        message: 'spec.options.routing.healthCheck: TCP requires a port, and takes no path or host.'
      - rule: '!has(self.spec.options) || !has(self.spec.options.routing) || !has(self.spec.options.routing.healthCheck) ||
          self.spec.options.routing.healthCheck.protocol != ''TCP'' || !has(self.spec.options.routing.healthCheck.expectedStatuses)'
        message: spec.options.routing.healthCheck.expectedStatuses requires HTTP or HTTPS.
      supportedTypes:
      - A
      - AAAA
      - TXT
      - CNAME
      - MX
      - CAA
      - NS
      extendedTypes:
      - '*'
      escapedNames: true
      schemas:
        options:
          openAPIV3Schema:
            type: object
            description: Options of the RecordSet.
            properties:
              routing:
                type: object
                description: Health checks and failover.
                properties:
                  healthCheck:
                    type: object
                    description: Check that the manager runs. Unhealthy values are left out of answers.
                    required:
                    - protocol
                    properties:
                      protocol:
                        type: string
                        description: HTTP and HTTPS send a GET and check the status. TCP only connects.
                        enum:
                        - HTTP
                        - HTTPS
                        - TCP
                      port:
                        type: integer
                        description: Port to connect to. Defaults to 80 or 443. Required for TCP.
                        minimum: 1
                        maximum: 65535
                      path:
                        type: string
                        description: Path and query to request. Defaults to /.
                        maxLength: 255
                        pattern: ^/[!-~]*$
                      host:
                        type: string
                        description: Host header and TLS server name. Defaults to the value that is checked.
                        maxLength: 253
                        pattern: ^[a-z0-9_]([a-z0-9_.-]*[a-z0-9])?$
                      expectedStatuses:
                        type: array
                        description: HTTP status codes of a healthy server. Defaults to all from 200 to 399.
                        minItems: 1
                        maxItems: 16
                        x-kubernetes-list-type: atomic
                        items:
                          type: integer
                          description: An HTTP status code.
                          minimum: 200
                          maximum: 599
                      intervalSeconds:
                        type: integer
                        description: Seconds between two checks of a value.
                        default: 10
                        minimum: 1
                        maximum: 3600
                      timeoutSeconds:
                        type: integer
                        description: Seconds after which a check fails. The interval limits it too.
                        default: 5
                        minimum: 1
                        maximum: 30
                      failureThreshold:
                        type: integer
                        description: Consecutive failures after which a value is unhealthy.
                        default: 3
                        minimum: 1
                        maximum: 10
                      successThreshold:
                        type: integer
                        description: Consecutive successes after which an unhealthy value is healthy again.
                        default: 3
                        minimum: 1
                        maximum: 10
                  backup:
                    type: array
                    description: Values to answer with while all others are unhealthy. Requires healthCheck.
                    minItems: 1
                    maxItems: 32
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
                      description: An address or a CNAME target.
                      maxLength: 253
        adoption:
          openAPIV3Schema:
            type: object
            description: Adoption of an existing record set.
            properties:
              enabled:
                type: boolean
                description: Whether to adopt an existing record set with the same name, type, TTL and values.
                default: false
              match:
                type: string
                description: Exact (the default) requires an identical record set. Targets adopts and updates one whose values
                  or alias target the RecordSet keeps, and creates one that is absent. Any also replaces other values.
                enum:
                - Exact
                - Targets
                - Any
                default: Exact
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of the records.
            properties:
              adoptionOutcome:
                type: object
                description: Set if the adoption has created or changed records.
                properties:
                  created:
                    type: boolean
                    description: Whether there were no records to adopt.
                    default: false
                  ttl:
                    type: integer
                    description: TTL in seconds before the adoption changed the records.
                    minimum: 0
                  values:
                    type: array
                    description: Values before that change, if the provider can report them.
                    items:
                      type: string
              ttlAdjustment:
                type: object
                description: Set if the service has changed the TTL.
                required:
                - requested
                - published
                properties:
                  requested:
                    type: integer
                    description: TTL in seconds that was asked for.
                    minimum: 1
                    maximum: 2147483647
                  published:
                    type: integer
                    description: TTL in seconds that the service uses instead.
                    minimum: 0
                    maximum: 2147483647
                  shared:
                    type: boolean
                    description: True if the TTL is that of other writers' members of the routing policy.
              health:
                type: array
                description: Health of each value, if it has a health check.
                items:
                  type: object
                  description: The health of one value.
                  required:
                  - value
                  - state
                  - served
                  properties:
                    value:
                      type: string
                      description: Address or CNAME target.
                    state:
                      type: string
                      description: Healthy, Unhealthy, Unknown if the manager cannot tell, Pending before the first result,
                        or NotChecked if checks are denied.
                      enum:
                      - Healthy
                      - Unhealthy
                      - Unknown
                      - Pending
                      - NotChecked
                    served:
                      type: boolean
                      description: Whether the value is selected for answers.
                    backup:
                      type: boolean
                      description: Whether the value is a backup.
                    message:
                      type: string
                      description: Why the value is Unhealthy, Unknown or NotChecked.
    zoneUnit:
      parts: true
      atomicReplacement: true
      places: true
      keepRecords: true
