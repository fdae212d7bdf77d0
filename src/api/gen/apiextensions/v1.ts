// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type ConversionStrategyType = "None" | "Webhook" | (string & {});

export type ResourceScope = "Cluster" | "Namespaced" | (string & {});

export type ConditionStatus = "True" | "False" | "Unknown" | (string & {});

export type CustomResourceDefinitionConditionType = "Established" | "NamesAccepted" | "NonStructuralSchema" | "Terminating" | "KubernetesAPIApprovalPolicyConformant" | "StorageMigrating" | (string & {});

export type FieldValueErrorReason = "FieldValueRequired" | "FieldValueDuplicate" | "FieldValueInvalid" | "FieldValueForbidden";

/** The names, versions and schemas of a custom resource. */
export interface CustomResourceDefinitionSpec {
  /** The API group, such as example.com. The CRD must be named PLURAL.GROUP. Immutable. */
  group: string;
  /** What the resource and its kind are called. */
  names: CustomResourceDefinitionNames;
  /** Namespaced or Cluster. Immutable once the CRD is established. */
  scope: ResourceScope;
  /** All versions. Exactly one is the storage version. */
  versions: CustomResourceDefinitionVersion[];
  /** How objects are converted between versions. Defaults to {"strategy":"None"}. */
  conversion?: CustomResourceConversion;
  /** Deprecated, and must be false for new CRDs. Use x-kubernetes-preserve-unknown-fields in the schema. */
  preserveUnknownFields?: boolean;
}

/** How custom objects are converted between versions. */
export interface CustomResourceConversion {
  /** None (the default) changes only apiVersion; Webhook calls a webhook. */
  strategy: ConversionStrategyType;
  /** Required for the Webhook strategy. */
  webhook?: WebhookConversion;
}

/** A conversion webhook. */
export interface WebhookConversion {
  /** How to reach the webhook. */
  clientConfig?: WebhookClientConfig;
  /** The ConversionReview versions that the webhook accepts, preferred first, such as v1. */
  conversionReviewVersions: string[];
}

/** How the API server reaches a webhook. Set either url or service. */
export interface WebhookClientConfig {
  /** An https URL without user, query or fragment. */
  url?: string;
  /** A Service in the cluster. */
  service?: ServiceReference;
  /** PEM certificates that verify the webhook's serving certificate. By default, the system's CAs. */
  caBundle?: string;
}

/** A port of a Service. */
export interface ServiceReference {
  /** The Service's namespace. */
  namespace: string;
  /** The Service's name. */
  name: string;
  /** The URL path of requests. */
  path?: string;
  /** The Service's port. Defaults to 443. */
  port?: number;
}

/** One version of a custom resource. */
export interface CustomResourceDefinitionVersion {
  /** Such as v1 or v1beta1. */
  name: string;
  /** Whether clients can use this version. */
  served: boolean;
  /** Whether objects are written to etcd in this version. True for exactly one. */
  storage: boolean;
  /** Whether clients of this version get a warning. */
  deprecated?: boolean;
  /** Replaces the default text of that warning. */
  deprecationWarning?: string;
  /** Validates, prunes and defaults objects of this version. */
  schema?: CustomResourceValidation;
  /** Enables the status and scale subresources. */
  subresources?: CustomResourceSubresources;
  /** The columns of kubectl get after the name. By default, the age. */
  additionalPrinterColumns?: CustomResourceColumnDefinition[];
  /** Up to 8 fields that field selectors can use. */
  selectableFields?: SelectableField[];
}

/** A field for field selectors. */
export interface SelectableField {
  /** The path of a string, integer or boolean field outside metadata and lists, such as .spec.color. */
  jsonPath: string;
}

/** A column of kubectl get. */
export interface CustomResourceColumnDefinition {
  /** The heading. */
  name: string;
  /** integer, number, string, boolean or date. */
  type: string;
  /** A hint for display, such as int64. */
  format?: string;
  /** What the column shows. */
  description?: string;
  /** Columns above 0 appear only with -o wide. */
  priority?: number;
  /** Where the value is in the object, such as .status.phase. */
  jsonPath: string;
}

/** The names of a custom resource. */
export interface CustomResourceDefinitionNames {
  /** The lowercase name in URLs. Immutable. */
  plural: string;
  /** By default, the kind in lowercase. */
  singular?: string;
  /** Lowercase abbreviations for kubectl. */
  shortNames?: string[];
  /** The kind of objects, such as CronTab. Immutable once the CRD is established. */
  kind: string;
  /** The kind of lists; by default, the kind followed by List. */
  listKind?: string;
  /** Groups of resources that kubectl get accepts, such as all. */
  categories?: string[];
}

