apiVersion: dns.appthrust.io/v1alpha1
kind: Provider
metadata:
  name: hosted.dns.appthrust.io
spec:
  display:
    name: Hosted
    description: Serves zones from the built-in authoritative name servers. No cloud account is required.
  versions:
  - name: v1alpha1
    served: true
    storage: true
    zoneClass:
      schemas:
        parameters:
          openAPIV3Schema:
            type: object
            description: Settings of a hosted ZoneClass.
            required:
            - nameServers
            properties:
              nameServers:
                type: array
                description: Name servers of the zones, served as the apex NS set and reported in the Zone's status.
                minItems: 1
                maxItems: 32
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: A name server in the apex NS set.
                  required:
                  - name
                  properties:
                    name:
                      type: string
                      description: 'Name of the server: absolute, lowercase, no trailing dot.'
                      pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?([.][a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?)*$
                    addresses:
                      type: array
                      description: IPv4 and IPv6 addresses. Required if the server's name is inside the zone.
                      x-kubernetes-list-type: set
                      items:
                        type: string
                        description: An IPv4 or IPv6 address.
                        pattern: ^([0-9]{1,3}([.][0-9]{1,3}){3}|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)$
              serverGroup:
                type: string
                description: Group of name servers that serves the zones. A domain can have one Zone in each group. If omitted,
                  the default group. Immutable.
                pattern: ^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$
              soa:
                type: object
                description: SOA record fields for zones of this class.
                properties:
                  refresh:
                    type: integer
                    description: Interval in seconds at which secondaries check for changes.
                    default: 600
                    minimum: 1
                    maximum: 2147483647
                  retry:
                    type: integer
                    description: Seconds before a secondary retries a failed refresh.
                    default: 120
                    minimum: 1
                    maximum: 2147483647
                  expire:
                    type: integer
                    description: Seconds after which an unrefreshed secondary stops answering.
                    default: 1209600
                    minimum: 1
                    maximum: 2147483647
                  ttl:
                    type: integer
                    description: TTL in seconds of the SOA record.
                    default: 3600
                    minimum: 0
                    maximum: 2147483647
                  nsTTL:
                    type: integer
                    description: TTL in seconds of the apex NS set. Defaults to ttl.
                    minimum: 0
                    maximum: 2147483647
                  minSerial:
                    type: integer
                    description: Lowest serial to publish (RFC 1982). Set it above a previous primary's.
                    minimum: 0
                    maximum: 4294967295
                  mname:
                    type: string
                    description: Primary name server in the SOA record. Defaults to the first entry in nameServers.
                    pattern: ^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?([.][a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?)*$
                  rname:
                    type: string
                    description: Administrator's mailbox, written as a domain name. Defaults to hostmaster.<zone>.
                    pattern: ^([a-z0-9_]([a-z0-9_-]*[a-z0-9_])?|[0-9][0-9-]*/[0-9]+)([.]([a-z0-9_]([a-z0-9_-]*[a-z0-9_])?|[0-9][0-9-]*/[0-9]+))*$
                  minimum:
                    type: integer
                    description: Alias for negativeTTL. Set only one of the two.
                    minimum: 0
                    maximum: 2147483647
              negativeTTL:
                type: integer
                description: Seconds that a negative answer may be cached (RFC 2308). Defaults to 300.
                minimum: 0
                maximum: 2147483647
              transfer:
                type: object
                description: Zone transfer access control and NOTIFY targets. Transfers are denied by default.
                properties:
                  allow:
                    type: array
                    description: Addresses, prefixes or key:<name> entries that may transfer the zone.
                    x-kubernetes-list-type: set
                    items:
                      type: string
                      description: An address, a prefix without host bits, or key:<name>.
                      pattern: ^(([0-9]{1,3}([.][0-9]{1,3}){3}|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)(/[0-9.]{1,15})?|key:[a-z0-9_./-]+)$
                  notify:
                    type: array
                    description: Secondaries that are sent a NOTIFY after each change (RFC 1996).
                    x-kubernetes-list-type: set
                    items:
                      type: string
                      description: 'An IP address with an optional port (default 53). Append #<name> to sign with a TSIG key.'
                      pattern: ^(([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*)|([0-9]{1,3}([.][0-9]{1,3}){3}|\[([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*)\])(:0*([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]))?)(#[a-z0-9_./-]+)?$
              allowedPrimaries:
                type: array
                description: Addresses or prefixes from which secondary zones may be transferred. By default, there are none.
                maxItems: 256
                x-kubernetes-list-type: set
                items:
                  type: string
                  description: An address, or a prefix without host bits.
                  pattern: ^([0-9]{1,3}([.][0-9]{1,3}){3}|[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*)(/[0-9.]{1,15})?$
              resolvers:
                type: array
                description: Resolvers for alias targets and parent zones, tried in order. Defaults to the manager's system
                  resolvers.
                maxItems: 8
                x-kubernetes-list-type: set
                items:
                  type: string
                  description: An IP address with an optional port (default 53).
                  pattern: ^(([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*)|([0-9]{1,3}([.][0-9]{1,3}){3}|\[([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*)\])(:0*([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]))?)$
              allowInternalAliasTargets:
                type: boolean
                description: Lets aliases in every namespace resolve to cluster names and private addresses. By default, cluster
                  names are limited to the namespace of the ZoneClass, and private addresses to that and the Zone's.
                default: false
              minReadyServers:
                type: integer
                description: How many live name servers must serve a change before it is Programmed.
                default: 1
                minimum: 1
                maximum: 1000
              dnssec:
                type: object
                description: DNSSEC signing and key rollover.
                properties:
                  enabled:
                    type: boolean
                    description: Sign the zones. Disabling takes effect after the parent's DS records are gone.
                    default: false
                  algorithm:
                    type: string
                    description: Signing algorithm. Defaults to that of the existing keys, or else to ECDSAP256SHA256.
                    enum:
                    - ECDSAP256SHA256
                    - ED25519
                  nsec3:
                    type: boolean
                    description: Use NSEC3 with the parameters of RFC 9276 instead of NSEC.
                    default: false
                  zskLifetime:
                    type: integer
                    description: Seconds between ZSK rollovers. 0 disables scheduled rollovers.
                    default: 7776000
                    minimum: 0
                    maximum: 2147483647
                  kskLifetime:
                    type: integer
                    description: Seconds between KSK rollovers. 0 disables scheduled rollovers.
                    default: 0
                    minimum: 0
                    maximum: 2147483647
                  signatureValidity:
                    type: integer
                    description: Seconds that a signature is valid. It is renewed when half of this remains.
                    default: 2592000
                    minimum: 20
                    maximum: 31536000
                  propagationDelay:
                    type: integer
                    description: Seconds added to each rollover step. Defaults to 300, plus soa.refresh if transfers are allowed.
                    minimum: 0
                    maximum: 2147483647
                  parentCheckInterval:
                    type: integer
                    description: Seconds between DS queries while a step waits for the parent zone.
                    default: 60
                    minimum: 1
                    maximum: 86400
                  parentServers:
                    type: array
                    description: All authoritative servers of the parent zone. By default, they are found through the resolvers.
                    maxItems: 32
                    x-kubernetes-list-type: set
                    items:
                      type: string
                      description: An IP address with an optional port (default 53).
                      pattern: ^(([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*)|([0-9]{1,3}([.][0-9]{1,3}){3}|\[([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9A-Fa-f]{0,4}:){2,8}[0-9A-Fa-f.]*)\])(:0*([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5]))?)$
              unknownTTL:
                type: integer
                description: TTL in seconds that a RecordWithdrawal assumes for records that dns-api did not see. Defaults
                  to 3600.
                default: 3600
                minimum: 0
                maximum: 2147483647
    zone:
      schemas:
        adoption:
          openAPIV3Schema:
            type: object
            description: Must be empty. The hosted provider does not adopt zones.
            properties: {}
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of a hosted zone.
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
              hostedZone:
                type: string
                description: Name of the HostedZone, in the Zone's namespace, that contains the published snapshot.
              serverGroup:
                type: string
                description: Group of name servers that serves the zone. Absent for the default group.
              dnssec:
                type: object
                description: Signing state. Absent if the zone is unsigned.
                required:
                - phase
                - nextAction
                - secret
                properties:
                  phase:
                    type: string
                    description: Summary of the state.
                    enum:
                    - Signing
                    - WaitingForDS
                    - Secure
                    - RollingOver
                    - Disabling
                    - Error
                  ds:
                    type: array
                    description: DS records that the parent zone should have. Empty until it is safe to add them.
                    items:
                      type: string
                      description: Key tag, algorithm, digest type and digest.
                  keys:
                    type: array
                    description: Published keys, oldest first.
                    items:
                      type: object
                      description: A key in the zone's DNSKEY set.
                      required:
                      - tag
                      - role
                      - algorithm
                      - state
                      - created
                      properties:
                        tag:
                          type: integer
                          description: Key tag.
                        role:
                          type: string
                          description: A KSK signs the DNSKEY set, and a ZSK signs the other records.
                          enum:
                          - KSK
                          - ZSK
                        algorithm:
                          type: string
                          description: Signing algorithm.
                        state:
                          type: string
                          description: Position of the key in its life cycle.
                          enum:
                          - Published
                          - Ready
                          - Active
                          - Retired
                        created:
                          type: string
                          description: When the key was generated or imported (RFC 3339).
                        dnskey:
                          type: string
                          description: DNSKEY record of a KSK whose DS record is offered.
                  nextAction:
                    type: string
                    description: What the operator or the controller does next.
                  nextActionTime:
                    type: string
                    description: Earliest time of that action (RFC 3339).
                  signaturesExpire:
                    type: string
                    description: When the first signature expires (RFC 3339).
                  clockWarning:
                    type: string
                    description: Describes a jump of the manager's clock for a day, or until it is reversed.
                  secret:
                    type: string
                    description: Namespace and name of the Secret that holds the keys.
              secondary:
                type: object
                description: Transfer state. Absent unless this is a secondary zone.
                properties:
                  serial:
                    type: integer
                    description: SOA serial of the copy. Absent until the first transfer.
                  recordSets:
                    type: integer
                    description: Number of record sets in the copy.
                  isCatalog:
                    type: boolean
                    description: Set if the copy is a catalog zone (RFC 9432), whose members are not served.
                  signedDelegations:
                    type: array
                    description: Names that the copy delegates. Absent if it is unsigned, or has more than 256.
                    maxItems: 256
                    items:
                      type: string
                      description: A name, relative to the zone.
                  primary:
                    type: string
                    description: Primary that answered the last successful refresh.
                  tsigKey:
                    type: string
                    description: Name of the TSIG key that signed that refresh.
                  lastRefreshTime:
                    type: string
                    description: Time of that refresh (RFC 3339).
                  expireTime:
                    type: string
                    description: Time at which the copy stops being served unless it is refreshed (RFC 3339).
                  retransfer:
                    type: string
                    description: The last value of spec.secondary.retransfer that was carried out.
                  refresh:
                    type: string
                    description: The last value of spec.secondary.refresh for which the primaries were asked.
                  error:
                    type: string
                    description: Why the latest refresh failed. Absent if it succeeded.
              missingTransferKeys:
                type: array
                description: TSIG keys that the transfer rules name and no name server has.
                items:
                  type: string
    recordSet:
      validationRules:
      - rule: '!(has(self.spec.options) && has(self.spec.options.alias)) || (self.spec.type in [''A'', ''AAAA''] && !(has(self.spec.a)
          || has(self.spec.aaaa) || has(self.spec.rdata)))'
        message: spec.options.alias requires type A or AAAA and must not be combined with addresses.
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
            description: Options of a hosted RecordSet.
            properties:
              alias:
                type: object
                description: Publishes the current addresses of another name in an A or AAAA RecordSet.
                required:
                - dnsName
                properties:
                  dnsName:
                    type: string
                    description: Absolute, lowercase name of the target. A trailing dot is optional.
                    maxLength: 254
                    pattern: ^([a-z0-9_]([a-z0-9_-]*[a-z0-9_])?|[0-9][0-9-]*/[0-9]+)([.]([a-z0-9_]([a-z0-9_-]*[a-z0-9_])?|[0-9][0-9-]*/[0-9]+))*[.]?$
              routing:
                type: object
                description: Health checks, failover and weights.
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
                    description: Alternative answers, one of which is chosen for each query.
                    minItems: 1
                    maxItems: 100
                    x-kubernetes-list-map-keys:
                    - id
                    x-kubernetes-list-type: map
                    items:
                      type: object
                      description: An answer that is given to a share of the queries.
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
        adoption:
          openAPIV3Schema:
            type: object
            description: Must be empty. The hosted provider does not adopt records.
            properties: {}
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of the records.
            properties:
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
        when: has(self.spec.options) && has(self.spec.options.alias)
      - name: require-a-addresses
        when: has(self.spec.options) && has(self.spec.options.alias)
      - name: require-aaaa-addresses
        when: has(self.spec.options) && has(self.spec.options.alias)
      - name: forbid-txt-non-printable-ascii
        when: 'true'
    zoneUnit:
      parts: true
      atomicReplacement: true
      zoneReplacement: true
      places: true
      keepRecords: true
      zoneTransfers: true
    recordWithdrawal:
      schemas:
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Evidence of a withdrawal.
            properties:
              servers:
                type: array
                description: Response of each name server. The list is truncated if there are many.
                maxItems: 32
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: The response of one name server.
                  required:
                  - server
                  - rcode
                  - observedTime
                  properties:
                    server:
                      type: string
                      description: Name server that was queried.
                    rcode:
                      type: string
                      description: RCODE of the response, or a code for why the query failed.
                    observedTime:
                      type: string
                      format: date-time
                      description: Time of the query (RFC 3339).
              serial:
                type: integer
                description: SOA serial of the zone when it was queried.
                minimum: 0
