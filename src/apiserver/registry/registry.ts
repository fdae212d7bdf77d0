// The registry's core types: resources, strategies, subresources and admission requests. These
// types are mutually recursive.

import type { FeatureGates } from "../../api/features/gates.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import type { GroupVersionKind, KubeObject } from "../../api/object.ts";
import type { FieldError } from "../../api/status.ts";
import type { PatchType, Target } from "../../client/transport.ts";
import type { HttpClient } from "../../platform/http/client.ts";
import type { TimeSlicer } from "../../platform/time/time-slicer.ts";
import type { ControllerMetrics } from "../model/controller-metrics.ts";
import type { LocalWebhooks } from "../model/local-webhooks.ts";
import type { ApiObject, GuardedWrite, MutableObject, Stored } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import type { RequestSettings } from "../model/settings.ts";
import type { NodeTunnels } from "../model/tunnels.ts";
import type { Entry } from "../storage/entry.ts";
import type { Storage } from "../storage/storage.ts";
import type { WatchCache } from "../storage/watch-cache.ts";
import type { AllocationHook, StrategyDependencies } from "./hook.ts";
import type { Conversion, VersionConverter } from "./versions.ts";
import type { WriteAttempt } from "./write-attempt.ts";

export interface Registry {
  /** The main storage, without per-resource overrides. */
  readonly storage: Storage;
  readonly resources: Resources;
  /** The admission chain. Both methods throw a StatusError if a plugin denies the request. */
  readonly admission: {
    /** Runs mutating admission, which may change `request.object`. */
    admit(request: AdmissionRequest): Promise<void>;
    /** Runs validating admission on the final object. */
    validate(request: AdmissionRequest): Promise<void>;
    admitReview(request: AdmissionRequest): Promise<void>;
  };
  readonly dependencies: StrategyDependencies;
  readonly metrics: ControllerMetrics;
  readonly gates: FeatureGates;
  /** Paces the work that waits for no socket. */
  readonly slicer: TimeSlicer;
  /** Milliseconds since the epoch. */
  now(): number;
}

/** The resources that are served. */
export interface Resources {
  /** The tunnels to nodes. */
  readonly tunnels: NodeTunnels;
  /** The connections to admission and conversion webhooks. */
  readonly webhookClient: HttpClient;
  readonly localWebhooks?: LocalWebhooks | undefined;
  /** Undefined means the defaults. */
  readonly settings?: RequestSettings | undefined;
  /** Whether webhooks and aggregated API servers must not be called. */
  readonly isOffline?: boolean;
  /** Built-in kinds that are disabled for clients. The server may still use them internally. */
  readonly disabled: ReadonlySet<Kind>;
  find(group: string, version: string, plural: string): Resource | undefined;
  /** Like `find`, but throws a RangeError if the resource is not served. */
  mustFind(group: string, version: string, plural: string): Resource;
  all(): Iterable<Resource>;
  /** Adds or replaces a kind, once its objects are loaded. Rejects if loading fails. */
  add(info: Kind, strategy?: Strategy): Promise<void>;
  /** Stops serving a kind, and ends its watches. Its objects stay in the store. */
  remove(info: Kind): void;
  /** Subscribes to added and removed kinds. Returns a function that unsubscribes. */
  onChange(listener: (removed?: Kind) => void): () => void;
}

export interface Resource {
  readonly info: Kind;
  /** The storage version, usually `info` itself. */
  readonly storageKind: Kind;
  readonly strategy: Strategy;
  readonly storage: Storage;
  readonly watchCache: WatchCache;
  /** Open watches, which are closed when the resource is removed. */
  readonly watchers: Set<{ close(): void }>;
}

/**
 * A kind's server-side behavior (upstream's REST strategy, with PrepareForCreate and
 * PrepareForUpdate). There is one file per kind in ../kinds. Shared definitions are in
 * src/api/kinds.
 */