/** One aspect of a CRD's state. */
export interface CustomResourceDefinitionCondition {
  /** Such as Established, NamesAccepted or Terminating. */
  type: CustomResourceDefinitionConditionType;
  /** True, False or Unknown. */
  status: ConditionStatus;
  /** When the status last changed. */
  lastTransitionTime?: string;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
  /** Outdated if this is lower than metadata.generation. Needs the feature gate CRDObservedGenerationTracking (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  observedGeneration?: number;
}

/** Whether and how a CRD is served. */
export interface CustomResourceDefinitionStatus {
  /** Aspects of the current state, one for each type. */
  conditions?: CustomResourceDefinitionCondition[] | null;
  /** The names in use, which differ from spec.names if those conflict with another CRD. */
  acceptedNames?: CustomResourceDefinitionNames;
  /** Every version that objects may be stored in. A version must be removed here before it can leave spec.versions. Defaults to the storage version. */
  storedVersions?: string[] | null;
  /** The metadata.generation that this status is based on. Needs the feature gate CRDObservedGenerationTracking (off by default before 1.36). Otherwise, the API server silently drops the field when it is first set. */
  observedGeneration?: number;
}

/** Adds a resource to the API. */
export interface CustomResourceDefinition {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: CustomResourceDefinitionSpec;
  /** The observed state, written by the system. */
  status?: CustomResourceDefinitionStatus;
}

/** A list of CustomResourceDefinition objects. */
export interface CustomResourceDefinitionList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: CustomResourceDefinition[];
}

/** The schema of a version. */
export interface CustomResourceValidation {
  /** A structural OpenAPI v3 schema of the whole object. */
  openAPIV3Schema?: JSONSchemaProps;
}

/** The subresources of a version. */
export interface CustomResourceSubresources {
  /** If set, status can be written only through /status, and does not increase metadata.generation. */
  status?: CustomResourceSubresourceStatus;
  /** If set, /scale is served, for kubectl scale and autoscalers. */
  scale?: CustomResourceSubresourceScale;
}

/** Maps a Scale to fields of a custom object. */
export interface CustomResourceSubresourceScale {
  /** The path of the desired replicas, below .spec. */
  specReplicasPath: string;
  /** The path of the actual replicas, below .status. */
  statusReplicasPath: string;
  /** The path of a label selector in string form. A HorizontalPodAutoscaler needs it. */
  labelSelectorPath?: string;
}

/** The message that the API server exchanges with a conversion webhook. */
export interface ConversionReview {
  apiVersion?: string;
  kind?: string;
  /** Filled in by the API server. */
  request?: ConversionRequest;
  /** Filled in by the webhook. */
  response?: ConversionResponse;
}

/** Objects to convert. */
export interface ConversionRequest {
  /** Identifies this call. The response must repeat it. */
  uid: string;
  /** The group and version to convert to. */
  desiredAPIVersion: string;
  /** The objects, which may be of different versions. */
  objects: unknown[];
}

/** Converted objects. */
export interface ConversionResponse {
  /** The uid of the request. */
  uid: string;
  /** In the order of the request. Of metadata, only labels and annotations may change. */
  convertedObjects: unknown[];
  /** Has the status Success, or Failure with a message. */
  result: metaV1.Status;
}

