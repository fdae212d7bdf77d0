// Generated from proto/ by scripts/generate.ts. Do not edit.

export type ResourceVersionMatch = "NotOlderThan" | "Exact" | (string & {});

export type DeletionPropagation = "Orphan" | "Background" | "Foreground" | (string & {});

export type StatusReason = "" | "Unauthorized" | "Forbidden" | "NotFound" | "AlreadyExists" | "Conflict" | "Gone" | "Invalid" | "ServerTimeout" | "StorageReadError" | "Timeout" | "TooManyRequests" | "BadRequest" | "MethodNotAllowed" | "NotAcceptable" | "RequestEntityTooLarge" | "UnsupportedMediaType" | "InternalError" | "Expired" | "ServiceUnavailable" | (string & {});

export type CauseType = "FieldValueNotFound" | "FieldValueRequired" | "FieldValueDuplicate" | "FieldValueInvalid" | "FieldValueNotSupported" | "FieldValueForbidden" | "FieldValueTooLong" | "FieldValueTooMany" | "InternalError" | "FieldValueTypeInvalid" | "UnexpectedServerResponse" | "FieldManagerConflict" | "ResourceVersionTooLarge" | (string & {});

export type LabelSelectorOperator = "In" | "NotIn" | "Exists" | "DoesNotExist" | (string & {});

export type FieldSelectorOperator = "In" | "NotIn" | "Exists" | "DoesNotExist" | (string & {});

export type ManagedFieldsOperationType = "Apply" | "Update" | (string & {});

export type RowConditionType = "Completed" | (string & {});

export type ConditionStatus = "True" | "False" | "Unknown" | (string & {});

export type IncludeObjectPolicy = "None" | "Metadata" | "Object" | (string & {});

/** Identifies the schema of an object. */
export interface TypeMeta {
  /** Such as Pod. */
  kind?: string;
  /** The group and version, such as apps/v1. */
  apiVersion?: string;
}

/** What every list carries. */
export interface ListMeta {
  /** No longer set. */
  selfLink?: string;
  /** The version of the store that the list shows; a watch goes on from it. */
  resourceVersion?: string;
  /** A token for the next page; empty on the last. */
  continue?: string;
  /** How many objects come after this page, where that is known. */
  remainingItemCount?: number;
  /** Set if the list is only one shard of the collection. Needs the feature gate ShardedListAndWatch (off by default before 1.38). */
  shardInfo?: ShardInfo;
}

/** What every stored object carries: its names, its labels, and what the server notes about its life. */
export interface ObjectMeta {
  /** The object's name, unique among objects of its kind in the namespace. Required unless generateName is set. Immutable. */
  name?: string;
  /** If name is empty, the API server makes a name from this prefix and a random suffix. */
  generateName?: string;
  /** The namespace that the object belongs to; empty for cluster-scoped kinds. If omitted, it is the namespace of the request. Immutable. */
  namespace?: string;
  /** Unused, kept for old clients. */
  selfLink?: string;
  /** Identifies the object among all others, including deleted ones of the same name. Set by the API server. Immutable. */
  uid?: string;
  /** An opaque value that changes with each write. An update that carries an outdated one fails with a conflict, and a watch can start from it. Set by the API server. */
  resourceVersion?: string;
  /** Increases when the desired state changes. Controllers report the one that they have seen in status.observedGeneration. Set by the API server. */
  generation?: number;
  /** CreationTimestamp is a timestamp of when the API server created the object, in UTC. Read-only. */
  creationTimestamp?: string;
  /** Set by the API server when deletion is requested, to the end of the grace period. The object remains until its finalizers are removed. Read-only. */
  deletionTimestamp?: string;
  /** The seconds that the object has to terminate gracefully. Set together with deletionTimestamp. Read-only. */
  deletionGracePeriodSeconds?: number;
  /** Key-value pairs that selectors match, such as app: web. Those of a Job or ReplicationController default to the labels of its pod template, and a Namespace always has kubernetes.io/metadata.name. */
  labels?: Record<string, string>;
  /** Key-value pairs for tools and controllers, of at most 256 KiB in total. Selectors cannot match them. By default, a DaemonSet gets deprecated.daemonset.template.generation. */
  annotations?: Record<string, string>;
  /** The objects that own this one. The garbage collector deletes it once all of them are gone. */
  ownerReferences?: OwnerReference[];
  /** Cleanup that must finish before the object is removed. Each controller removes its own entry, and none can be added once deletion has begun. */
  finalizers?: string[];
  /** Which manager set which fields, for server-side apply. */
  managedFields?: ManagedFieldsEntry[];
}