export interface Strategy<T = ApiObject> {
  /**
   * Converts to and from the storage version. Set only if this served version has different fields.
   */
  readonly conversion?: Conversion<T, KubeObject>;
  /** The apiVersion in the store, if it differs from that of the result of `conversion`. */
  readonly storedApiVersion?: string;
  readonly versions?: VersionConverter;
  /** The versions that clients cannot use, but that admission rules can still name. */
  unservedVersions?(): readonly Pick<Resource, "info" | "strategy">[];
  prepareCreate?(object: T, context: RequestContext, gates: FeatureGates): void;
  /** Prepares an update. `old` is frozen. */
  prepareUpdate?(next: T, old: T, context: RequestContext, gates: FeatureGates): void;
  /** @param requestBody the object or patch as it was sent, with its empty lists */
  prepareStatus?(next: T, old: T, gates: FeatureGates, requestBody: unknown): void;
  /** Throws a StatusError if the object must never be deleted. */
  checkDelete?(object: T): void;
  /** The grace period in seconds, or undefined to delete immediately. */
  gracePeriod?(object: T, requested: number | undefined): number | undefined;
  /** A finalizer that is added when deletion begins. */
  readonly cleanupFinalizer?: string;
  /** Whether finalizers outside metadata block the deletion. */
  blocksDeletion?(object: T): boolean;
  /** Mutates an object when it is first marked for deletion. */
  markDeleted?(object: T): void;
  /** Validation and warnings in addition to those of src/api. */
  validate?(
    object: T,
    old: T | undefined,
    subresource: string,
    context: RequestContext,
    gates: FeatureGates,
  ): readonly FieldError[] | Promise<readonly FieldError[]>;
  /** Errors that depend on other objects. Unlike `validate`, it always runs on the main thread. */
  validateInCluster?(
    object: T,
    old: T | undefined,
    dependencies: StrategyDependencies,
  ): readonly FieldError[];
  /** Authorization that depends on the object's content. Throws a StatusError to deny. */
  authorizeWrite?(write: GuardedWrite<T>, dependencies: StrategyDependencies): Promise<void> | void;
  /** Like `authorizeWrite`, for the status subresource. */
  authorizeStatusWrite?(
    write: GuardedWrite<T> & { verb: "update" | "patch"; gates: FeatureGates },
    dependencies: StrategyDependencies,
  ): Promise<void> | void;
  allocationHook?(dependencies: StrategyDependencies): AllocationHook<T>;
  /** The kind's subresources other than status and scale, which are the same for all kinds. */
  readonly subresources?: Readonly<Record<string, Subresource>>;
}

/** A subresource. `Body` is the type of its requests and responses. */
export interface Subresource<Body = ApiObject> {
  /**
   * The kind of the request and response bodies, such as Scale. Defaults to the parent resource's
   * kind.
   */
  readonly kind?: Kind;
  /** Other API versions of that kind, which older clients send. */
  readonly equivalentVersions?: readonly string[];
  /** POST: sets defaults in the body, before admission. */
  defaults?(object: Body): void;
  /** POST: the body as validating admission sees it, with what the server fills in. */
  completed?(object: Body, registry: Registry): Body;
  /** GET: derives the response from the object. */
  read?(entry: Entry, resource: Resource): Entry;
  /**
   * PUT and PATCH of the resource's own kind: resets the fields that this subresource cannot
   * change.
   */
  prepare?(next: Body, old: Body, gates: FeatureGates): void;
  /**
   * Handles PUT and PATCH when the body's kind differs from the parent's. `next` computes the new
   * body from the current body.
   */
  write?(
    registry: Registry,
    resource: Resource,
    context: RequestContext,
    target: Target & { name: string },
    next: (current: KubeObject) => Body | Promise<Body>,
    patchType?: PatchType,
  ): Promise<{ entry: Entry; created: boolean }>;
  create?(
    registry: Registry,
    resource: Resource,
    context: RequestContext,
    target: Target & { name: string },
    object: Body,
  ): Promise<Entry>;
}

export interface AdmissionRequest {
  readonly operation: "create" | "update" | "delete" | "connect";
  readonly kind: Kind;
  readonly resource: Resource;
  readonly subresource?: string;
  /** The object's kind if it differs from the resource's, such as Scale. */
  readonly bodyKind?: GroupVersionKind;
  /** The object to be stored. For a delete, this is the existing object. */
  object: MutableObject;
  readonly old?: Stored;
  /** Whether the name came from generateName. */
  readonly hasGeneratedName?: boolean;
  /** A write's body before decoding, which drops empty lists and maps. */
  readonly options?: { readonly requestBody?: unknown };
  /** The DeleteOptions of a delete. */
  readonly deleteOptions?: object;
  readonly context: RequestContext;
  readonly gates: FeatureGates;
  /** Lets a plugin add to the transaction and learn the write's outcome. */
  readonly attempt: WriteAttempt;
}

export const allocationHookOf = (
  registry: Registry,
  { strategy }: Resource,
): AllocationHook | undefined => strategy.allocationHook?.(registry.dependencies);
