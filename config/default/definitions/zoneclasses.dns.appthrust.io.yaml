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
        description: How the zones of a kind are provided, and from which namespaces they may be claimed.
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
            description: What the ZoneClass says.
            properties:
              provider:
                type: object
                description: Provider and version that the parameters are written for; immutable.
                properties:
                  name:
                    type: string
                    description: Name of the Provider, such as hosted.dns.appthrust.io.
                  version:
                    type: string
                    description: Served version of the Provider, such as v1alpha1.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable
              controllerName:
                type: string
                description: Controller that serves the class, such as hosted.dns.appthrust.io/controller; immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable
              identityRef:
                type: object
                description: Identity of the provider; required exactly when the Provider version has an identity kind.
                properties:
                  name:
                    type: string
                    description: Name of the provider's identity object.
              parameters:
                type: object
                description: Settings of the provider; their schema stands in the Provider.
                x-kubernetes-preserve-unknown-fields: true
              allowedZones:
                type: object
                description: Who may claim zones of this class; the own namespace when left out.
                properties:
                  namespaces:
                    type: object
                    description: Namespaces whose Zones may use the class.
                    properties:
                      from:
                        type: string
                        description: Same for the class's own namespace, Selector for those with matching labels, All for
                          every one.
                        default: Same
                      selector:
                        type: object
                        description: 'Labels of the namespaces; needed with from: Selector and only then.'
                        properties:
                          matchLabels:
                            type: object
                            description: Labels that must be present with these values.
                            additionalProperties:
                              type: string
                          matchExpressions:
                            type: array
                            description: Requirements that must all hold.
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              description: One `metav1.LabelSelectorRequirement`.
                              properties:
                                key:
                                  type: string
                                  description: Label key that the requirement speaks of.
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
                      description: Domains that a set of namespaces may claim.
                      properties:
                        selector:
                          type: object
                          description: Labels of the namespaces; must not be empty.
                          properties:
                            matchLabels:
                              type: object
                              description: Labels that must be present with these values.
                              additionalProperties:
                                type: string
                            matchExpressions:
                              type: array
                              description: Requirements that must all hold.
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: One `metav1.LabelSelectorRequirement`.
                                properties:
                                  key:
                                    type: string
                                    description: Label key that the requirement speaks of.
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
                          description: Domain names; each includes its subdomains.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                  adoption:
                    type: object
                    description: Namespaces whose Zones may set spec.adoption. If omitted, all that may use the class.
                    properties:
                      from:
                        type: string
                        description: Same for the class's own namespace, Selector for those with matching labels, All for
                          every one.
                        default: Same
                      selector:
                        type: object
                        description: 'Labels of the namespaces; needed with from: Selector and only then.'
                        properties:
                          matchLabels:
                            type: object
                            description: Labels that must be present with these values.
                            additionalProperties:
                              type: string
                          matchExpressions:
                            type: array
                            description: Requirements that must all hold.
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              description: One `metav1.LabelSelectorRequirement`.
                              properties:
                                key:
                                  type: string
                                  description: Label key that the requirement speaks of.
                                operator:
                                  type: string
                                  description: In, NotIn, Exists or DoesNotExist.
                                values:
                                  type: array
                                  description: Label values for In and NotIn.
                                  x-kubernetes-list-type: atomic
                                  items:
                                    type: string
              changeGuard:
                type: object
                description: Holds a step that would delete or change too many of a zone's programmed record sets until the
                  Zone carries the annotation dns.appthrust.io/confirm-change with the hash from its Programmed condition.
                  No guard when left out.
                properties:
                  maxPercent:
                    type: integer
                    description: Share of a zone's programmed record sets, 1 to 100, that one step may delete or change.
                    default: 30
                  minRecords:
                    type: integer
                    description: Zones with fewer programmed record sets than this are not guarded.
                    default: 10
            x-kubernetes-validations:
            - rule: has(self.provider) == has(oldSelf.provider)
              message: provider is immutable
            - rule: has(self.controllerName) == has(oldSelf.controllerName)
              message: controllerName is immutable
          status:
            type: object
            description: What is so, written by controllers.
            properties:
              observedGeneration:
                type: integer
                description: Generation that the conditions speak of.
                minimum: 0
              conditions:
                type: array
                description: What is so, one entry for each condition type.
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
                items:
                  type: object
                  description: One `metav1.Condition`.
                  required:
                  - reason
                  - status
                  - type
                  properties:
                    type:
                      type: string
                      description: What the condition speaks of, in CamelCase.
                    status:
                      type: string
                      description: True, False or Unknown.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                    observedGeneration:
                      type: integer
                      description: Generation of the object that the condition was decided for.
                      minimum: 0
                    lastTransitionTime:
                      type: string
                      format: date-time
                      description: When the status last changed (RFC 3339).
                    reason:
                      type: string
                      description: Why, as one CamelCase word for programs.
                    message:
                      type: string
                      description: Why, as a sentence for people.
                      maxLength: 32768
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
