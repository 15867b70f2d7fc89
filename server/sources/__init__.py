"""Zone sources: master files and HostedZone objects."""
