apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: hostedzones.hosted.dns.appthrust.io
spec:
  group: hosted.dns.appthrust.io
  names:
    kind: HostedZone
    listKind: HostedZoneList
    plural: hostedzones
    singular: hostedzone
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
        description: Snapshot of a zone for the authoritative name servers, or one page of it. Written by controllers and
          servers only.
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
            description: Desired state of the HostedZone.
            properties:
              domainName:
                type: string
                description: 'Apex of the zone: lowercase ASCII, no trailing dot.'
              source:
                type: object
                description: The ZoneUnit from which this snapshot was built.
                required:
                - name
                - uid
                - generation
                properties:
                  name:
                    type: string
                    description: Name of the ZoneUnit, in the same namespace.
                  uid:
                    type: string
                    description: UID of the ZoneUnit.
                  generation:
                    type: integer
                    description: Generation of the ZoneUnit that the snapshot reflects.
                    minimum: 0
              serial:
                type: integer
                description: SOA serial. It increases whenever the digest changes (RFC 1982).
                minimum: 0
                maximum: 4294967295
              serialOffset:
                type: integer
                description: How far the serial was ahead of Unix time when it last jumped. Used to advance it after a restore.
                minimum: 0
                maximum: 4294967295
              soaSignatures:
                type: array
                description: RRSIG records of the SOA as base64 RDATA. Like the serial, they are not part of the digest.
                x-kubernetes-list-type: atomic
                items:
                  type: string
              soa:
                type: object
                description: Start of authority values of the zone.
                required:
                - mname
                - rname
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
                    description: 'Primary name server of the zone: absolute, lowercase, no trailing dot.'
                  rname:
                    type: string
                    description: Mailbox of the person responsible, as a domain name without trailing dot.
                  minimum:
                    type: integer
                    description: Seconds that a negative answer may be cached (RFC 2308).
                    default: 300
                    minimum: 0
                    maximum: 2147483647
              nameServers:
                type: array
                description: Name servers of the zone, served as its apex NS set.
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: An authoritative name server for the zone.
                  required:
                  - name
                  properties:
                    name:
                      type: string
                      description: 'Name of the server: absolute, lowercase, no trailing dot.'
                    addresses:
                      type: array
                      description: IPv4 and IPv6 addresses. Required if the name is inside the zone.
                      x-kubernetes-list-type: set
                      items:
                        type: string
              transfer:
                type: object
                description: Zone transfer permissions and notifications.
                properties:
                  allow:
                    type: array
                    description: Addresses, prefixes or key:<name> entries that may transfer the zone.
                    x-kubernetes-list-type: set
                    items:
                      type: string
                  notify:
                    type: array
                    description: Secondaries, as ADDRESS[:PORT][#KEY], that are sent a NOTIFY after each change (RFC 1996).
                    x-kubernetes-list-type: set
                    items:
                      type: string
              secondary:
                type: object
                description: Set for a secondary zone, whose serial is the primary's. It is not part of the digest.
                properties:
                  primaries:
                    type: array
                    description: IP addresses whose NOTIFY messages are accepted.
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
                  expired:
                    type: boolean
                    description: Whether the copy has expired. Queries are then answered with SERVFAIL.
                    default: false
              digest:
                type: string
                description: Digest of the zone's content and settings, excluding the serial.
                pattern: ^sha256:[0-9a-f]{64}$
              recordSets:
                type: array
                description: Record sets, one for each owner name and type.
                x-kubernetes-list-map-keys:
                - name
                - type
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: A record set in a hosted zone.
                  required:
                  - name
                  - ttl
                  - type
                  properties:
                    a:
                      type: object
                      description: Record data for type A.
                      required: &id003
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
                      required: &id004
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
                      required: &id005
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
                      required: &id006
                      - target
                      properties:
                        target:
                          type: string
                          description: 'The target of the alias: an absolute, lowercase name without a trailing dot.'
                    mx:
                      type: object
                      description: Record data for type MX.
                      required: &id007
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
                            required: &id008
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
                      required: &id009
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
                            required: &id010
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
                      required: &id011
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
                      required: &id012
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
                            required: &id013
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
                      required: &id014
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
                            required: &id015
                            - target
                            properties:
                              target:
                                type: string
                                description: Absolute, lowercase name without a trailing dot.
                    https:
                      type: object
                      description: Record data for type HTTPS.
                      required: &id001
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
                            required: &id002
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
                      required: *id001
                      properties:
                        records:
                          type: array
                          description: Unique records.
                          minItems: 1
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A service binding (RFC 9460).
                            required: *id002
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
                      required: &id016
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
                            required: &id017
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
                      required: &id018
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
                            required: &id019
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
                      required: &id020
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
                            required: &id021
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
                      required: &id022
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
                            required: &id023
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
                    name:
                      type: string
                      description: Name relative to the zone, such as www, *.apps, or @ for the apex.
                    type:
                      type: string
                      description: Record type.
                      maxLength: 16
                      pattern: ^[A-Z][A-Z0-9]*$
                    ttl:
                      type: integer
                      description: TTL in seconds.
                      minimum: 0
                      maximum: 2147483647
                    wire:
                      type: array
                      description: Generated DNSSEC records, or transferred records, as base64 RDATA instead of a body.
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    variants:
                      type: array
                      description: Answers of which each query gets one. Zone transfers and ANY queries get the body instead.
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: One of the alternative answers for a weighted record set.
                        required: &id024
                        - weight
                        - values
                        properties:
                          weight:
                            type: integer
                            description: Share of the answers, relative to the other variants.
                            minimum: 1
                            maximum: 65535
                          values:
                            type: array
                            description: Addresses, or one CNAME target.
                            minItems: 1
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                          signatures:
                            type: array
                            description: RRSIG records of these values as base64 RDATA.
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
              pages:
                type: array
                description: Pages that contain the record sets, if the zone is too large to store them inline.
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: A reference to a page of record sets.
                  required:
                  - digest
                  - name
                  properties:
                    name:
                      type: string
                      description: Name of the HostedZone that holds the page, in the same namespace.
                    digest:
                      type: string
                      description: Digest of the page's record sets.
                      pattern: ^sha256:[0-9a-f]{64}$
              page:
                type: object
                description: Page content. Set only if this object is a page of another HostedZone.
                required:
                - zone
                - digest
                properties:
                  zone:
                    type: string
                    description: Name of the main HostedZone that this page belongs to.
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: is immutable; to change it, create a new object and delete this one
                  digest:
                    type: string
                    description: Digest of the record sets of this page.
                    pattern: ^sha256:[0-9a-f]{64}$
                    x-kubernetes-validations:
                    - rule: self == oldSelf
                      message: is immutable; to change it, create a new object and delete this one
                  recordSets:
                    type: array
                    description: Record sets, one for each owner name and type.
                    x-kubernetes-list-map-keys:
                    - name
                    - type
                    x-kubernetes-list-type: map
                    items:
                      type: object
                      description: A record set in a hosted zone.
                      required:
                      - name
                      - ttl
                      - type
                      properties:
                        a:
                          type: object
                          description: Record data for type A.
                          required: *id003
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
                          required: *id004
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
                          required: *id005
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
                          required: *id006
                          properties:
                            target:
                              type: string
                              description: 'The target of the alias: an absolute, lowercase name without a trailing dot.'
                        mx:
                          type: object
                          description: Record data for type MX.
                          required: *id007
                          properties:
                            records:
                              type: array
                              description: MX records. Each pair of preference and exchange must be unique.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: One mail exchange (RFC 1035 section 3.3.9).
                                required: *id008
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
                          required: *id009
                          properties:
                            records:
                              type: array
                              description: CAA records. Each combination of flags, tag and value must be unique.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: A Certification Authority Authorization record (RFC 8659).
                                required: *id010
                                properties:
                                  flags:
                                    type: integer
                                    description: Flags octet; 128 marks the property as critical.
                                    minimum: 0
                                    maximum: 255
                                  tag:
                                    type: string
                                    description: Property tag of lowercase letters and digits, such as issue, issuewild or
                                      iodef.
                                  value:
                                    type: string
                                    description: Property value, written without quotes.
                        ns:
                          type: object
                          description: Record data for type NS, which delegates a child zone.
                          required: *id011
                          properties:
                            nameServers:
                              type: array
                              description: 'Host names of the child zone''s name servers: absolute, lowercase, no trailing
                                dot.'
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: string
                        srv:
                          type: object
                          description: Record data for type SRV.
                          required: *id012
                          properties:
                            records:
                              type: array
                              description: Unique records.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: A service location (RFC 2782).
                                required: *id013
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
                          required: *id014
                          properties:
                            records:
                              type: array
                              description: Unique records.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: A pointer to another name (RFC 1035 section 3.3.12).
                                required: *id015
                                properties:
                                  target:
                                    type: string
                                    description: Absolute, lowercase name without a trailing dot.
                        https:
                          type: object
                          description: Record data for type HTTPS.
                          required: *id001
                          properties:
                            records:
                              type: array
                              description: Unique records.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: A service binding (RFC 9460).
                                required: *id002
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
                          required: *id001
                          properties:
                            records:
                              type: array
                              description: Unique records.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: A service binding (RFC 9460).
                                required: *id002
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
                          required: *id016
                          properties:
                            records:
                              type: array
                              description: Unique records.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: The digest of a child zone's key (RFC 4034 section 5).
                                required: *id017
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
                          required: *id018
                          properties:
                            records:
                              type: array
                              description: Unique records.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: A TLS certificate association (RFC 6698).
                                required: *id019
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
                          required: *id020
                          properties:
                            records:
                              type: array
                              description: Unique records.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: An SSH host key fingerprint (RFC 4255).
                                required: *id021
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
                          required: *id022
                          properties:
                            records:
                              type: array
                              description: Unique records.
                              minItems: 1
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: A naming authority pointer (RFC 3403).
                                required: *id023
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
                        name:
                          type: string
                          description: Name relative to the zone, such as www, *.apps, or @ for the apex.
                        type:
                          type: string
                          description: Record type.
                          maxLength: 16
                          pattern: ^[A-Z][A-Z0-9]*$
                        ttl:
                          type: integer
                          description: TTL in seconds.
                          minimum: 0
                          maximum: 2147483647
                        wire:
                          type: array
                          description: Generated DNSSEC records, or transferred records, as base64 RDATA instead of a body.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                        variants:
                          type: array
                          description: Answers of which each query gets one. Zone transfers and ANY queries get the body instead.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: One of the alternative answers for a weighted record set.
                            required: *id024
                            properties:
                              weight:
                                type: integer
                                description: Share of the answers, relative to the other variants.
                                minimum: 1
                                maximum: 65535
                              values:
                                type: array
                                description: Addresses, or one CNAME target.
                                minItems: 1
                                x-kubernetes-list-type: atomic
                                items:
                                  type: string
                              signatures:
                                type: array
                                description: RRSIG records of these values as base64 RDATA.
                                x-kubernetes-list-type: atomic
                                items:
                                  type: string
            x-kubernetes-map-type: atomic
          status:
            type: object
            description: Observed state of the HostedZone. Written by controllers.
            properties:
              servers:
                type: array
                description: One entry for each name server.
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: The status of the zone on one name server. Each server updates only its own entry.
                  required:
                  - digest
                  - lastTransitionTime
                  - name
                  - observedGeneration
                  - serial
                  - state
                  properties:
                    name:
                      type: string
                      description: Name of the server (its pod name in a cluster).
                    observedGeneration:
                      type: integer
                      description: Generation of the HostedZone that the server last processed.
                      minimum: 0
                    serial:
                      type: integer
                      description: SOA serial that the server is serving.
                      minimum: 0
                      maximum: 4294967295
                    digest:
                      type: string
                      description: Digest of the snapshot being served, or empty if there is none.
                    state:
                      type: string
                      description: Serving, or Rejected when the newest snapshot could not be used.
                      enum:
                      - Serving
                      - Rejected
                    message:
                      type: string
                      description: Why a snapshot was rejected; empty otherwise.
                      maxLength: 2048
                    notifications:
                      type: integer
                      description: Increases when a primary sends a NOTIFY, which makes the manager refresh the zone.
                      minimum: 0
                    missingKeys:
                      type: array
                      description: TSIG keys that the zone's transfer rules name and the server lacks.
                      maxItems: 16
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                        maxLength: 1024
                    lastTransitionTime:
                      type: string
                      format: date-time
                      description: Time of the last change of this entry (RFC 3339).
    additionalPrinterColumns:
    - name: Domain
      type: string
      jsonPath: .spec.domainName
    - name: Serial
      type: integer
      jsonPath: .spec.serial
    - name: Digest
      type: string
      jsonPath: .spec.digest
      priority: 1
    - name: Servers
      type: string
      jsonPath: .status.servers[*].name
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    subresources:
      status: {}
