// A Kind holds the names, schema and rules of one type of object, and is the source of all
// kind-specific behavior. Built-in kinds have one file each in kinds/. Custom kinds are created at
// run time.

import { type Format, patchMediaTypes } from "../../codec/media.ts";
import type { FeatureGates } from "../../features/gates.ts";
import type { ComponentGate, Feature } from "../../features/table.ts";
import type { CustomResourceDefinition } from "../../gen/apiextensions/v1.ts";
import type * as core from "../../gen/core/v1.ts";
import type { Kinds } from "../../gen/kinds.ts";
import type * as metaV1 from "../../gen/meta/v1.ts";
import { dns1123Subdomain } from "../../names.ts";
import type { GroupVersionKind, KubeObject } from "../../object.ts";
import { defaultTable, type Printer } from "../../printers/column.ts";
import { type FieldSchema, MessageSchema, messageSchema } from "../../schema.ts";
import type { Validator } from "../../validation/errors.ts";
import { existsIn, type KubernetesVersion, minorOf } from "../../version.ts";

/** What a kind is called, and where it is served. */
export interface KindInfo {
  /** "" for the core group. */
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly listKind: string;
  readonly singular: string;
  /** The resource name; "" for lists and options. */
  readonly plural: string;
  readonly namespaced: boolean;
  readonly shortNames: readonly string[];
  readonly categories: readonly string[];
  readonly subresources: readonly string[];
  /** The version in which objects are stored, if it is not this one. */
  readonly storageVersion?: string;
  /** The Kubernetes version that added it. */
  readonly since?: string;
  /** The Kubernetes version that removed it. */
  readonly until?: string;
  readonly schema: MessageSchema;
  readonly listSchema: MessageSchema;
}

/** The per-kind switches of upstream's strategies and storage (pkg/registry). */
export interface Traits {
  /** The resource is computed on request, and never stored. */
  readonly virtual: boolean;
  /** The resource supports deletecollection. */
  readonly deleteCollection: boolean;
  /** PUT of an absent object creates it. */
  readonly createOnUpdate: boolean;
  /** PUT may leave the resourceVersion out, and then replaces whatever is there. */
  readonly unconditionalUpdate: boolean;
  /** DELETE answers with the object and not with a Status. */
  readonly returnDeletedObject: boolean;
  /**
   * The default propagation policy. "None" disables garbage collection, regardless of the request.
   */
  readonly defaultPropagationPolicy: "Background" | "Orphan" | "None";
  /** The warning for a deletion that orphans dependents by default. */
  readonly orphansWarning?: string;
  /** The fields that a status update preserves, besides the spec. "metadata" is that which users set. */
  readonly statusUpdatePreserves?: "labels" | "metadata" | "allMetadata";
  /**
   * A write to the main resource can include the status, although the kind has a status
   * subresource. Set for Node.
   */
  readonly allowStatusOnMainResource: boolean;
  /** The defaults of the status depend on the spec that is sent with it. */
  readonly statusDefaultsReadSpec?: true;
  /**
   * The Kubernetes version that added the status subresource. Set for kinds whose definition in
   * proto/ does not list it.
   */
  readonly statusSince?: KubernetesVersion;
  /** Allows finalizers without a domain, which most built-in kinds reject. */
  readonly allowUnqualifiedFinalizers: boolean;
  /** metadata.generation starts at 1, if the kind has one. */
  readonly setGenerationOnCreate: boolean;
  /** metadata.generation is incremented only while this feature gate is on. */
  readonly generationGate?: ComponentGate;
  /**
   * An update that sends an empty list or map increments metadata.generation, although the empty
   * value is not stored.
   */
  readonly bumpGenerationOnEmptyValue?: true;
  /** metadata.generation is counted only from this version on. */
  readonly generationSince?: KubernetesVersion;
  /**
   * The fields that a write does not take ownership of, by subresource ("" for the object itself).
   * Defaults to the spec or the status.
   */
  readonly resetFields?: Readonly<Record<string, readonly string[]>>;
  /**
   * Before this version, a write to the status takes ownership of the metadata that it does not
   * change.
   */
  readonly statusResetFieldsSince?: KubernetesVersion;
  /** The kind's objects are deleted after --event-ttl. */
  readonly usesEventTtl?: true;
  /** Objects are stored as JSON, regardless of the storage media type. */
  readonly storedAsJson: boolean;
  /** The feature gate without which the kind is not served. */
  readonly gate?: Feature;
  /**
   * A feature gate that serves the kind before `since` too. kubun's components use the stable
   * version where upstream's use the beta.
   */
  readonly earlyGate?: Feature;
  /**
   * Set for a beta version that only --runtime-config turns on. Upstream removes it three versions
   * after `deprecatedSince`.
   */
  readonly beta?: Deprecation;
  /** Set for a beta version that its feature gate turns on, once v1 has replaced it. */
  readonly replaced?: Deprecation;
  /**
   * The Kubernetes version from which `storageVersion` no longer applies, and the stable version is
   * stored.
   */
  readonly storageVersionUntil?: KubernetesVersion;
  /** Upstream's deprecation warning for the resource. */
  readonly deprecated?: string;
}

