"""Sources, which generate EndpointRecordSets from Services, Ingresses, Gateways and DNSEndpoints."""
