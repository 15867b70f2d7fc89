apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: syncstates.dns.appthrust.io
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: dns.appthrust.io
  names:
    kind: SyncState
    listKind: SyncStateList
    plural: syncstates
    singular: syncstate
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: SyncState stores what a directory declared at its last `dns-api sync`. Deleting it releases the records,
          which stay.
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
            description: Desired state of the SyncState.
            required:
            - name
            - id
            properties:
              name:
                type: string
                description: The `--name` of the directory.
                pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
              id:
                type: string
                description: Random ID that the annotations of the RecordSets repeat. Without this object, they mean nothing.
                pattern: ^[0-9a-f]{8}$
              zoneRef:
                type: object
                description: The Zone that has the records.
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
              recordNamespace:
                type: string
                description: Namespace of the RecordSets.
              digests:
                type: string
                description: One line for each record set or object, which ends with the digest of its last synced content.
                maxLength: 1000000
    additionalPrinterColumns:
    - name: Directory
      type: string
      jsonPath: .spec.name
    - name: Zone
      type: string
      jsonPath: .spec.zoneRef.name
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
