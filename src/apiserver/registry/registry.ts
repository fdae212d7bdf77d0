// What the verbs of all resources stand on: the store, the resources with what the
// apiserver knows of each, admission, and the time. These types name each other.

import type { FeatureGates } from "../../api/features/gates.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import type { GroupVersionKind, KubeObject } from "../../api/object.ts";
import type { FieldError } from "../../api/status.ts";
import type { PatchType, Target } from "../../client/transport.ts";
import type { ControllerMetrics } from "../model/controller-metrics.ts";
import type { ApiObject, Fresh, GuardedWrite, Stored } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import type { NodeTunnels } from "../model/tunnels.ts";
import type { Bucket } from "../storage/bucket.ts";
import type { Entry } from "../storage/entry.ts";
import type { Storage } from "../storage/storage.ts";
import type { Ending } from "./ending.ts";
import type { Hook, Parts } from "./hook.ts";
import type { Conversion, Versions } from "./versions.ts";

export interface Registry {
  /** Of most resources, and of what is kept beside them. */
  readonly storage: Storage;
  readonly resources: Resources;
  /** Both phases of all plugins. They throw a StatusError to refuse a request. */
  readonly admission: {
    /** Changes `request.object`. */
    admit(request: AdmissionRequest): Promise<void>;
    /** Sees the object as it is to be stored. */
    validate(request: AdmissionRequest): Promise<void>;
  };
  readonly parts: Parts;
  readonly metrics: ControllerMetrics;
  /** Which features are on. */
  readonly gates: FeatureGates;
  /** Milliseconds since the epoch. */
  now(): number;
}

/** The resources that are served. */
export interface Resources {
  /** How to reach what runs on the Nodes among them. */
  readonly tunnels: NodeTunnels;
  /** Kinds of Kubernetes that no client gets at. The server itself goes on using those that it finds. */
  readonly off: ReadonlySet<Kind>;
  find(group: string, version: string, plural: string): Resource | undefined;
  /** A resource that is known to be there. Throws a RangeError on one that is not. */
  need(group: string, version: string, plural: string): Resource;
  all(): Iterable<Resource>;
  /**
   * Serves a further kind, or another form of one that is there, from when its
   * objects in the store are known. Rejects where they can't be read.
   */
  add(info: Kind, strategy?: Strategy): Promise<void>;
  /** Serves a kind no more, and ends its watches. Its objects stay in the store. */
  remove(info: Kind): void;
  /** Hears when kinds have come or gone. Returns what ends it. */
  onChange(listener: (removed?: Kind) => void): () => void;
}

export interface Resource {
  readonly info: Kind;
  /** The version that the store holds: `info` itself, mostly. */
  readonly stored: Kind;
  readonly strategy: Strategy;
  readonly storage: Storage;
  readonly bucket: Bucket;
  /** Those that are under way, which end with the resource. */
  readonly watchers: Set<{ close(): void }>;
}

/**
 * What only the apiserver knows of a kind: a file a kind in ../kinds, held to the
 * kind's own type. What is known of it elsewhere too stands in src/api/kinds.
 */
export interface Strategy<T = ApiObject> {
  /** Where the store holds another version of the kind. */
  readonly conversion?: Conversion<T, KubeObject>;
  readonly versions?: Versions;
  prepareCreate?(object: T, context: RequestContext, gates: FeatureGates): void;
  /** `old` is frozen. */
  prepareUpdate?(next: T, old: T, context: RequestContext, gates: FeatureGates): void;
  prepareStatus?(next: T, old: T): void;
  /** Seconds that a deletion waits for, or undefined where the object goes at once. */
  gracePeriod?(object: T, asked: number | undefined): number | undefined;
  /** A finalizer that an object is given when its deletion begins, for who cleans up after it. */
  readonly cleanup?: string;
  /** Finalizers outside metadata hold the object back. */
  heldBack?(object: T): boolean;
  /** Changes what the first deletion leaves behind while finalizers hold it. */
  markDeleted?(object: T): void;
  /** Finds what is wrong with an object besides what src/api knows, and warns of what only may be. */
  validate?(
    object: T,
    old: T | undefined,
    door: string,
    context: RequestContext,
    gates: FeatureGates,
  ): readonly FieldError[] | Promise<readonly FieldError[]>;
  /** Errors that depend on other objects. Unlike `validate`, it always runs on the main thread. */
  validateInCluster?(object: T, old: T | undefined, parts: Parts): readonly FieldError[];
  /** Says by the object whether the user may, where verb and resource do not tell. Throws a StatusError to refuse. */
  guard?(write: GuardedWrite<T>, parts: Parts): Promise<void> | void;
  /** The same for the subresource status. */
  guardStatus?(write: GuardedWrite<T> & { verb: "update" | "patch"; gates: FeatureGates }, parts: Parts): Promise<void> | void;
  hook?(parts: Parts): Hook<T>;
  /** Besides status and scale, which are the same for all kinds. */
  readonly subresources?: Readonly<Record<string, Subresource>>;
}

/** What is served below an object. `Body` is the kind of what is sent and answered. */
export interface Subresource<Body = ApiObject> {
  /** The kind of its bodies, where that is not the resource's. */
  readonly kind?: Kind;
  /** Other API versions of that kind, which clients of old send. */
  readonly alike?: readonly string[];
  /** GET: what it shows of the object. */
  read?(entry: Entry, resource: Resource): Entry;
  /** PUT and PATCH of the resource's own kind: what is taken over from the next state. */
  prepare?(next: Body, old: Body, gates: FeatureGates): void;
  /** PUT and PATCH of another kind; `next` makes the new body from the current one. */
  write?(
    registry: Registry,
    resource: Resource,
    context: RequestContext,
    target: Target & { name: string },
    next: (current: KubeObject) => Body | Promise<Body>,
    patchType?: PatchType,
  ): Promise<{ entry: Entry; created: boolean }>;
  create?(registry: Registry, resource: Resource, context: RequestContext, target: Target & { name: string }, object: Body): Promise<Entry>;
}

export interface AdmissionRequest {
  readonly operation: "create" | "update" | "delete" | "connect";
  readonly kind: Kind;
  readonly resource: Resource;
  readonly subresource?: string;
  /** What the object is where a subresource takes others than the resource's, such as a Scale. */
  readonly body?: GroupVersionKind;
  /** The object to be stored; on delete the stored one. */
  object: Fresh;
  readonly old?: Stored;
  /** The server made the name up. */
  readonly generated?: boolean;
  /** Of a write: its body before decoding, which drops empty lists and maps. */
  readonly options?: { readonly sent?: unknown };
  readonly context: RequestContext;
  readonly gates: FeatureGates;
  /** Tells a plugin that asks how the write ended, and stores more with the object. */
  readonly ending: Ending;
}

export const hookOf = (registry: Registry, { strategy }: Resource): Hook | undefined => strategy.hook?.(registry.parts);
