Lease:
  type: object
  description: A time-limited lock used for leader election.
  properties:
    metadata: {type: object}
    spec:
      type: object
      description: The state of the lease.
      properties:
        acquireTime: {type: string, format: date-time, nullable: true, description: When the current holder acquired the Lease.}
        holderIdentity: {type: string, description: The identity of the current holder.}
        leaseDurationSeconds: {type: integer, format: int32, minimum: 1, description: Seconds after renewTime at which the Lease expires.}
        leaseTransitions: {type: integer, format: int32, description: The number of times the holder has changed.}
        preferredHolder: {type: string, description: The candidate that should take over the Lease.}
        renewTime: {type: string, format: date-time, nullable: true, description: When the Lease was last renewed.}
        strategy: {type: string, description: How the holder is chosen in coordinated election.}