/** Names an object that owns this one, in the same namespace or cluster-scoped. */
export interface OwnerReference {
  /** The owner's group and version. */
  apiVersion: string;
  /** The owner's kind. */
  kind: string;
  /** The owner's name. */
  name: string;
  /** The owner's uid. */
  uid: string;
  /** Whether the owner is the one controller that manages this object. */
  controller?: boolean;
  /** Whether a foreground deletion of the owner waits for this object. */
  blockOwnerDeletion?: boolean;
}

/** The query parameters of a list or watch. */
export interface ListOptions {
  apiVersion?: string;
  kind?: string;
  /** Selects objects by label, such as app=web,tier!=db. */
  labelSelector?: string;
  /** Selects objects by field, such as spec.nodeName=a. */
  fieldSelector?: string;
  /** Streams changes instead of returning a list. */
  watch?: boolean;
  /** Lets a watch send BOOKMARK events, which carry only the current resourceVersion. */
  allowWatchBookmarks?: boolean;
  /** For a list, how old the data may be: unset is the latest, and 0 is any. For a watch, where to start. */
  resourceVersion?: string;
  /** Exact or NotOlderThan: how resourceVersion applies to a list. */
  resourceVersionMatch?: ResourceVersionMatch;
  /** Ends the request after this long. */
  timeoutSeconds?: number;
  /** The most objects in one response. If there are more, it has metadata.continue. */
  limit?: number;
  /** The metadata.continue of the previous page. An expired one gives status 410. */
  continue?: string;
  /** Starts a watch with an event for each existing object, followed by a bookmark. Needs resourceVersionMatch NotOlderThan. */
  sendInitialEvents?: boolean;
  /** A CEL expression of shardRange() calls that selects objects by a hash of their metadata. Needs the feature gate ShardedListAndWatch (off by default before 1.38). */
  shardSelector?: string;
}

/** The query parameters of a get. */
export interface GetOptions {
  apiVersion?: string;
  kind?: string;
  /** The oldest acceptable version: unset is the latest, and 0 is any. */
  resourceVersion?: string;
}

/** The options of a delete. */
export interface DeleteOptions {
  apiVersion?: string;
  kind?: string;
  /** How long the object gets to shut down; 0 removes it at once. By default, the object's own setting. */
  gracePeriodSeconds?: number;
  /** The delete fails with status 409 unless these match. */
  preconditions?: Preconditions;
  /** Deprecated; use propagationPolicy. True keeps the dependents. */
  orphanDependents?: boolean;
  /** Background deletes dependents afterwards, Foreground deletes them first, and Orphan keeps them. */
  propagationPolicy?: DeletionPropagation;
  /** All runs every check but stores nothing. */
  dryRun?: string[];
  /** Removes an object that cannot be read from storage, without regard to finalizers or preconditions. This can break workloads. */
  ignoreStoreReadErrorWithClusterBreakingPotential?: boolean;
}

/** The query parameters of a create. */
export interface CreateOptions {
  apiVersion?: string;
  kind?: string;
  /** All runs every check but stores nothing. */
  dryRun?: string[];
  /** The name under which managedFields records this write. Required for an apply; otherwise taken from the user agent by default. */
  fieldManager?: string;
  /** For unknown or duplicate fields: Ignore drops them, Warn (the default) also warns, and Strict rejects the request. */
  fieldValidation?: string;
}

/** The query parameters of a patch. */
export interface PatchOptions {
  apiVersion?: string;
  kind?: string;
  /** All runs every check but stores nothing. */
  dryRun?: string[];
  /** Lets an apply take over fields that other managers own. */
  force?: boolean;
  /** The name under which managedFields records this write. Required for an apply; otherwise taken from the user agent by default. */
  fieldManager?: string;
  /** For unknown or duplicate fields: Ignore drops them, Warn (the default) also warns, and Strict rejects the request. */
  fieldValidation?: string;
}

/** The options of a server-side apply. */
export interface ApplyOptions {
  /** All runs every check but stores nothing. */
  dryRun?: string[];
  /** Lets an apply take over fields that other managers own. */
  force: boolean;
  /** The name under which managedFields records this write. Required for an apply; otherwise taken from the user agent by default. */
  fieldManager: string;
}

/** The query parameters of an update. */
export interface UpdateOptions {
  apiVersion?: string;
  kind?: string;
  /** All runs every check but stores nothing. */
  dryRun?: string[];
  /** The name under which managedFields records this write. Required for an apply; otherwise taken from the user agent by default. */
  fieldManager?: string;
  /** For unknown or duplicate fields: Ignore drops them, Warn (the default) also warns, and Strict rejects the request. */
  fieldValidation?: string;
}

