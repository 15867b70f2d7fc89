apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: endpointrecordsets.endpoint.dns.appthrust.io
  annotations:
    argocd.argoproj.io/sync-options: Delete=false,Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: endpoint.dns.appthrust.io
  names:
    kind: EndpointRecordSet
    listKind: EndpointRecordSetList
    plural: endpointrecordsets
    singular: endpointrecordset
    shortNames:
    - ers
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
        description: An EndpointRecordSet publishes hostnames that point to a set of targets. Each hostname is matched to
          a Zone by domain.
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
            description: Desired state of the EndpointRecordSet.
            properties:
              hostnames:
                type: array
                description: Fully qualified hostnames, in lowercase and without a trailing dot. The first label may be *.
                  Empty only if the object's source can publish none of its hostnames.
                maxItems: 500
                x-kubernetes-list-type: set
                items:
                  type: string
              targets:
                type: array
                description: 'Targets of the hostnames: IP addresses or a single hostname. May be empty with overrides or
                  origins.'
                maxItems: 100
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: An IP address or hostname that the endpoint resolves to.
                  properties:
                    type:
                      type: string
                      description: 'Type of the target: Hostname or IPAddress.'
                    value:
                      type: string
                      description: IP address in canonical form, or a lowercase hostname without a trailing dot.
              overrides:
                type: array
                description: Settings of individual hostnames.
                maxItems: 500
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: The targets and settings of one hostname.
                  properties:
                    hostname:
                      type: string
                      description: An item of spec.hostnames.
                    targets:
                      type: array
                      description: Targets to use instead of spec.targets.
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: An IP address or hostname that the endpoint resolves to.
                        properties:
                          type:
                            type: string
                            description: 'Type of the target: Hostname or IPAddress.'
                          value:
                            type: string
                            description: IP address in canonical form, or a lowercase hostname without a trailing dot.
                    options:
                      type: object
                      description: Settings of the records for the targets.
                      properties:
                        ttl:
                          type: integer
                          description: Time to live in seconds. Defaults to 300.
                        alias:
                          type: boolean
                          description: Whether to prefer an alias to a CNAME, on Route 53 and in hosted zones.
                        ignoreDefaultAlias:
                          type: boolean
                          description: Whether the provider chooses the type even if the Zone prefers aliases.
                        aliasType:
                          type: string
                          description: A or AAAA, to create an alias of only that type. Defaults to both.
                        evaluateTargetHealth:
                          type: boolean
                          description: Whether a Route 53 alias checks the health of its target. Defaults to true.
                        proxied:
                          type: boolean
                          description: Whether Cloudflare proxies the traffic.
                        providerSpecific:
                          type: array
                          description: Properties for the webhook provider.
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: A provider-specific property for an external-dns webhook.
                            properties:
                              name:
                                type: string
                                description: Name, which the operator must allow.
                              value:
                                type: string
                                description: Value, which is sent unchanged.
                        routing:
                          type: object
                          description: Health check and routing policy. A provider without them fails.
                          properties:
                            healthChecks:
                              type: array
                              description: Health check, such as http://:8080/healthz. Two mean that the hostname's sources
                                disagree.
                              maxItems: 2
                              x-kubernetes-list-type: atomic
                              items:
                                type: string
                            backup:
                              type: array
                              description: Targets for when all others are unhealthy.
                              maxItems: 32
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: An IP address or hostname that the endpoint resolves to.
                                properties:
                                  type:
                                    type: string
                                    description: 'Type of the target: Hostname or IPAddress.'
                                  value:
                                    type: string
                                    description: IP address in canonical form, or a lowercase hostname without a trailing
                                      dot.
                            sets:
                              type: array
                              description: Members of the routing policy. More than 100 are an error.
                              maxItems: 101
                              x-kubernetes-list-type: atomic
                              items:
                                type: object
                                description: Targets that form one member of a routing policy, like an endpoint with a set
                                  identifier in external-dns.
                                properties:
                                  id:
                                    type: string
                                    description: Set identifier.
                                  weight:
                                    type: integer
                                    description: Weight, for weighted routing.
                                  role:
                                    type: string
                                    description: Primary or Secondary, for Route 53 failover.
                                  region:
                                    type: string
                                    description: AWS region, for latency routing.
                                  continent:
                                    type: string
                                    description: Continent code, for geolocation routing.
                                  country:
                                    type: string
                                    description: Country code, for geolocation routing.
                                  subdivision:
                                    type: string
                                    description: Subdivision code of the country.
                                  multivalue:
                                    type: boolean
                                    description: Whether to use multivalue answer routing.
                                  healthCheckID:
                                    type: string
                                    description: ID of a Route 53 health check.
                                  targets:
                                    type: array
                                    description: Targets of the set. Defaults to all targets of the hostname, which must include
                                      its addresses.
                                    maxItems: 100
                                    x-kubernetes-list-type: atomic
                                    items:
                                      type: object
                                      description: An IP address or hostname that the endpoint resolves to.
                                      properties:
                                        type:
                                          type: string
                                          description: 'Type of the target: Hostname or IPAddress.'
                                        value:
                                          type: string
                                          description: IP address in canonical form, or a lowercase hostname without a trailing
                                            dot.
                                  ttl:
                                    type: integer
                                    description: Time to live in seconds. Defaults to 300.
                                  alias:
                                    type: boolean
                                    description: Replaces options.alias for this set.
                                  aliasType:
                                    type: string
                                    description: Replaces options.aliasType for this set.
                                  evaluateTargetHealth:
                                    type: boolean
                                    description: Replaces options.evaluateTargetHealth for this set.
                        unusable:
                          type: array
                          description: Set by sources. The Zones that these settings concern leave the hostname's records
                            unchanged.
                          maxItems: 6
                          x-kubernetes-list-type: atomic
                          items:
                            type: object
                            description: An invalid or unsupported annotation that only some providers would act on.
                            properties:
                              scope:
                                type: string
                                description: Providers that would act on it, by name or by feature.
                              message:
                                type: string
                                description: The annotation and its problem.
                    records:
                      type: array
                      description: Records of other types.
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: Records of a type other than A, AAAA and CNAME, which are published as written.
                        properties:
                          type:
                            type: string
                            description: Record type. Use targets for A, AAAA and CNAME.
                          ttl:
                            type: integer
                            description: Time to live in seconds. Defaults to 300.
                          rdata:
                            type: array
                            description: Records in zone file syntax, with absolute names.
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                    standby:
                      type: boolean
                      description: Whether to omit these targets once another EndpointRecordSet in the namespace has some.
                    restored:
                      type: boolean
                      description: Whether the targets date from before the source was restored. They stay until it has new
                        ones.
                    sources:
                      type: array
                      description: Sources that generated the hostname, unless that is only the main one for the object's
                        kind. The hostname is kept while one of them is disabled.
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    origins:
                      type: array
                      description: The object that requested the hostnames, once for each Gateway of a route. Sources set
                        this field. Without it, Zones select this object by its own kind and labels.
                      maxItems: 32
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: The properties of a hostname's source, such as its Ingress class, that the selectors
                          of Zones match.
                        properties:
                          kind:
                            type: string
                            description: Kind of the object.
                          ingressClass:
                            type: string
                            description: Class of the Ingress or Traefik route. Empty for a route without one.
                          predatesClass:
                            type: boolean
                            description: Whether the hostname was published before this class of a Traefik route was read.
                              If a Zone leaves it out only because of the class, its records are frozen.
                          gateway:
                            type: string
                            description: Namespace and name of the route's Gateway, such as edge/public.
                          listenerSet:
                            type: string
                            description: Namespace and name of the ListenerSet between the route and its Gateway.
                          targets:
                            type: array
                            description: Values of the hostname's targets that belong to this Gateway. Defaults to all of
                              them.
                            maxItems: 100
                            x-kubernetes-list-type: atomic
                            items:
                              type: string
                          serviceType:
                            type: string
                            description: Type of the Service.
                          inferred:
                            type: boolean
                            description: Whether the targets were discovered, so that they give way to declared ones.
                          discovered:
                            type: array
                            description: The targets that a target annotation replaces, for the Zones that ignore such annotations.
                            maxItems: 100
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              description: An IP address or hostname that the endpoint resolves to.
                              properties:
                                type:
                                  type: string
                                  description: 'Type of the target: Hostname or IPAddress.'
                                value:
                                  type: string
                                  description: IP address in canonical form, or a lowercase hostname without a trailing dot.
                          internal:
                            type: array
                            description: The internal addresses of a Node, which a private Zone publishes instead of discovered
                              ones.
                            maxItems: 100
                            x-kubernetes-list-type: atomic
                            items:
                              type: object
                              description: An IP address or hostname that the endpoint resolves to.
                              properties:
                                type:
                                  type: string
                                  description: 'Type of the target: Hostname or IPAddress.'
                                value:
                                  type: string
                                  description: IP address in canonical form, or a lowercase hostname without a trailing dot.
                          lostAt:
                            type: string
                            description: Time at which the object lost its targets, in RFC 3339 format. During the grace period,
                              a Zone publishes these targets only while nothing else in the namespace serves the hostname.
                          discoveredLostAt:
                            type: string
                            description: Like lostAt, for only the discovered targets.
                          unprogrammed:
                            type: boolean
                            description: Whether the Gateway, the ListenerSet or a listener for the hostname reports Programmed=False,
                              so that these targets replace no lost ones.
              origins:
                type: array
                description: The object that requested the hostnames, once for each Gateway of a route. Sources set this field.
                  Without it, Zones select this object by its own kind and labels.
                maxItems: 32
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: The properties of a hostname's source, such as its Ingress class, that the selectors of Zones
                    match.
                  properties:
                    kind:
                      type: string
                      description: Kind of the object.
                    ingressClass:
                      type: string
                      description: Class of the Ingress or Traefik route. Empty for a route without one.
                    predatesClass:
                      type: boolean
                      description: Whether the hostname was published before this class of a Traefik route was read. If a
                        Zone leaves it out only because of the class, its records are frozen.
                    gateway:
                      type: string
                      description: Namespace and name of the route's Gateway, such as edge/public.
                    listenerSet:
                      type: string
                      description: Namespace and name of the ListenerSet between the route and its Gateway.
                    targets:
                      type: array
                      description: Values of the hostname's targets that belong to this Gateway. Defaults to all of them.
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    serviceType:
                      type: string
                      description: Type of the Service.
                    inferred:
                      type: boolean
                      description: Whether the targets were discovered, so that they give way to declared ones.
                    discovered:
                      type: array
                      description: The targets that a target annotation replaces, for the Zones that ignore such annotations.
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: An IP address or hostname that the endpoint resolves to.
                        properties:
                          type:
                            type: string
                            description: 'Type of the target: Hostname or IPAddress.'
                          value:
                            type: string
                            description: IP address in canonical form, or a lowercase hostname without a trailing dot.
                    internal:
                      type: array
                      description: The internal addresses of a Node, which a private Zone publishes instead of discovered
                        ones.
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: An IP address or hostname that the endpoint resolves to.
                        properties:
                          type:
                            type: string
                            description: 'Type of the target: Hostname or IPAddress.'
                          value:
                            type: string
                            description: IP address in canonical form, or a lowercase hostname without a trailing dot.
                    lostAt:
                      type: string
                      description: Time at which the object lost its targets, in RFC 3339 format. During the grace period,
                        a Zone publishes these targets only while nothing else in the namespace serves the hostname.
                    discoveredLostAt:
                      type: string
                      description: Like lostAt, for only the discovered targets.
                    unprogrammed:
                      type: boolean
                      description: Whether the Gateway, the ListenerSet or a listener for the hostname reports Programmed=False,
                        so that these targets replace no lost ones.
              skippedOrigins:
                type: array
                description: Like origins, for the hostnames that the source has skipped.
                maxItems: 32
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: The properties of a hostname's source, such as its Ingress class, that the selectors of Zones
                    match.
                  properties:
                    kind:
                      type: string
                      description: Kind of the object.
                    ingressClass:
                      type: string
                      description: Class of the Ingress or Traefik route. Empty for a route without one.
                    predatesClass:
                      type: boolean
                      description: Whether the hostname was published before this class of a Traefik route was read. If a
                        Zone leaves it out only because of the class, its records are frozen.
                    gateway:
                      type: string
                      description: Namespace and name of the route's Gateway, such as edge/public.
                    listenerSet:
                      type: string
                      description: Namespace and name of the ListenerSet between the route and its Gateway.
                    targets:
                      type: array
                      description: Values of the hostname's targets that belong to this Gateway. Defaults to all of them.
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                      items:
                        type: string
                    serviceType:
                      type: string
                      description: Type of the Service.
                    inferred:
                      type: boolean
                      description: Whether the targets were discovered, so that they give way to declared ones.
                    discovered:
                      type: array
                      description: The targets that a target annotation replaces, for the Zones that ignore such annotations.
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: An IP address or hostname that the endpoint resolves to.
                        properties:
                          type:
                            type: string
                            description: 'Type of the target: Hostname or IPAddress.'
                          value:
                            type: string
                            description: IP address in canonical form, or a lowercase hostname without a trailing dot.
                    internal:
                      type: array
                      description: The internal addresses of a Node, which a private Zone publishes instead of discovered
                        ones.
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: An IP address or hostname that the endpoint resolves to.
                        properties:
                          type:
                            type: string
                            description: 'Type of the target: Hostname or IPAddress.'
                          value:
                            type: string
                            description: IP address in canonical form, or a lowercase hostname without a trailing dot.
                    lostAt:
                      type: string
                      description: Time at which the object lost its targets, in RFC 3339 format. During the grace period,
                        a Zone publishes these targets only while nothing else in the namespace serves the hostname.
                    discoveredLostAt:
                      type: string
                      description: Like lostAt, for only the discovered targets.
                    unprogrammed:
                      type: boolean
                      description: Whether the Gateway, the ListenerSet or a listener for the hostname reports Programmed=False,
                        so that these targets replace no lost ones.
              tlsOnlyHostnames:
                type: array
                description: Hostnames that the Ingress lists only in spec.tls.
                maxItems: 1000
                x-kubernetes-list-type: atomic
                items:
                  type: string
              selectorResults:
                type: object
                description: Whether the source matches the label and annotation selectors of its Zones, by their digests.
                additionalProperties:
                  type: boolean
          status:
            type: object
            description: Observed state of the EndpointRecordSet. Written by controllers.
            properties:
              observedGeneration:
                type: integer
                description: Generation that this status is based on.
                minimum: 0
              state:
                type: string
                description: Worst state of the hostnames, or Ignored if all are outside the Zones.
              reason:
                type: string
                description: Machine-readable reason for the state, in CamelCase.
              message:
                type: string
                description: A hostname in that state, and why it is not live.
              hostnameCount:
                type: integer
                description: Number of hostnames in the spec.
                minimum: 0
              generatedRecordSetCount:
                type: integer
                description: Number of generated RecordSets.
                minimum: 0
              hostnames:
                type: array
                description: Status of each hostname, including those that the source skipped.
                x-kubernetes-list-type: atomic
                items:
                  type: object
                  description: The observed state of one hostname.
                  required:
                  - hostname
                  properties:
                    hostname:
                      type: string
                      description: The hostname.
                    publication:
                      type: object
                      description: State of the hostname. Omitted if it is outside all Zones.
                      required:
                      - state
                      - reason
                      properties:
                        state:
                          type: string
                          description: 'Live: published as requested. Waiting: not yet. Refused: not until someone acts. Frozen:
                            earlier records stay published, but are not updated.'
                          enum:
                          - Live
                          - Waiting
                          - Refused
                          - Frozen
                        reason:
                          type: string
                          description: Machine-readable reason for the state, in CamelCase.
                        message:
                          type: string
                          description: Why the hostname is not live, or why a live one is proxied or not.
                        fix:
                          type: string
                          description: What makes the hostname live.
                        since:
                          type: string
                          format: date-time
                          description: When the hostname became live or, if it is not live, when that began (RFC 3339).
                    zone:
                      type: object
                      description: Zone that contains the hostname, or the oldest of several.
                      required:
                      - ref
                      - domainName
                      - provider
                      properties:
                        ref:
                          type: object
                          description: Reference to the Zone.
                          required: &id001
                          - namespace
                          - name
                          properties:
                            namespace:
                              type: string
                              description: Namespace of the object.
                            name:
                              type: string
                              description: Name of the object.
                        domainName:
                          type: string
                          description: Domain name of the zone.
                        provider:
                          type: object
                          description: Provider of the zone.
                          required:
                          - name
                          - version
                          properties:
                            name:
                              type: string
                              description: Name of the Provider, such as hosted.dns.appthrust.io.
                            version:
                              type: string
                              description: Served version of the Provider, such as v1alpha1.
                    placements:
                      type: array
                      description: Where the hostname is published, and why. Omitted if the only Zone simply publishes it.
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: Whether one Zone publishes a hostname, and why.
                        required:
                        - ref
                        - reason
                        - message
                        properties:
                          ref:
                            type: object
                            description: Reference to the Zone.
                            required: *id001
                            properties:
                              namespace:
                                type: string
                                description: Namespace of the object.
                              name:
                                type: string
                                description: Name of the object.
                          reason:
                            type: string
                            description: The Zone publishes this object's targets if the reason is Selected, Fallback or Default.
                            enum:
                            - Selected
                            - Fallback
                            - Default
                            - Overridden
                            - NotSelected
                            - AddressesExcluded
                            - ProxyRequired
                            - NoTargets
                            - Ambiguous
                            - UnsupportedAnnotation
                            - SourceUnknown
                            - HostnameTooLarge
                          message:
                            type: string
                            description: Explanation of the reason.
                          warning:
                            type: string
                            description: Set if a public Zone has a private address that it would now refuse.
                    recordSets:
                      type: array
                      description: RecordSets generated for the hostname.
                      x-kubernetes-list-type: atomic
                      items:
                        type: object
                        description: A RecordSet generated for a hostname.
                        required:
                        - ref
                        - name
                        - type
                        properties:
                          ref:
                            type: object
                            description: Reference to the RecordSet.
                            required: *id001
                            properties:
                              namespace:
                                type: string
                                description: Namespace of the object.
                              name:
                                type: string
                                description: Name of the object.
                          name:
                            type: string
                            description: Name relative to the zone.
                          type:
                            type: string
                            description: Record type.
                          generation:
                            type: integer
                            description: Generation of the RecordSet.
                          observedGeneration:
                            type: integer
                            description: Generation that the conditions are based on.
                          fragment:
                            type: object
                            description: Content of the RecordSet. Omitted if it could make the status too large.
                            required:
                            - type
                            - name
                            properties:
                              type:
                                type: string
                                description: A, AAAA or CNAME.
                                maxLength: 16
                                pattern: ^(A|AAAA|TXT|CNAME|MX|CAA|NS|SRV|PTR|HTTPS|SVCB|DS|TLSA|SSHFP|NAPTR|DNAME|A6|AFSDB|AMTRELAY|APL|AVC|BRID|CDNSKEY|CDS|CERT|CSYNC|DHCID|DLV|DNSKEY|DSYNC|EUI48|EUI64|GPOS|HHIT|HINFO|HIP|IPSECKEY|ISDN|KEY|KX|L32|L64|LOC|LP|MB|MG|MINFO|MR|NID|NINFO|NSAP|NULL|OPENPGPKEY|PX|RESINFO|RP|RT|SMIMEA|SPF|TA|URI|WALLET|WKS|X25|TYPE[1-9][0-9]{0,4})$
                              name:
                                type: string
                                description: Name relative to the zone. Must equal the name in the input.
                              ttl:
                                type: integer
                                description: Time to live in seconds.
                                minimum: 1
                                maximum: 2147483647
                              a:
                                type: object
                                description: Record data for type A.
                                required:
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
                                required:
                                - addresses
                                properties:
                                  addresses:
                                    type: array
                                    description: Unique IPv6 addresses. Different notations of one address count as duplicates.
                                    minItems: 1
                                    x-kubernetes-list-type: atomic
                                    items:
                                      type: string
                              cname:
                                type: object
                                description: Record data for type CNAME.
                                required:
                                - target
                                properties:
                                  target:
                                    type: string
                                    description: 'The target of the alias: an absolute, lowercase name without a trailing
                                      dot.'
                              options:
                                type: object
                                description: Provider-specific options.
                                x-kubernetes-preserve-unknown-fields: true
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
                                  enum: &id002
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
                            enum: *id002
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
                      enum: *id002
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
    - name: Hostnames
      type: integer
      jsonPath: .status.hostnameCount
    - name: State
      type: string
      jsonPath: .status.state
    - name: Reason
      type: string
      jsonPath: .status.reason
    - name: Generation
      type: integer
      jsonPath: .metadata.generation
    - name: Observed
      type: integer
      jsonPath: .status.observedGeneration
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Message
      type: string
      jsonPath: .status.message
      priority: 1
    subresources:
      status: {}
