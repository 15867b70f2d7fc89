Event:
  type: object
  description: Reports an occurrence that concerns an object. Shares storage with the core v1 Event.
  required: [eventTime]
  properties:
    action: {type: string, description: The action that was attempted.}
    deprecatedCount: {type: integer, format: int32, description: The count field of the core v1 Event.}
    deprecatedFirstTimestamp: {type: string, format: date-time, nullable: true, description: The firstTimestamp field of the core v1 Event.}
    deprecatedLastTimestamp: {type: string, format: date-time, nullable: true, description: The lastTimestamp field of the core v1 Event.}
    deprecatedSource:
      type: object
      description: The source field of the core v1 Event.
      properties:
        component: {type: string, description: The reporting component.}
        host: {type: string, description: The host of the reporting component.}
    eventTime: {type: string, format: date-time, nullable: true, description: When the event was first observed.}
    metadata: {type: object}
    note: {type: string, description: A human-readable description of the event.}
    reason: {type: string, description: A machine-readable reason in CamelCase.}
    regarding: &object_reference
      type: object
      description: A reference to an object that the event concerns.
      x-kubernetes-map-type: atomic
      properties:
        apiVersion: {type: string, description: API version of the referenced object.}
        fieldPath: {type: string, description: Path to a field of the referenced object.}
        kind: {type: string, description: Kind of the referenced object.}
        name: {type: string, description: The name that identifies this item.}
        namespace: {type: string, description: Namespace of the referenced object.}
        resourceVersion: {type: string, description: Resource version of the referenced object.}
        uid: {type: string, description: UID of the referenced object.}
    related: *object_reference
    reportingController: {type: string, description: The controller that emitted the event.}
    reportingInstance: {type: string, description: The controller instance that emitted the event.}
    series:
      type: object
      description: Details of a recurring event.
      required: [count, lastObservedTime]
      properties:
        count: {type: integer, format: int32, description: The number of occurrences in the series.}
        lastObservedTime: {type: string, format: date-time, nullable: true, description: Time of the latest occurrence.}
    type: {type: string, description: Normal or Warning.}
