apiVersion: dns.appthrust.io/v1alpha1
kind: Provider
metadata:
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
  name: route53.dns.appthrust.io
spec:
  display:
    name: Amazon Route 53
    description: Hosted zones and record sets in Amazon Route 53.
  versions:
  - name: v1alpha1
    served: true
    storage: true
    identity:
      resource:
        group: route53.dns.appthrust.io
        kind: Route53Identity
    zoneClass:
      validationRules:
      - rule: '!(has(self.spec.parameters) && has(self.spec.parameters.ownership) && has(self.spec.parameters.ownership.mode)
          && self.spec.parameters.ownership.mode == ''Snapshot'') || has(self.spec.parameters.ownership.ownerID)'
        message: 'spec.parameters.ownership.ownerID: is required when mode is Snapshot'
      - rule: '!has(self.spec.parameters) || self.spec.parameters.?recordDeletionPolicy.orValue('''') != ''Retain'' || self.spec.parameters.?zoneDeletionPolicy.orValue('''')
          != ''Delete'''
        message: 'spec.parameters.recordDeletionPolicy: must not be Retain when zoneDeletionPolicy is Delete'
      - rule: '!has(self.spec.parameters) || self.spec.parameters.?zoneType.orValue('''') != ''Private'' || (self.spec.parameters.?zoneCreationPolicy.orValue('''')
          != ''Create'' && self.spec.parameters.?zoneDeletionPolicy.orValue('''') != ''Delete'')'
        message: 'spec.parameters: private hosted zones can only be adopted. Remove zoneCreationPolicy and zoneDeletionPolicy.'
      schemas:
        parameters:
          openAPIV3Schema:
            type: object
            description: Settings of a Route 53 ZoneClass.
            properties:
              zoneType:
                type: string
                description: 'Public (the default) or Private. Private hosted zones are only adopted: dns-api neither creates
                  nor deletes them, and does not change their VPCs.'
                enum:
                - Public
                - Private
                default: Public
              zoneCreationPolicy:
                type: string
                description: Create (the default) creates a public hosted zone unless the Zone adopts one. Deny requires adoption.
                enum:
                - Create
                - Deny
                default: Create
              zoneDeletionPolicy:
                type: string
                description: Whether to Retain (the default) or Delete the hosted zone when its Zone is deleted.
                enum:
                - Delete
                - Retain
                default: Retain
              recordDeletionPolicy:
                type: string
                description: Whether to Delete (the default) or Retain the records of a RecordSet that is deleted. With Retain,
                  records are only created, updated and replaced.
                enum:
                - Delete
                - Retain
                default: Delete
              sameNameZonePolicy:
                type: string
                description: Whether to Deny (the default) or Allow creating a hosted zone when the account already has a
                  public one with the same name.
                enum:
                - Allow
                - Deny
                default: Deny
              tags:
                type: object
                description: Additional tags for the hosted zones that dns-api creates or adopts.
                additionalProperties:
                  type: string
                  description: Value of the tag with this key.
                  maxLength: 256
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
      validationRules:
      - rule: '!has(self.spec.adoption) || has(self.spec.adoption.hostedZoneId) != has(self.spec.adoption.byName)'
        message: 'spec.adoption: set either hostedZoneId or byName.'
      schemas:
        adoption:
          openAPIV3Schema:
            type: object
            description: An existing hosted zone to adopt. Set exactly one field.
            properties:
              hostedZoneId:
                type: string
                description: ID of the hosted zone to adopt, such as Z10219583PPQMV0U1KGN2, without a path or ARN prefix.
                pattern: ^Z[A-Z0-9]{1,31}$
              byName:
                type: boolean
                description: Adopts the hosted zone with the Zone's domain and the ZoneClass's zoneType, if the account has
                  exactly one. The Zone then keeps that hosted zone. Must be true.
                enum:
                - true
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of the hosted zone.
            properties:
              hostedZoneID:
                type: string
                description: ID of the Route 53 hosted zone that is managed for this Zone.
                pattern: ^[A-Z0-9]{1,32}$
              zoneType:
                type: string
                description: Private if the ZoneClass is for private zones.
                enum:
                - Public
                - Private
    recordSet:
      validationRules:
      - rule: '!has(self.spec.options) || !has(self.spec.options.routing) || [has(self.spec.options.routing.weighted), has(self.spec.options.routing.failover),
          has(self.spec.options.routing.latency), has(self.spec.options.routing.geolocation), has(self.spec.options.routing.multivalue)].filter(each,
          each).size() <= 1'
        message: 'spec.options.routing: a name and type can have one routing policy on Route 53.'
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || self.spec.type == ''A'' || self.spec.type == ''AAAA'''
        message: spec.options.alias requires type A or AAAA.
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || !has(self.spec.ttl)'
        message: spec.ttl must not be set with spec.options.alias, which uses its target's TTL and values.
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || !has(self.spec.a)'
        message: spec.a must not be set with spec.options.alias, which uses its target's TTL and values.
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || !has(self.spec.aaaa)'
        message: spec.aaaa must not be set with spec.options.alias, which uses its target's TTL and values.
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || !has(self.spec.txt)'
        message: spec.txt must not be set with spec.options.alias, which uses its target's TTL and values.
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || !has(self.spec.cname)'
        message: spec.cname must not be set with spec.options.alias, which uses its target's TTL and values.
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || !has(self.spec.mx)'
        message: spec.mx must not be set with spec.options.alias, which uses its target's TTL and values.
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || !has(self.spec.caa)'
        message: spec.caa must not be set with spec.options.alias, which uses its target's TTL and values.
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || !has(self.spec.ns)'
        message: spec.ns must not be set with spec.options.alias, which uses its target's TTL and values.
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
      - TXT
      - MX
      - CAA
      - SRV
      - PTR
      - HTTPS
      - SVCB
      - DS
      - TLSA
      - SSHFP
      - NAPTR
      - SPF
      schemas:
        options:
          openAPIV3Schema:
            type: object
            description: Route 53 settings of the record set.
            properties:
              alias:
                type: object
                description: Makes an A or AAAA RecordSet a Route 53 alias. The RecordSet must not set a TTL or addresses.
                required:
                - dnsName
                - hostedZoneID
                - evaluateTargetHealth
                properties:
                  dnsName:
                    type: string
                    description: DNS name of the alias target, with a trailing dot.
                    maxLength: 1024
                    pattern: ^(([A-Za-z0-9_*-]|\\[0-7]{3})[.]?)+$
                  hostedZoneID:
                    type: string
                    description: Hosted zone ID of the alias target, such as the CanonicalHostedZoneId of a load balancer.
                      Use this Zone's hosted zone ID only if the target is a record in it.
                    pattern: ^Z[A-Z0-9]{1,31}$
                  evaluateTargetHealth:
                    type: boolean
                    description: Whether Route 53 answers with the alias only while its target is healthy.
              routing:
                type: object
                description: Health checks by the manager, or one Route 53 routing policy.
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
                  weighted:
                    type: array
                    description: Members of a weighted policy.
                    minItems: 1
                    maxItems: 100
                    x-kubernetes-list-map-keys:
                    - id
                    x-kubernetes-list-type: map
                    items:
                      type: object
                      description: An answer for a share of the queries. With a weight of 0, it is a standby for when all
                        others are unhealthy.
                      required:
                      - id
                      - weight
                      properties:
                        id:
                          type: string
                          description: Unique name of the member. On Route 53, it is the set identifier.
                          minLength: 1
                          maxLength: 128
                          pattern: ^[ -~]+$
                        value:
                          type: string
                          description: Address or CNAME target to answer with. Defaults to all values of the RecordSet.
                          maxLength: 253
                        values:
                          type: array
                          description: Addresses to answer with together, instead of value.
                          minItems: 1
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: An address or a CNAME target.
                            maxLength: 253
                        weight:
                          type: integer
                          description: Share of the answers, relative to the sum of all weights.
                          minimum: 0
                          maximum: 255
                        alias:
                          type: object
                          description: Alias target to answer with, instead of values.
                          required:
                          - dnsName
                          - hostedZoneID
                          - evaluateTargetHealth
                          properties:
                            dnsName:
                              type: string
                              description: DNS name of the alias target, with a trailing dot.
                              maxLength: 1024
                              pattern: ^(([A-Za-z0-9_*-]|\\[0-7]{3})[.]?)+$
                            hostedZoneID:
                              type: string
                              description: Hosted zone ID of the alias target, such as the CanonicalHostedZoneId of a load
                                balancer. Use this Zone's hosted zone ID only if the target is a record in it.
                              pattern: ^Z[A-Z0-9]{1,31}$
                            evaluateTargetHealth:
                              type: boolean
                              description: Whether Route 53 answers with the alias only while its target is healthy.
                        healthCheckID:
                          type: string
                          description: ID of an existing Route 53 health check that decides whether the member is answered.
                          pattern: ^[A-Za-z0-9-]{1,64}$
                  failover:
                    type: array
                    description: Members of a failover policy.
                    minItems: 1
                    maxItems: 100
                    x-kubernetes-list-map-keys:
                    - id
                    x-kubernetes-list-type: map
                    items:
                      type: object
                      description: The primary answer, or the one that replaces it while it is unhealthy.
                      required:
                      - id
                      - role
                      properties:
                        id:
                          type: string
                          description: Unique name of the member. On Route 53, it is the set identifier.
                          minLength: 1
                          maxLength: 128
                          pattern: ^[ -~]+$
                        value:
                          type: string
                          description: Address or CNAME target to answer with. Defaults to all values of the RecordSet.
                          maxLength: 253
                        values:
                          type: array
                          description: Addresses to answer with together, instead of value.
                          minItems: 1
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: An address or a CNAME target.
                            maxLength: 253
                        alias:
                          type: object
                          description: Alias target to answer with, instead of values.
                          required:
                          - dnsName
                          - hostedZoneID
                          - evaluateTargetHealth
                          properties:
                            dnsName:
                              type: string
                              description: DNS name of the alias target, with a trailing dot.
                              maxLength: 1024
                              pattern: ^(([A-Za-z0-9_*-]|\\[0-7]{3})[.]?)+$
                            hostedZoneID:
                              type: string
                              description: Hosted zone ID of the alias target, such as the CanonicalHostedZoneId of a load
                                balancer. Use this Zone's hosted zone ID only if the target is a record in it.
                              pattern: ^Z[A-Z0-9]{1,31}$
                            evaluateTargetHealth:
                              type: boolean
                              description: Whether Route 53 answers with the alias only while its target is healthy.
                        healthCheckID:
                          type: string
                          description: ID of an existing Route 53 health check that decides whether the member is answered.
                          pattern: ^[A-Za-z0-9-]{1,64}$
                        ttl:
                          type: integer
                          description: TTL in seconds. Defaults to spec.ttl.
                          minimum: 1
                          maximum: 2147483647
                        role:
                          type: string
                          description: A Primary needs healthCheckID or an alias.
                          enum:
                          - Primary
                          - Secondary
                  latency:
                    type: array
                    description: Members of a latency policy.
                    minItems: 1
                    maxItems: 100
                    x-kubernetes-list-map-keys:
                    - id
                    x-kubernetes-list-type: map
                    items:
                      type: object
                      description: The answer for the clients that are closest to an AWS region.
                      required:
                      - id
                      - region
                      properties:
                        id:
                          type: string
                          description: Unique name of the member. On Route 53, it is the set identifier.
                          minLength: 1
                          maxLength: 128
                          pattern: ^[ -~]+$
                        value:
                          type: string
                          description: Address or CNAME target to answer with. Defaults to all values of the RecordSet.
                          maxLength: 253
                        values:
                          type: array
                          description: Addresses to answer with together, instead of value.
                          minItems: 1
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: An address or a CNAME target.
                            maxLength: 253
                        alias:
                          type: object
                          description: Alias target to answer with, instead of values.
                          required:
                          - dnsName
                          - hostedZoneID
                          - evaluateTargetHealth
                          properties:
                            dnsName:
                              type: string
                              description: DNS name of the alias target, with a trailing dot.
                              maxLength: 1024
                              pattern: ^(([A-Za-z0-9_*-]|\\[0-7]{3})[.]?)+$
                            hostedZoneID:
                              type: string
                              description: Hosted zone ID of the alias target, such as the CanonicalHostedZoneId of a load
                                balancer. Use this Zone's hosted zone ID only if the target is a record in it.
                              pattern: ^Z[A-Z0-9]{1,31}$
                            evaluateTargetHealth:
                              type: boolean
                              description: Whether Route 53 answers with the alias only while its target is healthy.
                        healthCheckID:
                          type: string
                          description: ID of an existing Route 53 health check that decides whether the member is answered.
                          pattern: ^[A-Za-z0-9-]{1,64}$
                        ttl:
                          type: integer
                          description: TTL in seconds. Defaults to spec.ttl.
                          minimum: 1
                          maximum: 2147483647
                        region:
                          type: string
                          description: AWS region, such as eu-central-1.
                          pattern: ^[a-z0-9-]{1,64}$
                  geolocation:
                    type: array
                    description: Members of a geolocation policy.
                    minItems: 1
                    maxItems: 100
                    x-kubernetes-list-map-keys:
                    - id
                    x-kubernetes-list-type: map
                    items:
                      type: object
                      description: The answer for the clients in a continent, a country or a subdivision.
                      required:
                      - id
                      properties:
                        id:
                          type: string
                          description: Unique name of the member. On Route 53, it is the set identifier.
                          minLength: 1
                          maxLength: 128
                          pattern: ^[ -~]+$
                        value:
                          type: string
                          description: Address or CNAME target to answer with. Defaults to all values of the RecordSet.
                          maxLength: 253
                        values:
                          type: array
                          description: Addresses to answer with together, instead of value.
                          minItems: 1
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: An address or a CNAME target.
                            maxLength: 253
                        alias:
                          type: object
                          description: Alias target to answer with, instead of values.
                          required:
                          - dnsName
                          - hostedZoneID
                          - evaluateTargetHealth
                          properties:
                            dnsName:
                              type: string
                              description: DNS name of the alias target, with a trailing dot.
                              maxLength: 1024
                              pattern: ^(([A-Za-z0-9_*-]|\\[0-7]{3})[.]?)+$
                            hostedZoneID:
                              type: string
                              description: Hosted zone ID of the alias target, such as the CanonicalHostedZoneId of a load
                                balancer. Use this Zone's hosted zone ID only if the target is a record in it.
                              pattern: ^Z[A-Z0-9]{1,31}$
                            evaluateTargetHealth:
                              type: boolean
                              description: Whether Route 53 answers with the alias only while its target is healthy.
                        healthCheckID:
                          type: string
                          description: ID of an existing Route 53 health check that decides whether the member is answered.
                          pattern: ^[A-Za-z0-9-]{1,64}$
                        ttl:
                          type: integer
                          description: TTL in seconds. Defaults to spec.ttl.
                          minimum: 1
                          maximum: 2147483647
                        continent:
                          type: string
                          description: Continent code, instead of country.
                          enum:
                          - AF
                          - AN
                          - AS
                          - EU
                          - NA
                          - OC
                          - SA
                        country:
                          type: string
                          description: ISO 3166-1 alpha-2 code, or * for all other locations.
                          pattern: ^([A-Z]{2}|[*])$
                        subdivision:
                          type: string
                          description: Code of a subdivision of the country, such as a US state.
                          pattern: ^[A-Z0-9]{1,3}$
                  multivalue:
                    type: array
                    description: Members of a multivalue answer policy.
                    minItems: 1
                    maxItems: 100
                    x-kubernetes-list-map-keys:
                    - id
                    x-kubernetes-list-type: map
                    items:
                      type: object
                      description: One value of an answer that has up to eight healthy ones.
                      required:
                      - id
                      properties:
                        id:
                          type: string
                          description: Unique name of the member. On Route 53, it is the set identifier.
                          minLength: 1
                          maxLength: 128
                          pattern: ^[ -~]+$
                        value:
                          type: string
                          description: Address or CNAME target to answer with. Defaults to all values of the RecordSet.
                          maxLength: 253
                        values:
                          type: array
                          description: Addresses to answer with together, instead of value.
                          minItems: 1
                          maxItems: 32
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: An address or a CNAME target.
                            maxLength: 253
                        alias:
                          type: object
                          description: Alias target to answer with, instead of values.
                          required:
                          - dnsName
                          - hostedZoneID
                          - evaluateTargetHealth
                          properties:
                            dnsName:
                              type: string
                              description: DNS name of the alias target, with a trailing dot.
                              maxLength: 1024
                              pattern: ^(([A-Za-z0-9_*-]|\\[0-7]{3})[.]?)+$
                            hostedZoneID:
                              type: string
                              description: Hosted zone ID of the alias target, such as the CanonicalHostedZoneId of a load
                                balancer. Use this Zone's hosted zone ID only if the target is a record in it.
                              pattern: ^Z[A-Z0-9]{1,31}$
                            evaluateTargetHealth:
                              type: boolean
                              description: Whether Route 53 answers with the alias only while its target is healthy.
                        healthCheckID:
                          type: string
                          description: ID of an existing Route 53 health check that decides whether the member is answered.
                          pattern: ^[A-Za-z0-9-]{1,64}$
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
      disableValidations:
      - name: require-ttl
        when: (has(self.spec.options) && has(self.spec.options.alias)) || (!(!has(self.spec.options) || !has(self.spec.options.routing))
          && [has(self.spec.options.routing.weighted), has(self.spec.options.routing.failover), has(self.spec.options.routing.latency),
          has(self.spec.options.routing.geolocation), has(self.spec.options.routing.multivalue)].filter(each, each).size()
          > 0 && self.spec.type != 'CNAME' && !has(self.spec.a) && !has(self.spec.aaaa))
      - name: require-a-addresses
        when: (has(self.spec.options) && has(self.spec.options.alias)) || (!(!has(self.spec.options) || !has(self.spec.options.routing))
          && [has(self.spec.options.routing.weighted), has(self.spec.options.routing.failover), has(self.spec.options.routing.latency),
          has(self.spec.options.routing.geolocation), has(self.spec.options.routing.multivalue)].filter(each, each).size()
          > 0 && self.spec.type != 'CNAME' && !has(self.spec.a) && !has(self.spec.aaaa))
      - name: require-aaaa-addresses
        when: (has(self.spec.options) && has(self.spec.options.alias)) || (!(!has(self.spec.options) || !has(self.spec.options.routing))
          && [has(self.spec.options.routing.weighted), has(self.spec.options.routing.failover), has(self.spec.options.routing.latency),
          has(self.spec.options.routing.geolocation), has(self.spec.options.routing.multivalue)].filter(each, each).size()
          > 0 && self.spec.type != 'CNAME' && !has(self.spec.a) && !has(self.spec.aaaa))
    zoneUnit:
      parts: true
      atomicReplacement: true
      places: true
      keepRecords: true
