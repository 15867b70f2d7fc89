apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: zonehistories.dns.appthrust.io
spec:
  group: dns.appthrust.io
  names:
    kind: ZoneHistory
    listKind: ZoneHistoryList
    plural: zonehistories
    singular: zonehistory
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: ZoneHistory stores the recent changes to a Zone's records, for `dns-api zone history`. Only the manager
          writes it.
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
            description: Desired state of the ZoneHistory.
            properties:
              revision:
                type: integer
                description: Number of the latest revision.
                default: 0
                minimum: 0
              time:
                type: string
                description: Time of the latest revision.
              checksum:
                type: integer
                description: Checksum of the records, used to detect missing changes.
                default: 0
              log:
                type: string
                description: Revisions as JSON lines, oldest first, in gzip and base64 encoding.
              dropped:
                type: object
                description: For each namespace that exceeded its share of the log, the latest revision that lacks its changes.
                additionalProperties:
                  type: integer
              archived:
                type: integer
                description: Latest revision that was moved to the archive, the ZoneHistory <zone>.part-1.
                minimum: 0
              settings:
                type: string
                description: The zone's settings after the latest revision as JSON, to detect missing edits.
    additionalPrinterColumns:
    - name: Revision
      type: integer
      jsonPath: .spec.revision
    - name: Changed
      type: string
      jsonPath: .spec.time
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
