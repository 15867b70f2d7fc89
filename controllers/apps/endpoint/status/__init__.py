"""The controller that reports the state of each hostname in the status of its EndpointRecordSets."""
