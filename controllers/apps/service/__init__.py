"""The Service source, which generates EndpointRecordSets from annotated LoadBalancer Services."""
