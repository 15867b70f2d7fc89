apiVersion: dns.appthrust.io/v1alpha1
kind: Provider
metadata:
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
  name: external.dns.appthrust.io
spec:
  display:
    name: External
    description: Monitors externally managed zones with DNS queries and reports missing or incorrect records.
  versions:
  - name: v1alpha1
    served: true
    storage: true
    zoneClass:
      schemas:
        parameters:
          openAPIV3Schema:
            type: object
            description: Settings of an external ZoneClass.
            properties:
              nameServers:
                type: array
                description: Name servers to query, each an IP address or host name with an optional :port. Defaults to the
                  servers in the zone's delegation.
                maxItems: 32
                x-kubernetes-list-type: atomic
                items:
                  type: string
              resolvers:
                type: array
                description: Recursive resolvers used to discover name servers, each an IP address with an optional :port.
                  Defaults to the controller's system resolvers.
                maxItems: 8
                x-kubernetes-list-type: atomic
                items:
                  type: string
              probeInterval:
                type: string
                description: How often to query the name servers, such as 60s or 5m. The minimum is 10s.
                default: 60s
                pattern: ^([0-9]{1,5}h)?([0-9]{1,5}m)?([0-9]{1,6}s)?$
              probeTimeout:
                type: string
                description: Timeout for each DNS query, from 1s to 30s.
                default: 5s
                pattern: ^([0-9]{1,5}h)?([0-9]{1,5}m)?([0-9]{1,6}s)?$
              requireAllServers:
                type: boolean
                description: If true, a RecordSet is Programmed only when all servers serve it. If false, one is enough.
                default: true
              deletionPolicy:
                type: string
                description: Observe blocks RecordSet deletion until no server serves its records. Forget does not wait.
                enum:
                - Observe
                - Forget
                default: Observe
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
            description: Must be empty. The external provider does not adopt zones.
            properties: {}
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of an external zone.
            properties:
              servers:
                type: array
                description: Results for each queried name server.
                maxItems: 64
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: One server of an external zone.
                  required:
                  - server
                  - answer
                  properties:
                    server:
                      type: string
                      description: Server name, followed by the address if it has several.
                    answer:
                      type: string
                      description: NOERROR if the server is authoritative for the zone, otherwise the failure.
                    serial:
                      type: integer
                      description: SOA serial returned by the server.
                      minimum: 0
    recordSet:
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
            description: Must be empty. The external provider has no RecordSet options.
            properties: {}
        adoption:
          openAPIV3Schema:
            type: object
            description: Must be empty. The external provider does not adopt records.
            properties: {}
        statusProviderData:
          openAPIV3Schema:
            type: object
            description: Observed state of an external record set.
            properties:
              pending:
                type: array
                description: Zone file lines to add to the zone. Comment lines list records to remove.
                maxItems: 128
                x-kubernetes-list-type: atomic
                items:
                  type: string
    zoneUnit:
      parts: true
      places: true
      keepRecords: true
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