type Members<T> = keyof T & string;

/** The name of a field at the top of an object, in its spec, or in its metadata. */
export type FieldOf<T> =
  | Members<T>
  | `metadata.${Members<metaV1.ObjectMeta>}`
  | (T extends { spec?: infer S } ? `spec.${Members<NonNullable<S>>}` : never);

/**
 * The fields whose changes increment metadata.generation. "content" is everything except metadata
 * and a status subresource.
 */
type GenerationField<F> = readonly F[] | "content";

/** The behavior that is specific to a kind. */
export interface Rules<T> extends Partial<Traits> {
  /** The resource's verbs, sorted. Defaults to all standard verbs. */
  readonly verbs?: readonly string[];
  /** The body kinds of subresources that do not use the resource's kind. */
  readonly subresourceKinds?: Readonly<Record<string, GroupVersionKind>>;
  /**
   * The kind that objects are converted to for storage, if different: events.k8s.io/v1 Events are
   * stored as "v1/Event".
   */
  readonly storedAs?: keyof Kinds;
  /** Upstream's storage version, if it is older. Clients see it in storageVersionHash. */
  readonly storageVersion?: string;
  /** The key prefix of the objects in the store. Defaults to the plural. */
  readonly collection?: string;
  readonly generation?: GenerationField<FieldOf<T>>;
  /** The supported encodings. Defaults to all. */
  readonly formats?: readonly Format[];
  /** Validates a name. The default requires a DNS subdomain. */
  readonly nameErrors?: (name: string, gates: FeatureGates) => string[];
  /** Fields that an update cannot change. */
  readonly immutable?: readonly FieldOf<T>[];
  /** The fields that selectors can name, besides metadata.name and metadata.namespace. */
  readonly fields?: Readonly<Record<string, (object: T) => string | undefined>>;
  /** Fields that are indexed for lists and watches. */
  readonly indexes?: readonly string[];
  /** Returns the template of the kind's pods. */
  podTemplate?(object: T): core.PodTemplateSpec | undefined;
  /** Set for a kind that tracks its template's generation separately from metadata.generation. */
  templateGeneration?(object: T): string | undefined;
  /** Fills in what a client left out, in place, as upstream's defaulting functions do. */
  defaults?(object: T, gates: FeatureGates): void;
  /** Validates a defaulted object, in addition to the generic checks. */
  validate?: Validator<T>;
  /**
   * Transforms the object for validation only, for example to add a StatefulSet's PVC volumes.
   * Error paths refer to the result.
   */
  transformForValidation?(object: T): T;
  /** Warnings for a valid object. Those for pod templates are added automatically. */
  warnings?(object: T, old: T | undefined, gates: FeatureGates): readonly string[];
  /** Warnings for a status update. */
  statusWarnings?(object: T): readonly string[];
  /** The table for `kubectl get`. Defaults to name and age. */
  readonly table?: Printer<T>;
}

/** A kind with its rules and all their defaults. */
export interface Kind extends KindInfo, Traits {
  readonly verbs: readonly string[];
  readonly subresourceKinds: Readonly<Record<string, GroupVersionKind>>;
  /** The kind that objects are converted to for storage, if it differs from this kind. */
  readonly storedAs?: Kind;
  /** The CRD of a custom kind. */
  readonly definition?: CustomResourceDefinition;
  /** For a custom kind, returns another of its versions, served or not. */
  readonly inVersion?: (version: string) => Kind | undefined;
  readonly collection: string;
  readonly generation?: GenerationField<string>;
  readonly formats: readonly Format[];
  nameErrors(name: string, gates: FeatureGates): string[];
  readonly immutable: readonly string[];
  readonly fields: Readonly<Record<string, (object: KubeObject) => string | undefined>>;
  readonly indexes: readonly string[];
  podTemplate?(object: KubeObject): core.PodTemplateSpec | undefined;
  templateGeneration?(object: KubeObject): string | undefined;
  defaults?(object: object, gates: FeatureGates): void;
  transformForValidation?(object: KubeObject): KubeObject;
  validate?(...args: Parameters<Validator<KubeObject>>): void;
  warnings?(
    object: KubeObject,
    old: KubeObject | undefined,
    gates: FeatureGates,
  ): readonly string[];
  statusWarnings?(object: KubeObject): readonly string[];
  readonly table: Printer<KubeObject>;
}

