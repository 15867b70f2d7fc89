apiVersion: dns.appthrust.io/v1alpha1
kind: Provider
metadata:
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
  name: cloudflare.dns.appthrust.io
spec:
  display:
    name: Cloudflare
    description: Manages zones and DNS records in a Cloudflare account using an API token.
  versions:
  - name: v1alpha1
    served: true
    storage: true
    identity:
      resource:
        group: cloudflare.dns.appthrust.io
        kind: CloudflareIdentity
    zoneClass:
      validationRules:
      - rule: '!(has(self.spec.parameters) && has(self.spec.parameters.ownership) && has(self.spec.parameters.ownership.mode)
          && self.spec.parameters.ownership.mode == ''Snapshot'') || has(self.spec.parameters.ownership.ownerID)'
        message: 'spec.parameters.ownership.ownerID: is required when mode is Snapshot'
      - rule: '!has(self.spec.parameters) || self.spec.parameters.?recordDeletionPolicy.orValue('''') != ''Retain'' || self.spec.parameters.?zoneDeletionPolicy.orValue('''')
          != ''Delete'''
        message: 'spec.parameters.recordDeletionPolicy: must not be Retain when zoneDeletionPolicy is Delete'
      schemas:
        parameters:
          openAPIV3Schema:
            type: object
            description: Settings of a Cloudflare ZoneClass.
            properties:
              zoneCreationPolicy:
                type: string
                description: Create creates a Cloudflare zone unless the Zone adopts one. Deny requires adoption.
                enum:
                - Create
                - Deny
                default: Create
              zoneDeletionPolicy:
                type: string
                description: Whether to retain or delete the Cloudflare zone when its Zone is deleted.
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
            description: An existing Cloudflare zone to adopt.
            required:
            - zoneID
            properties:
              zoneID:
                type: string
                description: Zone ID (32 lowercase hexadecimal digits), shown on the zone's Cloudflare overview page.
                pattern: ^[0-9a-f]{32}$
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of the Cloudflare zone.
            required:
            - zone
            properties:
              zone:
                type: object
                description: The zone at Cloudflare.
                required:
                - id
                - status
                - type
                properties:
                  id:
                    type: string
                    description: Identifier of the zone, to be used in spec.adoption.
                    pattern: ^[0-9a-f]{32}$
                  status:
                    type: string
                    description: Zone status reported by Cloudflare. It is pending until the domain is delegated.
                  type:
                    type: string
                    description: Type of the zone; full means that Cloudflare is authoritative for it.
    recordSet:
      validationRules:
      - rule: '!has(self.spec.adoption) || (has(self.spec.adoption.recordIDs) ? !has(self.spec.adoption.enabled) && !has(self.spec.adoption.match)
          : has(self.spec.adoption.enabled) && self.spec.adoption.enabled)'
        message: 'spec.adoption.recordIDs: must be set alone, unless adoption.enabled is true instead'
      - rule: '!(has(self.spec.options) && has(self.spec.options.ttl)) || !has(self.spec.ttl)'
        message: 'spec.ttl: must not be set when options.ttl is Auto'
      - rule: '!has(self.spec.ttl) || (self.spec.ttl >= 30 && self.spec.ttl <= 86400)'
        message: 'spec.ttl: must be between 60 and 86400 seconds, or at least 30 on the Enterprise plan'
      - rule: '!(has(self.spec.options) && has(self.spec.options.proxied) && self.spec.options.proxied) || self.spec.type
          in [''A'', ''AAAA'', ''CNAME'']'
        message: 'spec.options.proxied: requires type A, AAAA or CNAME'
      - rule: '!(has(self.spec.options) && has(self.spec.options.proxied) && self.spec.options.proxied) || (has(self.spec.options)
          && has(self.spec.options.ttl))'
        message: 'spec.options.proxied: requires options.ttl: Auto'
      - rule: '!has(self.spec.options) || !has(self.spec.options.tags) || self.spec.options.tags.all(each, !each.lowerAscii().startsWith(''cf-''))'
        message: 'spec.options.tags: the prefix cf- is reserved by Cloudflare'
      - rule: '!has(self.spec.options) || !has(self.spec.options.tags) || self.spec.options.tags.all(one, self.spec.options.tags.filter(other,
          (one.contains('':'') ? one.substring(0, one.indexOf('':'')) : one).lowerAscii() == (other.contains('':'') ? other.substring(0,
          other.indexOf('':'')) : other).lowerAscii() && (one.contains('':'') ? one.substring(one.indexOf('':'')) : '':'')
          == (other.contains('':'') ? other.substring(other.indexOf('':'')) : '':'')).size() == 1)'
        message: 'spec.options.tags: must be unique (tag names are case-insensitive)'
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
      - SRV
      - PTR
      - HTTPS
      - SVCB
      - DS
      - TLSA
      - SSHFP
      - NAPTR
      - CERT
      - DNSKEY
      - LOC
      - OPENPGPKEY
      - SMIMEA
      - URI
      schemas:
        options:
          openAPIV3Schema:
            type: object
            description: Settings of a RecordSet at Cloudflare.
            properties:
              ttl:
                type: string
                description: Set to Auto to let Cloudflare choose the TTL. Mutually exclusive with spec.ttl.
                enum:
                - Auto
              proxied:
                type: boolean
                description: 'Whether Cloudflare proxies the traffic. True requires type A, AAAA or CNAME and ttl: Auto. If
                  unset, a name keeps its setting, and a new name with the target of a proxied wildcard is proxied.'
              comment:
                type: string
                description: Single-line comment for each record, up to 100 characters. If unset, comments are not managed.
                maxLength: 100
                pattern: ^[^\r\n]*$
              tags:
                type: array
                description: Up to 20 tags for each record. If unset, tags are not managed.
                maxItems: 20
                x-kubernetes-list-type: atomic
                items:
                  type: string
                  description: A tag, as name or name:value. The name is 1 to 32 letters, digits, - or _. The value is up
                    to 100 characters.
                  maxLength: 133
                  pattern: ^[A-Za-z0-9_-]{1,32}(:[^\r\n]{0,100})?$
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
            description: Existing Cloudflare records to adopt.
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
              recordIDs:
                type: array
                description: IDs of all existing records with this name and type. The records must match the RecordSet.
                minItems: 1
                maxItems: 1000
                uniqueItems: true
                x-kubernetes-list-type: set
                items:
                  type: string
                  description: 'Identifier of a record: 32 lowercase hexadecimal digits.'
                  pattern: ^[0-9a-f]{32}$
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of the Cloudflare records.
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
              records:
                type: array
                description: The managed records.
                uniqueItems: true
                items:
                  type: object
                  description: A record at Cloudflare.
                  required:
                  - id
                  properties:
                    id:
                      type: string
                      description: Identifier of the record, to be used in spec.adoption.
                      pattern: ^[0-9a-f]{32}$
              proxy:
                type: object
                description: Set if options.proxied is unset, and the proxy concerns the name.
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
              observed:
                type: object
                description: Properties of the records that spec does not state, and that are kept.
                properties:
                  flattened:
                    type: boolean
                    description: The name answers with the addresses of the CNAME's target, not with the CNAME.
                  splitDifferently:
                    type: boolean
                    description: A TXT value has the declared text, but is divided into other strings.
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
        when: (has(self.spec.options) && has(self.spec.options.ttl))
      - name: forbid-cname-apex
        when: self.spec.type == 'CNAME'
    zoneUnit:
      parts: true
      atomicReplacement: true
      places: true
      keepRecords: true
      disableValidations:
      - name: forbid-cname-coexistence
        when: self.type == 'CNAME' && !(other.type in ['A', 'AAAA', 'NS', 'DS'])
      validationRules:
      - rule: (self.type != 'NS' && other.type != 'NS') || self.type == 'DS' || other.type == 'DS'
        message: an NS record set cannot share its name with other records at Cloudflare, except DS