/** What must be true of an object for an operation to go on. */
export interface Preconditions {
  /** The object must have this UID. */
  uid?: string;
  /** The object must have this resourceVersion. */
  resourceVersion?: string;
}

/** The result of a request that returns no object, usually an error. */
export interface Status {
  apiVersion?: string;
  kind?: string;
  /** List metadata; has a continue token if a paginated list has expired. */
  metadata: ListMeta;
  /** Success or Failure. */
  status?: string;
  /** An explanation for people. */
  message?: string;
  /** The cause for programs, such as NotFound or Conflict. */
  reason?: StatusReason;
  /** The object and the fields concerned. */
  details?: StatusDetails;
  /** The HTTP status code. */
  code?: number;
}

/** What a Status is about. */
export interface StatusDetails {
  /** The object's name. */
  name?: string;
  /** Its API group. */
  group?: string;
  /** Its kind or resource. */
  kind?: string;
  /** Its UID. */
  uid?: string;
  /** The single problems, such as invalid fields. */
  causes?: StatusCause[];
  /** How long to wait before trying again. */
  retryAfterSeconds?: number;
}

/** One problem of a request. */
export interface StatusCause {
  /** The cause for programs, such as FieldValueRequired. */
  reason?: CauseType;
  /** An explanation for people. */
  message?: string;
  /** The field's path, such as spec.containers[0].name. */
  field?: string;
}

/** A list of objects. */
export interface List {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: ListMeta;
  /** The objects. */
  items: unknown[];
}

/** The versions of the core group, at /api. */
export interface APIVersions {
  apiVersion?: string;
  kind?: string;
  /** The versions. */
  versions: string[];
  /** The server's address for clients in each network. */
  serverAddressByClientCIDRs: ServerAddressByClientCIDR[];
}

/** The API groups, at /apis. */
export interface APIGroupList {
  apiVersion?: string;
  kind?: string;
  /** The groups. */
  groups: APIGroup[];
}

/** An API group and its versions. */
export interface APIGroup {
  apiVersion?: string;
  kind?: string;
  /** The group's name. */
  name: string;
  /** The served versions. */
  versions: GroupVersionForDiscovery[];
  /** The version that clients should use. */
  preferredVersion?: GroupVersionForDiscovery;
  /** The server's address for clients in each network. */
  serverAddressByClientCIDRs?: ServerAddressByClientCIDR[];
}

/** The server's address for some clients. */
export interface ServerAddressByClientCIDR {
  /** The clients' network. */
  clientCIDR: string;
  /** A host name or IP address, with an optional port. */
  serverAddress: string;
}

/** A version of an API group. */
export interface GroupVersionForDiscovery {
  /** Such as apps/v1. */
  groupVersion: string;
  /** Such as v1. */
  version: string;
}

/** A resource and what can be done with it. */
export interface APIResource {
  /** The plural name in URLs, or RESOURCE/SUBRESOURCE. */
  name: string;
  /** The singular name. */
  singularName: string;
  /** Whether its objects are in namespaces. */
  namespaced: boolean;
  /** The group of its kind, if that differs from the list's. */
  group?: string;
  /** The version of its kind, if that differs from the list's. */
  version?: string;
  /** The kind of its objects. */
  kind: string;
  /** The supported verbs, such as get and watch. */
  verbs: string[];
  /** Abbreviations for kubectl. */
  shortNames?: string[];
  /** Groups of resources that it belongs to, such as all. */
  categories?: string[];
  /** An opaque value that changes with the version in which objects are stored. */
  storageVersionHash?: string;
}

/** A list of verbs. */
export type Verbs = string[];

/** The resources of a group version. */
export interface APIResourceList {
  apiVersion?: string;
  kind?: string;
  /** Such as apps/v1. */
  groupVersion: string;
  /** The resources and their subresources. */
  resources: APIResource[];
}

/** The paths that the server lists at /. */
export interface RootPaths {
  /** The paths. */
  paths: string[];
}

/** Selects objects whose labels fulfil all requirements; an empty one selects all. */
export interface LabelSelector {
  /** Labels that an object must have, each with exactly this value. Combined with matchExpressions by AND. */
  matchLabels?: Record<string, string>;
  /** Requirements on labels, all of which must be met. */
  matchExpressions?: LabelSelectorRequirement[];
}

/** One requirement on a label. */
export interface LabelSelectorRequirement {
  /** The label key that the requirement applies to. */
  key: string;
  /** How the label relates to the values: In, NotIn, Exists or DoesNotExist. */
  operator: LabelSelectorOperator;
  /** The values of In and NotIn; empty for the others. */
  values?: string[];
}

