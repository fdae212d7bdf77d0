// A kind as a value: its names, its shape, and the rules that hold for its
// objects. Everybody who treats kinds differently asks the kind. Those of proto/
// stand in kinds/, a file each; others are made at run time.

import { type Format, patchMediaTypes } from "../../codec/media.ts";
import type { FeatureGates } from "../../features/gates.ts";
import type { Asked, Feature } from "../../features/table.ts";
import type { CustomResourceDefinition } from "../../gen/apiextensions/v1.ts";
import type * as core from "../../gen/core/v1.ts";
import type { Kinds } from "../../gen/kinds.ts";
import type * as metaV1 from "../../gen/meta/v1.ts";
import { dns1123Subdomain } from "../../names.ts";
import type { GroupVersionKind, KubeObject } from "../../object.ts";
import { generic, type Printer } from "../../printers/column.ts";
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
  /** The resource; "" for kinds that are no resource of their own (lists, options). */
  readonly plural: string;
  readonly namespaced: boolean;
  readonly shortNames: readonly string[];
  readonly categories: readonly string[];
  readonly subresources: readonly string[];
  /** Where the store holds the objects of all versions in another one. */
  readonly storageVersion?: string;
  /** The Kubernetes version that added it. */
  readonly since?: string;
  readonly schema: MessageSchema;
  readonly listSchema: MessageSchema;
}

/** What is one way for most kinds and another way for some: the switches of upstream's strategies and storages (pkg/registry). */
export interface Traits {
  /** Answered by a function, and never stored. */
  readonly virtual: boolean;
  /** DELETE of a collection is a verb. */
  readonly deleteCollection: boolean;
  /** PUT of an absent object creates it. */
  readonly createOnUpdate: boolean;
  /** PUT may leave the resourceVersion out, and then replaces whatever is there. */
  readonly unconditionalUpdate: boolean;
  /** DELETE answers with the object and not with a Status. */
  readonly returnsDeleted: boolean;
  /** What becomes of dependents where neither the request nor a finalizer says; "None" has none, whatever is asked. */
  readonly dependents: "Background" | "Orphan" | "None";
  /** Told to who deletes an object and leaves its dependents behind because nothing says what becomes of them. */
  readonly orphansWarning?: string;
  /** What a status update leaves as it was, besides the spec. */
  readonly statusKeeps?: "labels" | "metadata";
  /** status is part of an ordinary write, although there is a subresource. */
  readonly statusWithSpec: boolean;
  /** The Kubernetes version that added the status subresource, where proto/ lists none. */
  readonly statusSince?: KubernetesVersion;
  /** Finalizers can be without a domain, which those of most kinds that come with Kubernetes can't. */
  readonly anyFinalizer: boolean;
  /** metadata.generation is 1 from the beginning, where it is counted at all. */
  readonly countsFromCreation: boolean;
  /** metadata.generation is counted only while this is on. */
  readonly generationGate?: Asked;
  /** An empty list or map in an update counts as a change, although it is not stored. */
  readonly generationCountsEmpty?: true;
  /** metadata.generation is counted only from this version on. */
  readonly generationSince?: KubernetesVersion;
  /** By subresource, "" for the object itself: the fields that a write does not come to manage, unless those are the spec or the status. */
  readonly resetFields?: Readonly<Record<string, readonly string[]>>;
  /** Its objects are deleted after --event-ttl. */
  readonly expires?: true;
  /** The store has objects as JSON, whatever it has others as. */
  readonly storedAsJson: boolean;
  /** It is served only while this is on. */
  readonly gate?: Feature;
  /** The Kubernetes version from which `storageVersion` no longer applies, and the stable version is stored. */
  readonly storageVersionUntil?: KubernetesVersion;
  /** What upstream warns of when the resource is used. */
  readonly deprecated?: string;
}

type Members<T> = keyof T & string;

/** The name of a field at the top of an object, in its spec, or in its metadata. */
export type FieldOf<T> =
  | Members<T>
  | `metadata.${Members<metaV1.ObjectMeta>}`
  | (T extends { spec?: infer S } ? `spec.${Members<NonNullable<S>>}` : never);

/** What metadata.generation counts changes of; "content" is all but metadata, and a status that has a door of its own. */
type Counted<F> = readonly F[] | "content";

/** What holds for objects of a kind and not for all. */
export interface Rules<T> extends Partial<Traits> {
  /** Of the resource, sorted; those that all have unless it says otherwise. */
  readonly verbs?: readonly string[];
  /** The kinds of subresources' bodies, where they are of their own. */
  readonly bodies?: Readonly<Record<string, GroupVersionKind>>;
  /** The kind that the store holds, where this is another version of it. */
  readonly storedAs?: keyof Kinds;
  /** The version that upstream stores, where that is an older one: clients are told so by the storageVersionHash. */
  readonly storageVersion?: string;
  /** Where objects lie below the store's prefix; by the plural unless it says otherwise. */
  readonly collection?: string;
  readonly generation?: Counted<FieldOf<T>>;
  /** How objects can be written; in every format unless it says otherwise. */
  readonly formats?: readonly Format[];
  /** What is wrong with a name, in upstream's sentences; DNS subdomains are fine unless it says otherwise. */
  readonly nameErrors?: (name: string, gates: FeatureGates) => string[];
  /** Fields that stay as they were made: somebody has acted on them, or a history is of use only while it tells the truth. */
  readonly immutable?: readonly FieldOf<T>[];
  /** What field selectors can name besides metadata.name and metadata.namespace. */
  readonly fields?: Readonly<Record<string, (object: T) => string | undefined>>;
  /** Fields that so many select by that lists and watches find their objects by them. */
  readonly indexes?: readonly string[];
  /** What its pods are made from. */
  podTemplate?(object: T): core.PodTemplateSpec | undefined;
  /** For a kind that counts the changes of its template apart from its generation. */
  templateGeneration?(object: T): string | undefined;
  /** Fills in what a client left out, in place, as upstream's defaulting functions do. */
  defaults?(object: T, gates: FeatureGates): void;
  /** Finds what is wrong with a defaulted object besides what is checked for all. */
  validate?: Validator<T>;
  /** What may not do what its author wants, of an object that is taken. Templates of pods are looked at in any case. */
  warnings?(object: T, old: T | undefined, gates: FeatureGates): readonly string[];
  /** The same for a write of the status. */
  statusWarnings?(object: T): readonly string[];
  /** What `kubectl get` shows; name and age unless it says otherwise. */
  readonly table?: Printer<T>;
}

