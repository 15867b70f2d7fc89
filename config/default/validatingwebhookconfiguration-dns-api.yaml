apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: dns-api
  labels:
    app.kubernetes.io/name: dns-api
    app.kubernetes.io/instance: dns-api
    app.kubernetes.io/version: 0.4.0
    app.kubernetes.io/managed-by: kustomize
  annotations:
    cert-manager.io/inject-ca-from: dns-api-system/dns-api-webhook
webhooks:
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/providers
      port: 443
  failurePolicy: Fail
  matchConditions:
  - expression: request.operation == 'CREATE' || object.spec != oldObject.spec
    name: not-what-stays-the-same
  - expression: request.operation != 'CREATE' || request.name != 'cloudflare.dns.appthrust.io'
    name: cloudflare.dns.appthrust.io
  - expression: request.operation != 'CREATE' || request.name != 'route53.dns.appthrust.io'
    name: route53.dns.appthrust.io
  matchPolicy: Equivalent
  name: providers.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - providers
    scope: Cluster
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/zoneclasses
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: chart-zoneclasses.validate.dns.appthrust.io
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/zoneclasses
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: zoneclasses.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - zoneclasses
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/zoneclasses/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: zoneclasses-status.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - zoneclasses/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/zones
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: chart-zones.validate.dns.appthrust.io
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/zones
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: zones.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - zones
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/zones/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: zones-status.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - zones/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/recordsets
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: recordsets.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - recordsets
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/recordsets/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: recordsets-status.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - recordsets/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/zoneunits
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: zoneunits.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - DELETE
    - UPDATE
    resources:
    - zoneunits
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/zoneunits/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: zoneunits-status.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - zoneunits/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/recordwithdrawals
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: recordwithdrawals.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - recordwithdrawals
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/recordwithdrawals/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: recordwithdrawals-status.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - recordwithdrawals/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/recordwithdrawalwaivers
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: recordwithdrawalwaivers.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - recordwithdrawalwaivers
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/dns.appthrust.io/v1alpha1/recordwithdrawalwaivers/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: recordwithdrawalwaivers-status.validate.dns.appthrust.io
  rules:
  - apiGroups:
    - dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - recordwithdrawalwaivers/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/endpoint.dns.appthrust.io/v1alpha1/endpointrecordsets
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: endpointrecordsets.validate.endpoint.dns.appthrust.io
  rules:
  - apiGroups:
    - endpoint.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - endpointrecordsets
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/endpoint.dns.appthrust.io/v1alpha1/endpointrecordsets/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: endpointrecordsets-status.validate.endpoint.dns.appthrust.io
  rules:
  - apiGroups:
    - endpoint.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - endpointrecordsets/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/endpoint.dns.appthrust.io/v1alpha1/endpointprovidercapabilities
      port: 443
  failurePolicy: Fail
  matchConditions:
  - expression: request.operation == 'CREATE' || object.spec != oldObject.spec
    name: not-what-stays-the-same
  - expression: request.operation != 'CREATE' || request.name != 'cloudflare.dns.appthrust.io-v1alpha1'
    name: cloudflare.dns.appthrust.io-v1alpha1
  - expression: request.operation != 'CREATE' || request.name != 'route53.dns.appthrust.io-v1alpha1'
    name: route53.dns.appthrust.io-v1alpha1
  matchPolicy: Equivalent
  name: endpointprovidercapabilities.validate.endpoint.dns.appthrust.io
  rules:
  - apiGroups:
    - endpoint.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - endpointprovidercapabilities
    scope: Cluster
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/cloudflare.dns.appthrust.io/v1alpha1/cloudflareidentities
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: chart-cloudflareidentities.validate.cloudflare.dns.appthrust.io
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/cloudflare.dns.appthrust.io/v1alpha1/cloudflareidentities
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: cloudflareidentities.validate.cloudflare.dns.appthrust.io
  rules:
  - apiGroups:
    - cloudflare.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - cloudflareidentities
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/cloudflare.dns.appthrust.io/v1alpha1/cloudflareidentities/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: cloudflareidentities-status.validate.cloudflare.dns.appthrust.io
  rules:
  - apiGroups:
    - cloudflare.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - cloudflareidentities/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/hosted.dns.appthrust.io/v1alpha1/hostedzones
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: hostedzones.validate.hosted.dns.appthrust.io
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/rfc2136.dns.appthrust.io/v1alpha1/rfc2136identities
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: chart-rfc2136identities.validate.rfc2136.dns.appthrust.io
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/rfc2136.dns.appthrust.io/v1alpha1/rfc2136identities
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: rfc2136identities.validate.rfc2136.dns.appthrust.io
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/rfc2136.dns.appthrust.io/v1alpha1/rfc2136identities/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: rfc2136identities-status.validate.rfc2136.dns.appthrust.io
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/route53.dns.appthrust.io/v1alpha1/route53identities
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: chart-route53identities.validate.route53.dns.appthrust.io
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/route53.dns.appthrust.io/v1alpha1/route53identities
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: route53identities.validate.route53.dns.appthrust.io
  rules:
  - apiGroups:
    - route53.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - route53identities
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
- admissionReviewVersions:
  - v1
  clientConfig:
    service:
      name: dns-api-webhook-service
      namespace: dns-api-system
      path: /validate/route53.dns.appthrust.io/v1alpha1/route53identities/status
      port: 443
  failurePolicy: Fail
  matchPolicy: Equivalent
  name: route53identities-status.validate.route53.dns.appthrust.io
  rules:
  - apiGroups:
    - route53.dns.appthrust.io
    apiVersions:
    - v1alpha1
    operations:
    - UPDATE
    resources:
    - route53identities/status
    scope: Namespaced
  sideEffects: None
  timeoutSeconds: 10
