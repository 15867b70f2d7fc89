"""The endpoint controller, which turns EndpointRecordSets into RecordSets through a provider's conversion API."""
