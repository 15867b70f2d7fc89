apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: providers.dns.appthrust.io
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: dns.appthrust.io
  names:
    kind: Provider
    listKind: ProviderList
    plural: providers
    singular: provider
    categories:
    - dns
  scope: Cluster
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        description: 'Provider describes a DNS provider: its versions, payload schemas and validation rules.'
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
            description: Desired state of the Provider.
            required:
            - display
            - versions
            properties:
              display:
                type: object
                description: Information about the provider for user interfaces.
                required:
                - name
                properties:
                  name:
                    type: string
                    description: Human-readable name of the provider.
                  description:
                    type: string
                    description: Short description of the provider.
                  logo:
                    type: object
                    description: Logo of the provider.
                    required:
                    - url
                    properties:
                      url:
                        type: string
                        description: URL of the logo image.
              versions:
                type: array
                description: Versions of the provider's schemas and rules.
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: One version of the provider's schemas and rules.
                  required:
                  - name
                  - recordSet
                  - served
                  - storage
                  properties:
                    name:
                      type: string
                      description: Name of the version, such as v1alpha1.
                    served:
                      type: boolean
                      description: Whether objects may reference this version.
                    storage:
                      type: boolean
                      description: Whether ZoneUnits use this version. Must be true for exactly one version.
                    deprecated:
                      type: boolean
                      description: Whether new objects should use another version.
                      default: false
                    identity:
                      type: object
                      description: Identity that the provider requires. Omit it if no credentials are needed.
                      required:
                      - resource
                      properties:
                        resource:
                          type: object
                          description: Resource kind that configures the provider's credentials.
                          required:
                          - group
                          - kind
                          properties:
                            group:
                              type: string
                              description: API group of the identity kind.
                            kind:
                              type: string
                              description: Name of the identity kind.
                            scope:
                              type: string
                              description: Must be Namespaced. An identity is in the same namespace as its ZoneClass.
                              default: Namespaced
                    zoneClass:
                      type: object
                      description: Schemas and rules for ZoneClasses.
                      properties:
                        validationRules:
                          type: array
                          description: CEL rules that validate the object.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A CEL validation rule. The validated object is available as `self`.
                            required: &id001
                            - rule
                            properties:
                              rule:
                                type: string
                                description: CEL expression that must evaluate to true.
                              message:
                                type: string
                                description: Error message reported when the rule fails.
                        conversion:
                          type: object
                          description: Conversion of the payload to the storage version.
                          properties:
                            toStorage:
                              type: object
                              description: Conversion to the storage version.
                              properties:
                                cel:
                                  type: string
                                  description: CEL expression that returns the converted payload.
                                webhook:
                                  type: object
                                  description: Webhook that converts the payload.
                                  required: &id002
                                  - clientConfig
                                  properties:
                                    clientConfig:
                                      type: object
                                      description: Connection settings of the webhook.
                                      required: &id003
                                      - service
                                      - caBundle
                                      properties:
                                        service:
                                          type: object
                                          description: Service that hosts the webhook.
                                          required: &id004
                                          - namespace
                                          - name
                                          properties:
                                            namespace:
                                              type: string
                                              description: Namespace of the Service.
                                            name:
                                              type: string
                                              description: Name of the Service.
                                            path:
                                              type: string
                                              description: URL path.
                                              default: /convert
                                            port:
                                              type: integer
                                              description: Port of the Service.
                                              default: 443
                                              minimum: 1
                                              maximum: 65535
                                        caBundle:
                                          type: string
                                          description: Base64-encoded PEM CA bundle used to verify the webhook's certificate.
                                    timeoutSeconds:
                                      type: integer
                                      description: Request timeout in seconds.
                                      default: 10
                                      minimum: 1
                                      maximum: 30
                        schemas:
                          type: object
                          description: Schemas of provider-specific fields.
                          properties:
                            parameters:
                              type: object
                              description: Schema of spec.parameters.
                              required: &id005
                              - openAPIV3Schema
                              properties:
                                openAPIV3Schema:
                                  type: object
                                  description: OpenAPI v3 schema. Every property must have a description.
                                  x-kubernetes-preserve-unknown-fields: true
                    zone:
                      type: object
                      description: Schemas and rules for Zones.
                      properties:
                        validationRules:
                          type: array
                          description: CEL rules that validate the object.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A CEL validation rule. The validated object is available as `self`.
                            required: *id001
                            properties:
                              rule:
                                type: string
                                description: CEL expression that must evaluate to true.
                              message:
                                type: string
                                description: Error message reported when the rule fails.
                        conversion:
                          type: object
                          description: Conversion of the payload to the storage version.
                          properties:
                            toStorage:
                              type: object
                              description: Conversion to the storage version.
                              properties:
                                cel:
                                  type: string
                                  description: CEL expression that returns the converted payload.
                                webhook:
                                  type: object
                                  description: Webhook that converts the payload.
                                  required: *id002
                                  properties:
                                    clientConfig:
                                      type: object
                                      description: Connection settings of the webhook.
                                      required: *id003
                                      properties:
                                        service:
                                          type: object
                                          description: Service that hosts the webhook.
                                          required: *id004
                                          properties:
                                            namespace:
                                              type: string
                                              description: Namespace of the Service.
                                            name:
                                              type: string
                                              description: Name of the Service.
                                            path:
                                              type: string
                                              description: URL path.
                                              default: /convert
                                            port:
                                              type: integer
                                              description: Port of the Service.
                                              default: 443
                                              minimum: 1
                                              maximum: 65535
                                        caBundle:
                                          type: string
                                          description: Base64-encoded PEM CA bundle used to verify the webhook's certificate.
                                    timeoutSeconds:
                                      type: integer
                                      description: Request timeout in seconds.
                                      default: 10
                                      minimum: 1
                                      maximum: 30
                        additionalConditionReasons:
                          type: array
                          description: Provider-specific condition reasons.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A provider-specific condition reason.
                            required: &id006
                            - conditionType
                            - status
                            - reason
                            - description
                            properties:
                              conditionType:
                                type: string
                                description: 'Condition type: Accepted or Programmed.'
                              status:
                                type: string
                                description: Condition status that the reason is reported with.
                                enum: &id007
                                - 'True'
                                - 'False'
                                - Unknown
                              reason:
                                type: string
                                description: The reason, in CamelCase.
                              description:
                                type: string
                                description: Explanation of when the reason is reported.
                        schemas:
                          type: object
                          description: Schemas of provider-specific fields.
                          properties:
                            adoption:
                              type: object
                              description: Schema of spec.adoption.
                              required: *id005
                              properties:
                                openAPIV3Schema:
                                  type: object
                                  description: OpenAPI v3 schema. Every property must have a description.
                                  x-kubernetes-preserve-unknown-fields: true
                            statusProviderData:
                              type: object
                              description: Schema of status.provider.data.
                              required: *id005
                              properties:
                                openAPIV3Schema:
                                  type: object
                                  description: OpenAPI v3 schema. Every property must have a description.
                                  x-kubernetes-preserve-unknown-fields: true
                        alwaysAdopts:
                          type: boolean
                          description: Whether every Zone takes over a zone that already exists, even without spec.adoption.
                            If true, allowedZones.adoption of the ZoneClass applies to all Zones.
                    recordSet:
                      type: object
                      description: Schemas and rules for RecordSets.
                      required:
                      - supportedTypes
                      properties:
                        validationRules:
                          type: array
                          description: CEL rules that validate the object.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A CEL validation rule. The validated object is available as `self`.
                            required: *id001
                            properties:
                              rule:
                                type: string
                                description: CEL expression that must evaluate to true.
                              message:
                                type: string
                                description: Error message reported when the rule fails.
                        conversion:
                          type: object
                          description: Conversion of the payload to the storage version.
                          properties:
                            toStorage:
                              type: object
                              description: Conversion to the storage version.
                              properties:
                                cel:
                                  type: string
                                  description: CEL expression that returns the converted payload.
                                webhook:
                                  type: object
                                  description: Webhook that converts the payload.
                                  required: *id002
                                  properties:
                                    clientConfig:
                                      type: object
                                      description: Connection settings of the webhook.
                                      required: *id003
                                      properties:
                                        service:
                                          type: object
                                          description: Service that hosts the webhook.
                                          required: *id004
                                          properties:
                                            namespace:
                                              type: string
                                              description: Namespace of the Service.
                                            name:
                                              type: string
                                              description: Name of the Service.
                                            path:
                                              type: string
                                              description: URL path.
                                              default: /convert
                                            port:
                                              type: integer
                                              description: Port of the Service.
                                              default: 443
                                              minimum: 1
                                              maximum: 65535
                                        caBundle:
                                          type: string
                                          description: Base64-encoded PEM CA bundle used to verify the webhook's certificate.
                                    timeoutSeconds:
                                      type: integer
                                      description: Request timeout in seconds.
                                      default: 10
                                      minimum: 1
                                      maximum: 30
                        additionalConditionReasons:
                          type: array
                          description: Provider-specific condition reasons.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A provider-specific condition reason.
                            required: *id006
                            properties:
                              conditionType:
                                type: string
                                description: 'Condition type: Accepted or Programmed.'
                              status:
                                type: string
                                description: Condition status that the reason is reported with.
                                enum: *id007
                              reason:
                                type: string
                                description: The reason, in CamelCase.
                              description:
                                type: string
                                description: Explanation of when the reason is reported.
                        supportedTypes:
                          type: array
                          description: Supported record types among A, AAAA, TXT, CNAME, MX, CAA and NS.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            maxLength: 16
                            pattern: ^(A|AAAA|TXT|CNAME|MX|CAA|NS|SRV|PTR|HTTPS|SVCB|DS|TLSA|SSHFP|NAPTR|DNAME|A6|AFSDB|AMTRELAY|APL|AVC|BRID|CDNSKEY|CDS|CERT|CSYNC|DHCID|DLV|DNSKEY|DSYNC|EUI48|EUI64|GPOS|HHIT|HINFO|HIP|IPSECKEY|ISDN|KEY|KX|L32|L64|LOC|LP|MB|MG|MINFO|MR|NID|NINFO|NSAP|NULL|OPENPGPKEY|PX|RESINFO|RP|RT|SMIMEA|SPF|TA|URI|WALLET|WKS|X25|TYPE[1-9][0-9]{0,4})$
                        extendedTypes:
                          type: array
                          description: Other supported record types, or "*" for all. Listing TXT, MX or CAA allows spec.rdata
                            for that type.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                        escapedNames:
                          type: boolean
                          description: Whether spec.name can contain the decimal escapes of DNS-SD instance names.
                        schemas:
                          type: object
                          description: Schemas of provider-specific fields.
                          properties:
                            options:
                              type: object
                              description: Schema of spec.options.
                              required: *id005
                              properties:
                                openAPIV3Schema:
                                  type: object
                                  description: OpenAPI v3 schema. Every property must have a description.
                                  x-kubernetes-preserve-unknown-fields: true
                            adoption:
                              type: object
                              description: Schema of spec.adoption.
                              required: *id005
                              properties:
                                openAPIV3Schema:
                                  type: object
                                  description: OpenAPI v3 schema. Every property must have a description.
                                  x-kubernetes-preserve-unknown-fields: true
                            statusProviderData:
                              type: object
                              description: Schema of status.provider.data.
                              required: *id005
                              properties:
                                openAPIV3Schema:
                                  type: object
                                  description: OpenAPI v3 schema. Every property must have a description.
                                  x-kubernetes-preserve-unknown-fields: true
                        disableValidations:
                          type: array
                          description: Core validations that the provider disables.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A core validation that the provider disables.
                            required: &id008
                            - name
                            - when
                            properties:
                              name:
                                type: string
                                description: Name of the validation.
                              when:
                                type: string
                                description: CEL expression. The validation is skipped when it evaluates to true.
                    zoneUnit:
                      type: object
                      description: Optional ZoneUnit features, and rules for RecordSets that share a DNS name.
                      properties:
                        parts:
                          type: boolean
                          description: Whether the provider's controller combines several ZoneUnits into one zone. If not,
                            a Zone has one ZoneUnit, which limits its size.
                        atomicReplacement:
                          type: boolean
                          description: Whether the provider replaces records in one step. If true, a RecordSet enters the
                            ZoneUnit as soon as deletion is requested for the RecordSets that it conflicts with.
                        zoneReplacement:
                          type: boolean
                          description: Whether the provider serves one Zone per domain and switches to the next without a
                            gap. If true, a ZoneUnit keeps the records that the next Zone also declares until the ZoneUnit
                            is deleted.
                        places:
                          type: boolean
                          description: Whether a Zone can move to the provider. Its controller must treat ZoneUnits with different
                            spec.zone.place as separate zones, and follow a change of spec.zone.zoneClassRef.
                        keepRecords:
                          type: boolean
                          description: Whether the provider leaves the zone and its records as they are when a ZoneUnit with
                            spec.zone.keepRecords is deleted. If not, the deletion of a Zone that asks for this waits.
                        zoneTransfers:
                          type: boolean
                          description: Whether a Zone can set spec.secondary or spec.catalog.
                        disableValidations:
                          type: array
                          description: Core validations that the provider disables.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A core validation that the provider disables.
                            required: *id008
                            properties:
                              name:
                                type: string
                                description: Name of the validation.
                              when:
                                type: string
                                description: CEL expression. The validation is skipped when it evaluates to true.
                        validationRules:
                          type: array
                          description: CEL rules that validate each pair of RecordSets with the same DNS name.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A CEL validation rule. The validated object is available as `self`.
                            required: *id001
                            properties:
                              rule:
                                type: string
                                description: CEL expression that must evaluate to true.
                              message:
                                type: string
                                description: Error message reported when the rule fails.
                    recordWithdrawal:
                      type: object
                      description: Set if this version supports RecordWithdrawals.
                      required:
                      - schemas
                      properties:
                        schemas:
                          type: object
                          description: Schemas of provider-specific fields.
                          required:
                          - statusProviderData
                          properties:
                            statusProviderData:
                              type: object
                              description: Schema of status.provider.data.
                              required: *id005
                              properties:
                                openAPIV3Schema:
                                  type: object
                                  description: OpenAPI v3 schema. Every property must have a description.
                                  x-kubernetes-preserve-unknown-fields: true
    additionalPrinterColumns:
    - name: Display
      type: string
      jsonPath: .spec.display.name
    - name: Versions
      type: string
      jsonPath: .spec.versions[*].name
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