/** A kind with all that holds for it. */
export interface Kind extends KindInfo, Traits {
  readonly verbs: readonly string[];
  readonly bodies: Readonly<Record<string, GroupVersionKind>>;
  /** The kind that the store holds, where this is another version of it. */
  readonly storedAs?: Kind;
  /** Of a custom kind. */
  readonly definition?: CustomResourceDefinition;
  /** Of a custom kind: another of its versions, served or not. */
  readonly inVersion?: (version: string) => Kind | undefined;
  readonly collection: string;
  readonly generation?: Counted<string>;
  readonly formats: readonly Format[];
  nameErrors(name: string, gates: FeatureGates): string[];
  readonly immutable: readonly string[];
  readonly fields: Readonly<Record<string, (object: KubeObject) => string | undefined>>;
  readonly indexes: readonly string[];
  podTemplate?(object: KubeObject): core.PodTemplateSpec | undefined;
  templateGeneration?(object: KubeObject): string | undefined;
  defaults?(object: object, gates: FeatureGates): void;
  validate?(...args: Parameters<Validator<KubeObject>>): void;
  warnings?(object: KubeObject, old: KubeObject | undefined, gates: FeatureGates): readonly string[];
  statusWarnings?(object: KubeObject): readonly string[];
  readonly table: Printer<KubeObject>;
}

const allVerbs: readonly string[] = ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
export const allFormats: readonly Format[] = ["json", "yaml", "protobuf", "cbor"];

const common = {
  virtual: false,
  deleteCollection: true,
  createOnUpdate: false,
  unconditionalUpdate: true,
  anyFinalizer: false,
  countsFromCreation: true,
  returnsDeleted: false,
  dependents: "Background",
  statusWithSpec: false,
  storedAsJson: false,
  bodies: {},
  formats: allFormats,
  nameErrors: dns1123Subdomain,
  immutable: [],
  fields: {},
  indexes: [],
  table: generic,
} as const satisfies Partial<Kind>;

/** Rules that have lost the type of their kind. */
export type AnyRules = Omit<Rules<KubeObject>, "storedAs" | "immutable" | "generation"> &
  Partial<Pick<Kind, "storedAs" | "definition" | "inVersion" | "immutable" | "generation">>;

/** Media types of patches: strategies of merging are told in proto/, and definitions have none. */
export const patchTypesOf = ({ schema }: Pick<Kind, "schema">): readonly string[] =>
  schema.own ? patchMediaTypes.filter((type) => !type.includes("strategic")) : patchMediaTypes;

/** The API version in which a cluster stores the objects of a kind. */
export function storageVersionOf(kind: Kind, version: KubernetesVersion): string {
  const stored = kind.storedAs ?? kind;
  const isOver = stored.storageVersionUntil && minorOf(version) >= minorOf(stored.storageVersionUntil);
  return isOver ? stored.version.replace(/(alpha|beta).*/, "") : (stored.storageVersion ?? stored.version);
}

/** A kind with the subresources that it has in a Kubernetes version. */
export const kindIn = (version: KubernetesVersion, kind: Kind): Kind =>
  kind.statusSince && existsIn(version, { since: kind.statusSince }) ? { ...kind, subresources: [...kind.subresources, "status"] } : kind;

/** A kind out of its names and rules. */
export function makeKind(info: KindInfo, rules: AnyRules = {}): Kind {
  const { deleteCollection = true } = rules;
  return {
    ...common,
    verbs: deleteCollection ? allVerbs : allVerbs.filter((v) => v !== "deletecollection"),
    collection: info.plural,
    ...info,
    ...rules,
  };
}

/** What differs where a kind is defined at run time: upstream's storage of custom resources. */
const defined = {
  unconditionalUpdate: false,
  anyFinalizer: true,
  generation: "content",
  formats: ["json", "yaml", "cbor"],
} as const satisfies AnyRules;

const listMeta = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ListMeta");

/** A kind that is not in proto/. Its objects are stored as JSON, below its group. */
export function definedKind(info: Omit<KindInfo, "listSchema">, rules: AnyRules = {}): Kind {
  const { schema, group, plural } = info;
  const fields: FieldSchema[] = [
    { json: "metadata", number: 1, message: listMeta },
    { json: "items", number: 2, message: schema, list: true, required: true },
  ];
  const listSchema = new MessageSchema(`${schema.name}List`, () => ({ kind: true, fields }));
  return makeKind({ ...info, listSchema }, { ...defined, collection: `${group}/${plural}`, ...rules });
}
