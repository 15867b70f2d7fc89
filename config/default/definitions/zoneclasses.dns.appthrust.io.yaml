apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: zoneclasses.dns.appthrust.io
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: dns.appthrust.io
  names:
    kind: ZoneClass
    listKind: ZoneClassList
    plural: zoneclasses
    singular: zoneclass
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
        description: ZoneClass selects and configures the provider for a set of Zones, and controls which namespaces may use
          it.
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
            description: Desired state of the ZoneClass.
            properties:
              provider:
                type: object
                description: Provider and version that the parameters use. Immutable.
                properties:
                  name:
                    type: string
                    description: Name of the Provider, such as hosted.dns.appthrust.io.
                  version:
                    type: string
                    description: Served version of the Provider, such as v1alpha1.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              controllerName:
                type: string
                description: Controller that manages the class, such as hosted.dns.appthrust.io/controller. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              identityRef:
                type: object
                description: Identity with the provider's credentials. Required if the Provider version declares an identity
                  kind, forbidden otherwise.
                properties:
                  name:
                    type: string
                    description: Name of the provider's identity object.
              parameters:
                type: object
                description: Provider-specific parameters. The Provider defines the schema.
                x-kubernetes-preserve-unknown-fields: true
              allowedZones:
                type: object
                description: Zones that may use this class. Defaults to those in the same namespace.
                properties:
                  namespaces:
                    type: object
                    description: Namespaces whose Zones may use the class.
                    properties:
                      from:
                        type: string
                        description: 'Namespaces to allow: Same (that of the ZoneClass), Selector (those matching selector)
                          or All.'
                        default: Same
                      selector:
                        type: object
                        description: Namespace label selector. Required if from is Selector, forbidden otherwise.
                        properties:
                          matchLabels:
                            type: object
                            description: Labels that must be present with these values.
                            additionalProperties:
                              type: string
                          matchExpressions:
                            type: array
                            description: Requirements that must all match.
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              description: A label selector requirement, in the format of `metav1.LabelSelectorRequirement`.
                              properties:
                                key:
                                  type: string
                                  description: Label key that the requirement applies to.
                                operator:
                                  type: string
                                  description: In, NotIn, Exists or DoesNotExist.
                                values:
                                  type: array
                                  description: Label values for In and NotIn.
                                  x-kubernetes-list-type: atomic
                                  items:
                                    type: string
                  domains:
                    type: array
                    description: Domains per namespace. If set, a Zone must match an entry; if omitted, any domain is allowed.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: Domains for which a set of namespaces may create Zones.
                      properties:
                        selector:
                          type: object
                          description: Namespace label selector. Must not be empty.
                          properties:
                            matchLabels:
                              type: object
                              description: Labels that must be present with these values.
                              additionalProperties:
                                type: string
                            matchExpressions:
                              type: array
                              description: Requirements that must all match.
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: A label selector requirement, in the format of `metav1.LabelSelectorRequirement`.
                                properties:
                                  key:
                                    type: string
                                    description: Label key that the requirement applies to.
                                  operator:
                                    type: string
                                    description: In, NotIn, Exists or DoesNotExist.
                                  values:
                                    type: array
                                    description: Label values for In and NotIn.
                                    x-kubernetes-list-type: atomic
                                    items:
                                      type: string
                        names:
                          type: array
                          description: Domain names; each includes its subdomains, unless exact is set.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                        exact:
                          type: boolean
                          description: Allows only the names themselves, without subdomains.
                  adoption:
                    type: object
                    description: Namespaces whose Zones may take over existing zones. Defaults to all allowed namespaces.
                    properties:
                      from:
                        type: string
                        description: 'Namespaces to allow: Same (that of the ZoneClass), Selector (those matching selector)
                          or All.'
                        default: Same
                      selector:
                        type: object
                        description: Namespace label selector. Required if from is Selector, forbidden otherwise.
                        properties:
                          matchLabels:
                            type: object
                            description: Labels that must be present with these values.
                            additionalProperties:
                              type: string
                          matchExpressions:
                            type: array
                            description: Requirements that must all match.
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              description: A label selector requirement, in the format of `metav1.LabelSelectorRequirement`.
                              properties:
                                key:
                                  type: string
                                  description: Label key that the requirement applies to.
                                operator:
                                  type: string
                                  description: In, NotIn, Exists or DoesNotExist.
                                values:
                                  type: array
                                  description: Label values for In and NotIn.
                                  x-kubernetes-list-type: atomic
                                  items:
                                    type: string
              ttl:
                type: object
                description: Default and minimum TTL of the zones' RecordSets.
                properties:
                  default:
                    type: integer
                    description: TTL in seconds of the records of sources and commands that name none. Defaults to 300, or
                      to minimum if that is higher.
                  minimum:
                    type: integer
                    description: A RecordSet with a lower TTL is published with this one.
              changeGuard:
                type: object
                description: Blocks changes that delete or modify too many of a zone's record sets. To confirm such a change,
                  set the Zone's dns.appthrust.io/confirm-change annotation to the hash in its Programmed condition. Disabled
                  if omitted.
                properties:
                  maxPercent:
                    type: integer
                    description: Maximum percentage (1 to 100) of programmed record sets that may be deleted or modified at
                      once.
                    default: 30
                  minRecords:
                    type: integer
                    description: Zones with fewer programmed record sets than this are not guarded.
                    default: 10
              deletionProtection:
                type: boolean
                description: Keeps records published until their deletion is confirmed as for changeGuard. That applies if
                  more than 30% of a zone's hand-written RecordSets are deleted at once, and to RecordSets that are deleted
                  along with their Zone, their namespace or the RecordSet CRD. The records of sources, such as Ingresses,
                  go with their own namespace. Disabled if omitted.
            x-kubernetes-validations:
            - rule: has(self.provider) == has(oldSelf.provider)
              message: provider is immutable; to change it, create a new object and delete this one
            - rule: has(self.controllerName) == has(oldSelf.controllerName)
              message: controllerName is immutable; to change it, create a new object and delete this one
          status:
            type: object
            description: Observed state of the ZoneClass. Written by controllers.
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
                      enum:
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
            default:
              observedGeneration: 0
    additionalPrinterColumns:
    - name: Provider
      type: string
      jsonPath: .spec.provider.name
    - name: Controller
      type: string
      jsonPath: .spec.controllerName
      priority: 1
    - name: Accepted
      type: string
      jsonPath: .status.conditions[?(@.type=="Accepted")].status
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
    subresources:
      status: {}