const allVerbs: readonly string[] = [
  "create",
  "delete",
  "deletecollection",
  "get",
  "list",
  "patch",
  "update",
  "watch",
];
export const allFormats: readonly Format[] = ["json", "yaml", "protobuf", "cbor"];

const defaultRules = {
  virtual: false,
  deleteCollection: true,
  createOnUpdate: false,
  unconditionalUpdate: true,
  allowUnqualifiedFinalizers: false,
  setGenerationOnCreate: true,
  returnDeletedObject: false,
  defaultPropagationPolicy: "Background",
  allowStatusOnMainResource: false,
  storedAsJson: false,
  subresourceKinds: {},
  formats: allFormats,
  nameErrors: dns1123Subdomain,
  immutable: [],
  fields: {},
  indexes: [],
  table: defaultTable,
} as const satisfies Partial<Kind>;

/** Rules with the object type erased. */
export type AnyRules = Omit<Rules<KubeObject>, "storedAs" | "immutable" | "generation"> &
  Partial<Pick<Kind, "storedAs" | "definition" | "inVersion" | "immutable" | "generation">>;

/** The supported patch media types. Custom kinds have no strategic merge patch. */
export const patchTypesOf = ({ schema }: Pick<Kind, "schema">): readonly string[] =>
  schema.customShape
    ? patchMediaTypes.filter((type) => !type.includes("strategic"))
    : patchMediaTypes;

/** The API version in which a cluster stores the objects of a kind. */
export function storageVersionOf(kind: Kind, version: KubernetesVersion): string {
  const stored = kind.storedAs ?? kind;
  const storesStableVersion =
    stored.storageVersionUntil && minorOf(version) >= minorOf(stored.storageVersionUntil);
  return storesStableVersion
    ? stored.version.replace(/(alpha|beta).*/, "")
    : (stored.storageVersion ?? stored.version);
}

interface Deprecation {
  readonly deprecatedSince: string;
  readonly namesReplacement?: true;
}

function deprecationWarning({ group, version, kind, beta, replaced }: Kind): string {
  const { deprecatedSince, namesReplacement } = (beta ?? replaced)!;
  const replacement = namesReplacement ? `; use ${group}/v1 ${kind}` : "";
  return `${group}/${version} ${kind} is deprecated in v${deprecatedSince}+, unavailable in v1.${minorOf(deprecatedSince) + 3}+${replacement}`;
}

/**
 * A kind with the subresources, reset fields and deprecation warning that it has in a Kubernetes
 * version.
 */
export function kindForVersion(version: KubernetesVersion, kind: Kind): Kind {
  const hasReached = (since: string | undefined): boolean =>
    since !== undefined && existsIn(version, { since });
  const changes: Partial<Kind> = {
    ...(hasReached(kind.statusSince) && { subresources: [...kind.subresources, "status"] }),
    ...(hasReached((kind.beta ?? kind.replaced)?.deprecatedSince) && {
      deprecated: deprecationWarning(kind),
    }),
    ...(!existsIn(version, { since: kind.statusResetFieldsSince }) && {
      resetFields: { status: ["spec"] },
    }),
  };
  return Object.keys(changes).length > 0 ? { ...kind, ...changes } : kind;
}

/** Builds a kind from its names and rules. */
export function makeKind(info: KindInfo, rules: AnyRules = {}): Kind {
  const { deleteCollection = true } = rules;
  return {
    ...defaultRules,
    verbs: deleteCollection ? allVerbs : allVerbs.filter((v) => v !== "deletecollection"),
    collection: info.plural,
    ...info,
    ...rules,
  };
}

/** The traits of custom resources. */
const customResourceTraits = {
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: true,
  generation: "content",
  formats: ["json", "yaml", "cbor"],
} as const satisfies AnyRules;

const listMeta = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ListMeta");

/**
 * A kind that is not in proto/. Its objects are stored as JSON under the key prefix
 * "<group>/<plural>".
 */
export function definedKind(info: Omit<KindInfo, "listSchema">, rules: AnyRules = {}): Kind {
  const { schema, group, plural } = info;
  const fields: FieldSchema[] = [
    { json: "metadata", number: 1, message: listMeta },
    { json: "items", number: 2, message: schema, list: true, required: true },
  ];
  const listSchema = new MessageSchema(`${schema.name}List`, () => ({ kind: true, fields }));
  return makeKind(
    { ...info, listSchema },
    { ...customResourceTraits, collection: `${group}/${plural}`, ...rules },
  );
}
