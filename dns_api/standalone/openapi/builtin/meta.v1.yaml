# Shared meta.k8s.io/v1 types, keyed by their Kubernetes component names.
io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta:
  type: object
  description: Metadata common to all stored objects.
  properties:
    annotations:
      type: object
      description: Arbitrary key-value data for tools. Not usable in selectors.
      additionalProperties: {type: string}
    creationTimestamp:
      allOf: [{$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.Time"}]
      description: When the object was created. Read-only.
    deletionGracePeriodSeconds:
      type: integer
      format: int64
      description: The graceful termination period in seconds. Read-only.
    deletionTimestamp:
      allOf: [{$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.Time"}]
      description: When deletion was requested. The object is removed once it has no finalizers. Read-only.
    finalizers:
      type: array
      description: Keys that block deletion until the responsible controllers remove them.
      items: {type: string}
      x-kubernetes-list-type: set
      x-kubernetes-patch-strategy: merge
    generateName:
      type: string
      description: A prefix from which the server generates a unique name if `name` is empty.
    generation:
      type: integer
      format: int64
      description: Incremented whenever the desired state changes. Read-only.
    labels:
      type: object
      description: Key-value pairs that label selectors can match.
      additionalProperties: {type: string}
    managedFields:
      type: array
      description: Field ownership records for server-side apply.
      items: {$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.ManagedFieldsEntry"}
      x-kubernetes-list-type: atomic
    name:
      type: string
      description: The object name, unique per resource and namespace. Immutable.
    namespace:
      type: string
      description: The namespace the object is in; empty for cluster-scoped kinds. Cannot be changed.
    ownerReferences:
      type: array
      description: The owners of this object. It is garbage collected once all of them are deleted.
      items: {$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.OwnerReference"}
      x-kubernetes-list-type: map
      x-kubernetes-list-map-keys: [uid]
      x-kubernetes-patch-strategy: merge
      x-kubernetes-patch-merge-key: uid
    resourceVersion:
      type: string
      description: An opaque version used for optimistic concurrency and watches.
    selfLink:
      type: string
      description: Deprecated and never set.
    uid:
      type: string
      description: A unique ID that changes if the object is deleted and recreated. Read-only.
io.k8s.apimachinery.pkg.apis.meta.v1.OwnerReference:
  type: object
  description: A reference to an owner that is cluster-scoped or in the same namespace.
  required: [apiVersion, kind, name, uid]
  x-kubernetes-map-type: atomic
  properties:
    apiVersion: {type: string, description: The owner's group and version.}
    blockOwnerDeletion:
      type: boolean
      description: Whether a foreground deletion of the owner waits for this object.
    controller: {type: boolean, description: Whether the owner is this object's controller.}
    kind: {type: string, description: The owner's kind.}
    name: {type: string, description: The owner's name.}
    uid: {type: string, description: The owner's uid.}
io.k8s.apimachinery.pkg.apis.meta.v1.ManagedFieldsEntry:
  type: object
  description: The fields that one manager owns through one operation type.
  properties:
    apiVersion: {type: string, description: The API version that the field paths refer to.}
    fieldsType: {type: string, description: The format of the field set; always FieldsV1.}
    fieldsV1:
      allOf: [{$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.FieldsV1"}]
      description: The field set.
    manager: {type: string, description: The name of the field manager.}
    operation: {type: string, description: The operation that set the fields (Apply or Update).}
    subresource: {type: string, description: "The subresource used to set the fields, if any."}
    time:
      allOf: [{$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.Time"}]
      description: When this set last changed.
io.k8s.apimachinery.pkg.apis.meta.v1.FieldsV1:
  type: object
  description: "A set of fields as a trie: keys `f:` name a field, `k:` and `v:` an item of a list, `.` the field itself."
io.k8s.apimachinery.pkg.apis.meta.v1.ListMeta:
  type: object
  description: Metadata common to all lists.
  properties:
    continue: {type: string, description: The token for the next page; empty on the last one.}
    remainingItemCount:
      type: integer
      format: int64
      description: How many objects follow this page, when that is known.
    resourceVersion: {type: string, description: The resource version at which the list was read.}
    selfLink: {type: string, description: Deprecated and never set.}
io.k8s.apimachinery.pkg.apis.meta.v1.Time:
  type: string
  format: date-time
  description: An RFC 3339 timestamp.
io.k8s.apimachinery.pkg.util.intstr.IntOrString:
  format: int-or-string
  oneOf:
  - {type: integer}
  - {type: string}
  description: An integer or a string.
