"""The Gateway source, which generates EndpointRecordSets from Gateways and their accepted HTTPRoutes."""