/** A condition on a field. */
export interface FieldSelectorRequirement {
  /** The field's path. */
  key: string;
  /** In, NotIn, Exists or DoesNotExist. */
  operator: FieldSelectorOperator;
  /** The values of In and NotIn; empty for the others. */
  values?: string[];
}

/** The fields that one manager owns, for server-side apply. */
export interface ManagedFieldsEntry {
  /** The manager's name, such as kubectl. */
  manager?: string;
  /** Apply or Update: how it wrote them. */
  operation?: ManagedFieldsOperationType;
  /** The version that the field paths refer to. */
  apiVersion?: string;
  /** When the manager last changed them. */
  time?: string;
  /** Always FieldsV1. */
  fieldsType?: string;
  /** The set of fields. */
  fieldsV1?: unknown;
  /** The subresource that it wrote through, if any. */
  subresource?: string;
}

/** A set of fields as a JSON tree. Its keys are f:NAME for a field, k:KEYS or v:VALUE for a list item, i:INDEX for a position, and . for the parent itself. */
export type FieldsV1 = unknown;

/** Objects as rows and columns, as kubectl get prints them. */
export interface Table {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: ListMeta;
  /** The columns, in the order of each row's cells. */
  columnDefinitions: TableColumnDefinition[];
  /** One row for each object. */
  rows: TableRow[];
}

/** A column of a Table. */
export interface TableColumnDefinition {
  /** The heading. */
  name: string;
  /** integer, number, string, boolean or date. */
  type: string;
  /** A hint for display; name marks the column with the object's name. */
  format: string;
  /** What the column shows. */
  description: string;
  /** Columns above 0 appear only with -o wide. */
  priority: number;
}

/** A row of a Table. */
export interface TableRow {
  /** One value for each column. */
  cells: unknown[];
  /** Hints for display. */
  conditions?: TableRowCondition[];
  /** The object or its metadata, as includeObject asked. */
  object?: unknown;
}

/** A hint for the display of a row. */
export interface TableRowCondition {
  /** Completed, for an object that has finished. */
  type: RowConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
}

/** The query parameters of a request for a Table. */
export interface TableOptions {
  apiVersion?: string;
  kind?: string;
  /** What each row carries: None, Metadata (the default) or Object. */
  includeObject?: IncludeObjectPolicy;
}

/** An object of any kind, reduced to its metadata. */
export interface PartialObjectMetadata {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: ObjectMeta;
}

/** A list of PartialObjectMetadata objects. */
export interface PartialObjectMetadataList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: ListMeta;
  /** The objects. */
  items: PartialObjectMetadata[];
}

/** One aspect of an object's state. */
export interface Condition {
  /** The condition's name, in CamelCase. */
  type: string;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** Outdated if this is lower than metadata.generation. */
  observedGeneration?: number;
  /** When the status last changed. */
  lastTransitionTime: string;
  /** Why it has this status, as one CamelCase word. */
  reason: string;
  /** An explanation for people. */
  message: string;
}

/** A time in RFC 3339 format, in whole seconds. */
export type Time = string;

/** A time in RFC 3339 format, with microseconds. */
export type MicroTime = string;

/** The protobuf form of a time. */
export interface Timestamp {
  /** Seconds since the Unix epoch. */
  seconds: number;
  /** Nanoseconds within that second. */
  nanos: number;
}

/** A length of time, such as 1h30m. */
export type Duration = string;

/** A kind in any version. */
export interface GroupKind {
  /** The API group; empty for the core group. */
  group: string;
  /** Such as Deployment. */
  kind: string;
}

/** A resource in any version. */
export interface GroupResource {
  /** The API group; empty for the core group. */
  group: string;
  /** The plural name, such as deployments. */
  resource: string;
}

/** A version of an API group. */
export interface GroupVersion {
  /** The API group; empty for the core group. */
  group: string;
  /** Such as v1. */
  version: string;
}

/** A kind in one version. */
export interface GroupVersionKind {
  /** The API group; empty for the core group. */
  group: string;
  /** Such as v1. */
  version: string;
  /** Such as Deployment. */
  kind: string;
}

/** A resource in one version. */
export interface GroupVersionResource {
  /** The API group; empty for the core group. */
  group: string;
  /** Such as v1. */
  version: string;
  /** The plural name, such as deployments. */
  resource: string;
}

/** One message of a watch. */
export interface WatchEvent {
  /** ADDED, MODIFIED, DELETED, BOOKMARK or ERROR. */
  type: string;
  /** The object after the change, its last state for DELETED, or a Status for ERROR. */
  object: unknown;
}

/** The shard that a list contains. */
export interface ShardInfo {
  /** The shardSelector of the request. */
  selector: string;
}
