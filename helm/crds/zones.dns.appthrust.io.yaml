apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: zones.dns.appthrust.io
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: dns.appthrust.io
  names:
    kind: Zone
    listKind: ZoneList
    plural: zones
    singular: zone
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
        description: Zone declares a DNS zone.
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
            description: Desired state of the Zone.
            properties:
              domainName:
                type: string
                description: Domain name in lowercase ASCII, without a trailing dot. Use Punycode for IDNs. Immutable.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to change it, create a new object and delete this one
              zoneClassRef:
                type: object
                description: ZoneClass that the zone uses, until it moves. Immutable.
                properties:
                  namespace:
                    type: string
                    description: Namespace of the referenced object. Defaults to the local namespace.
                  name:
                    type: string
                    description: Name of the referenced object.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to move the zone, add an entry to spec.moves or run `dns-api zone move ZONE`
              provider:
                type: object
                description: Provider and version that this spec uses. The provider must match the ZoneClass's. Immutable.
                properties:
                  name:
                    type: string
                    description: Name of the Provider, such as hosted.dns.appthrust.io.
                  version:
                    type: string
                    description: Served version of the Provider, such as v1alpha1.
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: is immutable; to move the zone, add an entry to spec.moves or run `dns-api zone move ZONE`
              adoption:
                type: object
                description: Existing zone to adopt from the provider. The Provider defines the schema.
                x-kubernetes-preserve-unknown-fields: true
              allowedRecordSets:
                type: array
                description: Grants for RecordSets in other namespaces. The Zone's own namespace is always allowed.
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: A grant that lets other namespaces create RecordSets in the zone.
                  properties:
                    namespaces:
                      type: object
                      description: Namespaces that may create RecordSets in the zone.
                      properties:
                        from:
                          type: string
                          description: 'All, or Selector for the namespaces that match selector. Default: Selector.'
                        selector:
                          type: object
                          description: Namespace label selector. Must not be empty, and is forbidden if from is All.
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
                    records:
                      type: array
                      description: Allowed names and types. A RecordSet must match one entry. Required unless namespaces.from
                        is All, where the default is A, AAAA and CNAME for all names but the apex, wildcards and those with
                        an underscore.
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: Names and types of record sets that a grant covers.
                        properties:
                          name:
                            type: object
                            description: Names that the grant covers.
                            properties:
                              pattern:
                                type: string
                                description: RE2 pattern that must match the entire relative name, such as www, @ or *.apps.
                          types:
                            type: array
                            description: Record types that the grant covers.
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                    open:
                      type: boolean
                      description: Whether the grant allows only names that are not in use. An open grant gives no right to
                        adopt records or to share a name, and cannot have the types NS, DS and DNAME. A grant without records
                        is always open.
                    maxRecordSets:
                      type: integer
                      description: Maximum number of record sets that each namespace can publish under this grant. Lowering
                        it deletes nothing. Unlimited if omitted.
              evictions:
                type: array
                description: Records of other namespaces to delete and keep out. The change guard does not apply.
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: Records of another namespace that are deleted and cannot be published again, whatever the grants
                    allow.
                  properties:
                    namespace:
                      type: string
                      description: Namespace whose records are evicted. Must not be the Zone's.
                    name:
                      type: string
                      description: Name relative to the zone, such as www or @. This is not a pattern. If omitted, all names.
                    type:
                      type: string
                      description: Record type. If omitted, all types, and also the name's ACME challenges and service bindings.
              takeovers:
                type: array
                description: Hostnames that a namespace gets although the provider has other A, AAAA or CNAME records for
                  them. An entry can be removed once its hostname is live.
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: A hostname whose existing addresses, aliases or CNAME at the provider a namespace may replace.
                  properties:
                    name:
                      type: string
                      description: Name relative to the zone, such as www or @. This is not a pattern.
                    namespace:
                      type: string
                      description: Namespace whose request replaces the records. It still needs a grant for the name.
              sources:
                type: object
                description: Services, Ingresses and routes whose hostnames the zone publishes.
                properties:
                  select:
                    type: array
                    description: The Zone publishes the sources that match one of these selectors. Without select and fallback,
                      it publishes those that no other Zone of its domain selects.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A selector for sources. A source must match every field that is set, so an empty selector
                        matches all.
                      properties:
                        kinds:
                          type: array
                          description: Kinds of objects to match.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: The kinds of objects that request hostnames.
                        parentKinds:
                          type: array
                          description: Matches the routes that are attached directly to a Gateway, or through a ListenerSet.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: The kinds of objects that a route can be attached to.
                        ingressClasses:
                          type: array
                          description: Matches the Ingresses and Traefik routes of these classes.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                        gateways:
                          type: array
                          description: Matches the routes that are attached to these Gateways. A namespace or name can be
                            *.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A reference to an object, with an optional namespace.
                            properties:
                              namespace:
                                type: string
                                description: Namespace of the referenced object. Defaults to the local namespace.
                              name:
                                type: string
                                description: Name of the referenced object.
                        labels:
                          type: object
                          description: Matches the labels of the Service, Ingress, route or other object.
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
                        annotations:
                          type: object
                          description: Matches the annotations of that object. Never matches an EndpointRecordSet that you
                            wrote.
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
                        namespaces:
                          type: array
                          description: Matches the objects in these namespaces.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                        gatewayLabels:
                          type: object
                          description: Matches the routes that are attached to Gateways with these labels.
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
                        serviceTypes:
                          type: array
                          description: Matches the Services of these types.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: The type of a Service. A headless Service does not count as ClusterIP.
                  fallback:
                    type: array
                    description: Further sources, which are published only for hostnames that no selected source has.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: A selector for sources. A source must match every field that is set, so an empty selector
                        matches all.
                      properties:
                        kinds:
                          type: array
                          description: Kinds of objects to match.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: The kinds of objects that request hostnames.
                        parentKinds:
                          type: array
                          description: Matches the routes that are attached directly to a Gateway, or through a ListenerSet.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: The kinds of objects that a route can be attached to.
                        ingressClasses:
                          type: array
                          description: Matches the Ingresses and Traefik routes of these classes.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                        gateways:
                          type: array
                          description: Matches the routes that are attached to these Gateways. A namespace or name can be
                            *.
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A reference to an object, with an optional namespace.
                            properties:
                              namespace:
                                type: string
                                description: Namespace of the referenced object. Defaults to the local namespace.
                              name:
                                type: string
                                description: Name of the referenced object.
                        labels:
                          type: object
                          description: Matches the labels of the Service, Ingress, route or other object.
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
                        annotations:
                          type: object
                          description: Matches the annotations of that object. Never matches an EndpointRecordSet that you
                            wrote.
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
                        namespaces:
                          type: array
                          description: Matches the objects in these namespaces.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                        gatewayLabels:
                          type: object
                          description: Matches the routes that are attached to Gateways with these labels.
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
                        serviceTypes:
                          type: array
                          description: Matches the Services of these types.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                            description: The type of a Service. A headless Service does not count as ClusterIP.
                  excludeNetworks:
                    type: array
                    description: Networks such as 10.0.0.0/8 whose addresses are not published for sources or copied from
                      an included Zone. The entry `private` stands for all private, shared, link-local and loopback networks.
                      In a public Zone, the default is [private] for new names, and [] allows every address.
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
                  hostnames:
                    type: object
                    description: The hostnames that sources can publish.
                    properties:
                      include:
                        type: array
                        description: Patterns of the hostnames to publish. Defaults to all.
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                      exclude:
                        type: array
                        description: Patterns of the hostnames to leave out, even if included.
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                  ignoreIngressTLS:
                    type: boolean
                    description: Whether to leave out hosts that an Ingress has only in spec.tls.
                  ignoreTargetAnnotations:
                    type: boolean
                    description: Whether to publish the address of a source's load balancer or Gateway even if a target annotation
                      names another. Set this in a LAN view if the annotations lead to a tunnel or a router.
                  coverChildZones:
                    type: boolean
                    description: Whether to publish the hostnames of this namespace's child Zones of other ZoneClasses too,
                      instead of delegating to them. Set this in a view that lacks the child zones of another view.
                  defaults:
                    type: object
                    description: Settings that annotations override.
                    properties:
                      proxied:
                        type: boolean
                        description: Whether Cloudflare proxies hostnames, except those with private addresses or underscores.
                      targets:
                        type: array
                        description: IP addresses, or one hostname, for sources without an address.
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                      overrideAddresses:
                        type: boolean
                        description: Whether targets also replaces discovered addresses, such as a load balancer's.
                      ttl:
                        type: integer
                        description: Time to live in seconds. At Cloudflare, 1 means automatic.
                      addressFamilies:
                        type: array
                        description: Families of the addresses and aliases to publish. Defaults to both.
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                          description: An IP version.
                      alias:
                        type: boolean
                        description: Whether to prefer an alias to a CNAME below the apex, on Route 53 and in hosted zones.
              include:
                type: object
                description: Zone whose records this zone also publishes, unless its own RecordSets override them.
                properties:
                  name:
                    type: string
                    description: Name of a Zone that has the same namespace and domain.
                  adoption:
                    type: object
                    description: The spec.adoption of every copy, if the provider already has some of the records.
                    x-kubernetes-preserve-unknown-fields: true
              delegation:
                type: object
                description: Maintains the zone's NS, glue and DS records in its parent Zone, even if this object is empty.
                  A parent in another namespace must grant type NS for the name.
                properties:
                  ttl:
                    type: integer
                    description: TTL of the records in seconds. Deleting the Zone takes this long. Defaults to 300.
                  serverGroup:
                    type: string
                    description: Server group of the parent, or an empty string for the default group and other providers.
                      Defaults to the zone's own group.
                  skipPublicParents:
                    type: boolean
                    description: 'If true, the same as spec.reachableFrom: PrivateNetwork, which takes precedence.'
              reachableFrom:
                type: string
                description: Where the zone's name servers can be queried from. This restricts no query. A public parent never
                  delegates to a zone on a PrivateNetwork, and a zone on the Internet takes no private data from sources or
                  an included Zone. Defaults to PrivateNetwork if the Zone has no spec.delegation and only private name servers.
                  Any other primary zone defaults to Internet, unless it is in a named server group or all known addresses
                  of its name servers are private. At Route 53 and Cloudflare, the ZoneClass decides.
              reverse:
                type: object
                description: Makes a reverse zone publish a PTR record for each address in the selected forward Zones.
                properties:
                  zones:
                    type: array
                    description: Names of Zones in the same namespace. If omitted, all of its Zones that have the same server
                      group or, at other providers, the same ZoneClass.
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
              secondary:
                type: object
                description: Serves a copy of the zone from another name server instead of RecordSets. It cannot be added
                  later. Removing it converts the zone, as soon as every transferred record set has a RecordSet.
                properties:
                  primaries:
                    type: array
                    description: IP addresses, with an optional port, that are tried in order. The ZoneClass must allow them.
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
                  tsigSecretRef:
                    type: object
                    description: TSIG key that signs the requests to the primaries (RFC 8945).
                    properties:
                      name:
                        type: string
                        description: Name of the Secret, in the Zone's namespace.
                      revision:
                        type: string
                        description: Any text. The Secret is read for each refresh, and changing this starts one at once.
                  retransfer:
                    type: string
                    description: Change this value, for example to the current time, to transfer the whole zone again even
                      if the primary's serial has not increased.
                  refresh:
                    type: string
                    description: Change this value, for example to the current time, to ask the primary for its serial now,
                      and to transfer the zone if that is newer.
                  forceConversion:
                    type: boolean
                    description: Stop transferring and publish the RecordSets, even if that drops transferred records.
              catalog:
                type: boolean
                description: Makes this a catalog zone (RFC 9432), which lists the zones of its server group instead of RecordSets.
                  It must be in the namespace of the ZoneClass. Another server's catalog cannot be followed. Immutable.
              moves:
                type: array
                description: Moves to other ZoneClasses, oldest first. The last finished one overrides zoneClassRef, provider
                  and adoption, so keep the entries in the manifest.
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: A move of the zone to another ZoneClass.
                  properties:
                    zoneClassRef:
                      type: object
                      description: ZoneClass of the destination.
                      properties:
                        namespace:
                          type: string
                          description: Namespace of the referenced object. Defaults to the local namespace.
                        name:
                          type: string
                          description: Name of the referenced object.
                    provider:
                      type: object
                      description: Provider and version of that ZoneClass.
                      properties:
                        name:
                          type: string
                          description: Name of the Provider, such as hosted.dns.appthrust.io.
                        version:
                          type: string
                          description: Served version of the Provider, such as v1alpha1.
                    adoption:
                      type: object
                      description: Existing zone to adopt at the destination. The Provider defines the schema.
                      x-kubernetes-preserve-unknown-fields: true
                    step:
                      type: string
                      description: Prepare publishes the zone at both places. Finish gives up the old place as soon as the
                        new one is ready, so change the delegation at your registrar first. Cancel gives up the new place.
                      default: Prepare
                    recordAdoption:
                      type: object
                      description: The spec.adoption for the zone's records, if the destination already has some of them.
                      x-kubernetes-preserve-unknown-fields: true
                    deleteRecords:
                      type: boolean
                      description: Whether to delete the records at the place that is given up. By default they stay.
            x-kubernetes-validations:
            - rule: has(self.domainName) == has(oldSelf.domainName)
              message: domainName is immutable; to change it, create a new object and delete this one
            - rule: has(self.zoneClassRef) == has(oldSelf.zoneClassRef)
              message: zoneClassRef is immutable; to move the zone, add an entry to spec.moves or run `dns-api zone move ZONE`
            - rule: has(self.provider) == has(oldSelf.provider)
              message: provider is immutable; to move the zone, add an entry to spec.moves or run `dns-api zone move ZONE`
          status:
            type: object
            description: Observed state of the Zone. Written by controllers.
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
              nameServers:
                type: array
                description: Authoritative name servers to delegate the zone to.
                x-kubernetes-list-type: set
                items:
                  type: string
              reachableFrom:
                type: string
                description: Value of spec.reachableFrom, or its default. Absent if it is unknown.
                enum:
                - Internet
                - PrivateNetwork
              provider:
                type: object
                description: Provider-specific status of the zone.
                properties:
                  name:
                    type: string
                    description: Provider that reports this status, if the zone has moved from spec.provider.
                  data:
                    type: object
                    description: Data reported by the provider. The Provider defines the schema.
                    x-kubernetes-preserve-unknown-fields: true
              blockedChange:
                type: object
                description: Change that is held back until it is confirmed.
                required:
                - cause
                - confirmation
                - message
                properties:
                  cause:
                    type: string
                    description: ChangeGuard, DeletionProtection, LastingDelegation, HiddenNames or FrozenNames.
                    enum:
                    - ChangeGuard
                    - DeletionProtection
                    - LastingDelegation
                    - HiddenNames
                    - FrozenNames
                  confirmation:
                    type: string
                    description: Value of the annotation dns.appthrust.io/confirm-change that confirms exactly this change.
                  message:
                    type: string
                    description: What is blocked, and why.
              sourceHistory:
                type: object
                description: Current and earlier source settings, used to freeze the names that an edit leaves out.
                properties:
                  settings:
                    type: array
                    description: The current settings, and earlier ones that were the last to select a published name.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  confirmed:
                    type: string
                    description: Digest of the current settings, if the names that they leave out may be deleted.
                  coversRouteClasses:
                    type: boolean
                    description: Whether the classes of Traefik routes counted when that deletion was confirmed.
                  confirmations:
                    type: integer
                    description: Number of such confirmations so far. Each hash is valid only once.
                    minimum: 0
              servedBy:
                type: object
                description: Where the zone is published.
                required:
                - provider
                properties:
                  provider:
                    type: string
                    description: Name of the Provider. After a move, it can differ from spec.provider.
                  switched:
                    type: integer
                    description: Number of entries of spec.moves that led there.
                    default: 0
                    minimum: 0
              removals:
                type: array
                description: 'What controllers can now remove, because nothing else delays the Zone''s deletion: its Delegation,
                  or the Standby place of a move.'
                x-kubernetes-list-type: atomic
                items:
                  type: string
                  description: What another controller must remove before a terminating Zone's ZoneUnits are deleted.
                  enum:
                  - Delegation
                  - Standby
              move:
                type: object
                description: State of the latest entry of spec.moves.
                required:
                - phase
                - switched
                - place
                properties:
                  observedGeneration:
                    type: integer
                    description: Generation that this state is based on. It stays once the move has ended.
                    minimum: 0
                  phase:
                    type: string
                    description: Refused, Publishing, Ready, Switching, Draining, Retiring, Finished or Cancelled.
                    enum:
                    - Refused
                    - Publishing
                    - Ready
                    - Switching
                    - Draining
                    - Retiring
                    - Finished
                    - Cancelled
                  switched:
                    type: integer
                    description: Number of entries of spec.moves that have taken effect and cannot be cancelled.
                    minimum: 0
                  place:
                    type: integer
                    description: Number in the names of the active ZoneUnits.
                    minimum: 0
                  message:
                    type: string
                    description: What the move is waiting for.
                  problems:
                    type: array
                    description: What someone must fix before the move can go on.
                    x-kubernetes-list-type: atomic
                    items:
                      type: string
                  standby:
                    type: object
                    description: The other place, while there are two.
                    required:
                    - place
                    - zoneClassRef
                    properties:
                      place:
                        type: integer
                        description: Number in the names of its ZoneUnits.
                        minimum: 0
                      zoneClassRef:
                        type: object
                        description: Its ZoneClass.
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
                      nameServers:
                        type: array
                        description: Its name servers.
                        x-kubernetes-list-type: atomic
                        items:
                          type: string
                      ownership:
                        type: object
                        description: Set before the switch, if the destination tracks ownership.
                        required: &id001
                        - ownerID
                        properties:
                          ownerID:
                            type: string
                            description: Owner ID under which the records are tracked.
                          problem:
                            type: object
                            description: Set while tracking does not work.
                            required: &id002
                            - reason
                            - message
                            properties:
                              reason:
                                type: string
                                description: Kind of problem.
                                enum: &id003
                                - WriteRefused
                                - NotStored
                                - SnapshotFull
                                - Unreadable
                                - CompetingHistories
                                - DuplicateOwner
                                - ProviderUnavailable
                              message:
                                type: string
                                description: The problem, what it blocks, and the fix.
                          orphanCount:
                            type: integer
                            description: Number of orphaned record sets, if there are any.
                            minimum: 1
                          orphans:
                            type: array
                            description: The first 100 orphaned record sets. Retained ones come last.
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              description: Records with one name and type that the owner's snapshot lists, but that nothing
                                declares.
                              required: &id004
                              - name
                              - type
                              properties:
                                name:
                                  type: string
                                  description: Absolute name of the records.
                                type:
                                  type: string
                                  description: Record type.
                                values:
                                  type: array
                                  description: The first values, shortened for display.
                                  x-kubernetes-list-type: atomic
                                  items:
                                    type: string
                                retained:
                                  type: boolean
                                  description: Whether recordDeletionPolicy Retain kept the records. A removal skips them.
                                shared:
                                  type: boolean
                                  description: Whether the record set also has values of another owner, and the provider cannot
                                    safely remove only these values. A removal skips them.
                          removalToken:
                            type: string
                            description: Value that confirms the removal of exactly the listed orphans that are neither retained
                              nor shared.
                  drainUntil:
                    type: string
                    description: When the delegation to the old place leaves the last cache (RFC 3339).
              ownership:
                type: object
                description: Set if the zone tracks ownership.
                required: *id001
                properties:
                  ownerID:
                    type: string
                    description: Owner ID under which the records are tracked.
                  problem:
                    type: object
                    description: Set while tracking does not work.
                    required: *id002
                    properties:
                      reason:
                        type: string
                        description: Kind of problem.
                        enum: *id003
                      message:
                        type: string
                        description: The problem, what it blocks, and the fix.
                  orphanCount:
                    type: integer
                    description: Number of orphaned record sets, if there are any.
                    minimum: 1
                  orphans:
                    type: array
                    description: The first 100 orphaned record sets. Retained ones come last.
                    x-kubernetes-list-type: atomic
                    items:
                      type: object
                      description: Records with one name and type that the owner's snapshot lists, but that nothing declares.
                      required: *id004
                      properties:
                        name:
                          type: string
                          description: Absolute name of the records.
                        type:
                          type: string
                          description: Record type.
                        values:
                          type: array
                          description: The first values, shortened for display.
                          x-kubernetes-list-type: atomic
                          items:
                            type: string
                        retained:
                          type: boolean
                          description: Whether recordDeletionPolicy Retain kept the records. A removal skips them.
                        shared:
                          type: boolean
                          description: Whether the record set also has values of another owner, and the provider cannot safely
                            remove only these values. A removal skips them.
                  removalToken:
                    type: string
                    description: Value that confirms the removal of exactly the listed orphans that are neither retained nor
                      shared.
            default:
              observedGeneration: 0
    additionalPrinterColumns:
    - name: Domain
      type: string
      jsonPath: .spec.domainName
    - name: Provider
      type: string
      jsonPath: .status.servedBy.provider
    - name: Move
      type: string
      jsonPath: .status.move.phase
      priority: 1
    - name: Accepted
      type: string
      jsonPath: .status.conditions[?(@.type=="Accepted")].status
    - name: Programmed
      type: string
      jsonPath: .status.conditions[?(@.type=="Programmed")].status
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
    selectableFields:
    - jsonPath: .spec.domainName
    - jsonPath: .spec.catalog
    subresources:
      status: {}