/** A JSON Schema, with Kubernetes' extensions. */
export interface JSONSchemaProps {
  /** Not supported in CRDs. */
  id?: string;
  /** Not supported in CRDs. */
  $schema?: string;
  /** Not supported in CRDs. */
  $ref?: string;
  /** Text for kubectl explain. */
  description?: string;
  /** object, array, string, integer, number or boolean. */
  type?: string;
  /** A further check of strings, such as date-time, uuid or ipv4. Unknown formats are ignored. */
  format?: string;
  /** A short heading. */
  title?: string;
  /** The value of the field when it is absent. */
  default?: unknown;
  /** The upper bound of a number. */
  maximum?: number;
  /** Whether maximum itself is invalid. */
  exclusiveMaximum?: boolean;
  /** The lower bound of a number. */
  minimum?: number;
  /** Whether minimum itself is invalid. */
  exclusiveMinimum?: boolean;
  /** The most characters of a string. */
  maxLength?: number;
  /** The fewest characters of a string. */
  minLength?: number;
  /** A regular expression (RE2) that a string must match. */
  pattern?: string;
  /** The most items of an array. */
  maxItems?: number;
  /** The fewest items of an array. */
  minItems?: number;
  /** Must not be true in CRDs; use x-kubernetes-list-type: set. */
  uniqueItems?: boolean;
  /** A number must be a multiple of this. */
  multipleOf?: number;
  /** The only valid values. */
  enum?: unknown[];
  /** The most fields of an object. */
  maxProperties?: number;
  /** The fewest fields of an object. */
  minProperties?: number;
  /** Fields that an object must have. */
  required?: string[];
  /** The schema of an array's items. */
  items?: JSONSchemaPropsOrArray;
  /** The value must match all of these. */
  allOf?: JSONSchemaProps[];
  /** The value must match exactly one of these. */
  oneOf?: JSONSchemaProps[];
  /** The value must match at least one of these. */
  anyOf?: JSONSchemaProps[];
  /** The value must not match this. */
  not?: JSONSchemaProps;
  /** The schemas of an object's fields, by name. */
  properties?: Record<string, JSONSchemaProps>;
  /** The schema of the values of a map. Not together with properties. */
  additionalProperties?: JSONSchemaPropsOrBool;
  /** Not supported in CRDs. */
  patternProperties?: Record<string, JSONSchemaProps>;
  /** Not supported in CRDs. */
  dependencies?: Record<string, JSONSchemaPropsOrStringArray>;
  /** Not supported in CRDs. */
  additionalItems?: JSONSchemaPropsOrBool;
  /** Not supported in CRDs. */
  definitions?: Record<string, JSONSchemaProps>;
  /** A link to more documentation. */
  externalDocs?: ExternalDocumentation;
  /** A sample value, for documentation only. */
  example?: unknown;
  /** Whether null is kept. Otherwise it is dropped or replaced by the default. */
  nullable?: boolean;
  /** Keeps fields that the schema does not list, instead of pruning them. */
  "x-kubernetes-preserve-unknown-fields"?: boolean;
  /** The value is a whole Kubernetes object, with apiVersion, kind and metadata. */
  "x-kubernetes-embedded-resource"?: boolean;
  /** The value may be an integer or a string. */
  "x-kubernetes-int-or-string"?: boolean;
  /** The fields that identify an item of a list of type map. */
  "x-kubernetes-list-map-keys"?: string[];
  /** How apply merges an array: atomic (the default) replaces it, set merges unique values, and map merges items by their keys. */
  "x-kubernetes-list-type"?: string;
  /** How apply merges an object: granular (the default) field by field, atomic as a whole. */
  "x-kubernetes-map-type"?: string;
  /** CEL rules that the value must satisfy. */
  "x-kubernetes-validations"?: ValidationRule[];
}

/** A CEL rule of a schema. */
export interface ValidationRule {
  /** CEL that must be true. self is the value; a rule that uses oldSelf, the stored value, applies only to updates. */
  rule: string;
  /** One line that the client gets if the rule fails. By default, it quotes the rule. */
  message?: string;
  /** CEL that builds the message. If it fails or gives no single line, message is used. */
  messageExpression?: string;
  /** FieldValueInvalid (the default), FieldValueForbidden, FieldValueRequired or FieldValueDuplicate. Allowed values: FieldValueDuplicate, FieldValueForbidden, FieldValueInvalid, FieldValueRequired. */
  reason?: FieldValueErrorReason;
  /** The field that the error names, relative to the rule's place, such as .replicas. */
  fieldPath?: string;
  /** Runs the rule also when there is no stored value; oldSelf is then a CEL optional. */
  optionalOldSelf?: boolean;
}

/** Any JSON value. */
export type JSON = unknown;

/** A schema, or a list of schemas. */
export type JSONSchemaPropsOrArray = JSONSchemaProps | JSONSchemaProps[];

/** A schema, or a boolean. */
export type JSONSchemaPropsOrBool = JSONSchemaProps | boolean;

/** A schema, or a list of strings. */
export type JSONSchemaPropsOrStringArray = JSONSchemaProps | string[];

/** A link to documentation. */
export interface ExternalDocumentation {
  /** What the page is about. */
  description?: string;
  /** The page's address. */
  url?: string;
}

/** Enables the status subresource. It has no fields. */
export interface CustomResourceSubresourceStatus {
}
