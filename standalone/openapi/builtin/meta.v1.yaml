# Shared types of meta.k8s.io/v1, by the component names that Kubernetes gives them.
io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta:
  type: object
  description: What every stored object carries, whatever its kind.
  properties:
    annotations:
      type: object
      description: Free key-value data for tools; never selected by.
      additionalProperties: {type: string}
    creationTimestamp:
      allOf: [{$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.Time"}]
      description: When the server made the object. Read-only.
    deletionGracePeriodSeconds:
      type: integer
      format: int64
      description: Seconds the object has for a graceful end after its deletion was asked for. Read-only.
    deletionTimestamp:
      allOf: [{$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.Time"}]
      description: When deletion was asked for; the object goes once its finalizers are gone. Read-only.
    finalizers:
      type: array
      description: Names of what has to be done before the object goes; each is removed by the one who does it.
      items: {type: string}
      x-kubernetes-list-type: set
      x-kubernetes-patch-strategy: merge
    generateName:
      type: string
      description: A prefix that the server completes to a unique name when `name` is empty.
    generation:
      type: integer
      format: int64
      description: Counts the changes of the desired state. Read-only.
    labels:
      type: object
      description: Key-value data that selectors choose by.
      additionalProperties: {type: string}
    managedFields:
      type: array
      description: Which manager owns which fields; kept by the server.
      items: {$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.ManagedFieldsEntry"}
      x-kubernetes-list-type: atomic
    name:
      type: string
      description: Unique within a namespace for one resource; cannot be changed.
    namespace:
      type: string
      description: The namespace the object is in; empty for cluster-scoped kinds. Cannot be changed.
    ownerReferences:
      type: array
      description: The objects this one depends on; when all of them are gone it is deleted too.
      items: {$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.OwnerReference"}
      x-kubernetes-list-type: map
      x-kubernetes-list-map-keys: [uid]
      x-kubernetes-patch-strategy: merge
      x-kubernetes-patch-merge-key: uid
    resourceVersion:
      type: string
      description: An opaque mark of this state of the object, for optimistic updates and watches.
    selfLink:
      type: string
      description: No longer set.
    uid:
      type: string
      description: Unique over time and space; tells an object from a later one of the same name. Read-only.
io.k8s.apimachinery.pkg.apis.meta.v1.OwnerReference:
  type: object
  description: Names an object that another one depends on, in the same namespace or cluster-scoped.
  required: [apiVersion, kind, name, uid]
  x-kubernetes-map-type: atomic
  properties:
    apiVersion: {type: string, description: The owner's group and version.}
    blockOwnerDeletion:
      type: boolean
      description: Whether a foreground deletion of the owner waits for this object.
    controller: {type: boolean, description: Whether the owner is the one that manages this object.}
    kind: {type: string, description: The owner's kind.}
    name: {type: string, description: The owner's name.}
    uid: {type: string, description: The owner's uid.}
io.k8s.apimachinery.pkg.apis.meta.v1.ManagedFieldsEntry:
  type: object
  description: The fields that one manager set by one way of writing.
  properties:
    apiVersion: {type: string, description: The version that the field paths are of.}
    fieldsType: {type: string, description: The format of the field set; always FieldsV1.}
    fieldsV1:
      allOf: [{$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.FieldsV1"}]
      description: The field set.
    manager: {type: string, description: Who owns the fields.}
    operation: {type: string, description: "Apply or Update: how they were written."}
    subresource: {type: string, description: The subresource they were written through, or empty.}
    time:
      allOf: [{$ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.Time"}]
      description: When this set last changed.
io.k8s.apimachinery.pkg.apis.meta.v1.FieldsV1:
  type: object
  description: "A set of fields as a trie: keys `f:` name a field, `k:` and `v:` an item of a list, `.` the field itself."
io.k8s.apimachinery.pkg.apis.meta.v1.ListMeta:
  type: object
  description: What every list carries.
  properties:
    continue: {type: string, description: The token for the next page; empty on the last one.}
    remainingItemCount:
      type: integer
      format: int64
      description: How many objects follow this page, when that is known.
    resourceVersion: {type: string, description: The state of the data that the list shows.}
    selfLink: {type: string, description: No longer set.}
io.k8s.apimachinery.pkg.apis.meta.v1.Time:
  type: string
  format: date-time
  description: A moment in RFC 3339 form.
io.k8s.apimachinery.pkg.util.intstr.IntOrString:
  format: int-or-string
  oneOf:
  - {type: integer}
  - {type: string}
  description: A number or a name.
