apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: endpointprovidercapabilities.endpoint.dns.appthrust.io
spec:
  group: endpoint.dns.appthrust.io
  names:
    kind: EndpointProviderCapability
    listKind: EndpointProviderCapabilityList
    plural: endpointprovidercapabilities
    singular: endpointprovidercapability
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
        description: An EndpointProviderCapability names the API that converts endpoints to RecordSets for a provider version.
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
            description: Desired state of the EndpointProviderCapability.
            required:
            - provider
            - conversion
            properties:
              provider:
                type: object
                description: Provider and version that the capability applies to.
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
              conversion:
                type: object
                description: API that converts endpoints to records.
                required:
                - group
                - resource
                properties:
                  group:
                    type: string
                    description: Group of the conversion API.
                    minLength: 1
                    maxLength: 253
                  version:
                    type: string
                    description: Version of the conversion API. Defaults to the provider version.
                    maxLength: 63
                  resource:
                    type: string
                    description: Plural name of the resource.
                    minLength: 1
                    maxLength: 63
    additionalPrinterColumns:
    - name: Provider
      type: string
      jsonPath: .spec.provider.name
    - name: Version
      type: string
      jsonPath: .spec.provider.version
    - name: Group
      type: string
      jsonPath: .spec.conversion.group
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
