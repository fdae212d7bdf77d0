// What a program passes to `operate`, and the checks of it.

import type { UserInfo } from "../../api/gen/authentication/v1.ts";
import { qualifiedName } from "../../api/names.ts";
import type { KubeObject } from "../../api/object.ts";
import type { Settings } from "../../api/options/settings.ts";
import {
  checkArgument,
  checkCollection,
  checkOptions,
  type OptionRules,
  warnOnce,
} from "../check-arguments.ts";
import type { Client } from "../client.ts";
import type { EventType } from "../events.ts";
import type { Selection } from "../informer.ts";
import { readLimits } from "../limits.ts";
import type { Stored } from "../object-types.ts";
import type { Collection } from "../resources.ts";
import type { electionOptions } from "../settings.ts";
import type { Lister } from "../store.ts";
import type { Outcome } from "../workqueue.ts";
import type { Metric } from "./own-metrics.ts";

/** Limits what an operator caches of a kind. Without it, every object is kept whole. */
export type CacheLimits = Pick<Selection, "labelSelector" | "fieldSelector" | "metadataOnly">;

/** Another kind that an operator reads, such as the Secrets that its objects refer to. */
export interface Watched<T extends KubeObject> extends CacheLimits {
  of: Collection;
  /** Returns the objects to reconcile when `object` changes. */
  wakes(object: KubeObject, all: Lister<Stored<T>>): Iterable<T>;
}

/** An RBAC rule that an operator needs, beyond those for `of`, `owns` and `watches`. */
export interface Permission {
  of: Collection;
  verbs: readonly string[];
  /** Such as "scale". */
  subresource?: string;
  /** Restricts it to these objects. */
  names?: readonly string[];
  /** The default is the operator's `namespace`, or else all namespaces. */
  namespace?: string | undefined;
}

/** The definition of an operator, for `operate`. */
export interface Operator<T extends KubeObject> {
  /** The kind to reconcile. To cache only some objects: `{ ...kind, labelSelector }`. */
  of: Collection<T> & Omit<CacheLimits, "metadataOnly">;
  /**
   * The kinds that the operator applies with `owner`. A change to such an object reconciles its
   * owner. To cache less: `{ ...kind, metadataOnly: true }`.
   */
  owns?: readonly (Collection & CacheLimits)[];
  /** Other kinds that the operator reads. */
  watches?: readonly Watched<T>[];
  /** Restricts the operator to this namespace. */
  namespace?: string;
  /**
   * Restricts the operator to the objects for which this returns true. An object that stops
   * matching is finalized.
   */
  when?(object: Stored<T>): boolean;
  /**
   * Ignores the changes of an object that leave its `metadata.generation` alone, such as those of
   * its status and labels. It has no effect on deletions, on owned and watched objects, or on kinds
   * without a generation.
   */
  generationChangesOnly?: boolean;
  /**
   * How many objects are reconciled concurrently. An object is never reconciled by two workers at
   * once.
   */
  workers?: number;
  /**
   * Milliseconds after which a `reconcile` or `finalize` counts as failed. Its `signal` aborts, and
   * it is retried even if it still runs.
   */
  reconcileTimeout?: number;
  /** Serves /healthz, /readyz and /metrics there, such as ":8080". Operators can share it. */
  healthAddress?: string;
  /** The leader election's durations, in milliseconds. */
  lease?: Partial<Settings<typeof electionOptions>>;
  /**
   * Moves the cluster toward the object's desired state. It is called for each object at startup
   * and after each change, so it must be idempotent. An error is logged, and the call is retried
   * with backoff.
   * @returns `{ requeueAfter }` in milliseconds, to be called again without a change
   */
  reconcile(object: Stored<T>, tools: Tools<T>): Promise<Outcome>;
  /** Cleans up before the object is deleted. The object remains for as long as this throws. */
  finalize?(object: Stored<T>, tools: Tools<T>): Promise<void>;
  /**
   * The finalizer that waits for `finalize`, such as "example.com/dns". The default is
   * "operator.kubun.dev/" and the client's name.
   */
  finalizer?: string;
  /** A webhook that changes its argument before the object is created or updated. */
  default?(object: T, tools: AdmissionTools<T>): void | Promise<void>;
  /**
   * A webhook that checks the object before it is created or updated.
   * @returns why the object is denied, or nothing
   */
  validate?(object: T, tools: AdmissionTools<T>): Problems | Promise<Problems>;
  /** Further RBAC rules, for `manifestsOf`. */
  permissions?: readonly Permission[];
  /** Further metrics for /metrics, from `counter`, `gauge` and `histogram`. */
  metrics?: readonly Metric[];
}

type Problems = string | readonly string[] | void;

/** The context that `default` and `validate` receive. They must have no side effects. */
export interface AdmissionTools<T extends KubeObject> {
  client: Client;
  /** The stored object, in an update. */
  old: Stored<T> | undefined;
  /** Who makes the request. */
  user: UserInfo;
  /** Shows a warning to that user. */
  warn(message: string): void;
}

/** The context that `reconcile` and `finalize` receive. */
export interface Tools<T extends KubeObject> {
  client: Client;
  /** Records an Event for the object, which `kubectl describe` shows. */
  event(type: EventType, reason: string, message: string): void;
  /**
   * Aborts when the operator stops or loses its Lease, or at `reconcileTimeout`. Pass it to work
   * that takes long. `operate` always sets it.
   */
  signal?: AbortSignal;
  /** The cached objects of the kind. */
  all: Lister<Stored<T>>;
}

// The rules are functions, so that a bundler can leave them out of a page.
const operatorRules = (): OptionRules<Operator<KubeObject>> => ({
  types: {
    of: "object",
    owns: "array",
    watches: "array",
    namespace: "string",
    workers: "number",
    reconcileTimeout: "number",
    healthAddress: "string",
    lease: "object",
    reconcile: "function",
    finalize: "function",
    finalizer: "string",
    when: "function",
    generationChangesOnly: "boolean",
    default: "function",
    validate: "function",
    permissions: "array",
    metrics: "array",
  },
  critical: ["namespace", "finalize", "finalizer", "when"],
  limits: { ...readLimits, dryRun: [], predicate: [] },
});

/** An instance of a class can have fields of its own. */
export const isPlain = (operator: object): boolean => operator.constructor.name === "Object";

function finalizerProblem(finalizer: unknown, finalize: unknown): string | undefined {
  if (finalizer === undefined) return undefined;
  if (typeof finalizer !== "string") return "finalizer must be a string (did you mean finalize?)";
  if (!finalize) return "finalizer needs a finalize function";
  if (finalizer.includes("/") && qualifiedName(finalizer).length === 0) return undefined;
  return `finalizer must be a domain, a slash and a name of at most 63 characters, such as "example.com/dns": got ${JSON.stringify(finalizer)}`;
}

/**
 * The option `finalizer`.
 * @throws TypeError if it is unusable, unless it may be a class's own field
 */
export function finalizerOf<T extends KubeObject>(operator: Operator<T>): string | undefined {
  const problem = finalizerProblem(operator.finalizer, operator.finalize);
  if (!problem) return operator.finalizer;
  if (isPlain(operator)) throw new TypeError(`operate: ${problem}`);
  warnOnce(`operate: ignoring a field of ${operator.constructor.name}: ${problem}`);
  return undefined;
}

const cacheRules = (): OptionRules<CacheLimits> => ({
  types: { labelSelector: "string", fieldSelector: "string", metadataOnly: "boolean" },
  critical: ["labelSelector", "fieldSelector", "metadataOnly"],
  limits: { labelSelector: readLimits.labelSelector!, fieldSelector: [] },
});

const OTHER_FIELD = /^(group|version|resource|kind|namespaced|item|crd|of|wakes)$/;

function checkCacheLimits(name: string, entry: object): void {
  if ((entry as Selection).namespace)
    throw new TypeError(
      `operate: ${name} cannot have a namespace: set the operator's own, or use the fieldSelector metadata.namespace=NAME`,
    );
  const limits = Object.entries(entry).filter(([field]) => !OTHER_FIELD.test(field));
  checkOptions(`operate: ${name}`, Object.fromEntries(limits), cacheRules());
}

function checkReconciledKind(of: Collection & CacheLimits, hasFinalizer: boolean): void {
  checkCollection("operate", "of", of);
  checkCacheLimits("of", of);
  if (of.metadataOnly)
    throw new TypeError(
      "operate: of cannot have metadataOnly, because reconcile gets whole objects: use a selector",
    );
  if (hasFinalizer && (of.labelSelector || of.fieldSelector))
    throw new TypeError(
      "operate: an object that left the selector of `of` would keep its finalizer forever: use when",
    );
}

/** Stricter than `checkOperator`, because a misspelled `validate` would deploy no webhook. */
export function checkDeployable(operator: Operator<KubeObject>): void {
  if (operator && isPlain(operator))
    checkOptions("manifestsOf", operator, { ...operatorRules(), isClosed: true });
  checkOperator(operator);
  for (const permission of operator.permissions ?? []) {
    checkOptions<Permission>("permissions", permission, {
      types: {
        of: "object",
        verbs: "array",
        subresource: "string",
        names: "array",
        namespace: "string",
      },
      isClosed: true,
    });
    checkCollection("permissions", "of", permission.of);
    // To RBAC, no names means all names.
    if (!permission.verbs?.length || permission.names?.length === 0)
      throw new TypeError("permissions: verbs and names must not be empty");
  }
}

export function checkOperator<T extends KubeObject>(operator: Operator<T>): void {
  checkArgument("operate", "operator", operator, "object");
  finalizerOf(operator);
  if (isPlain(operator)) checkOptions("operate", operator, operatorRules());
  checkReconciledKind(operator.of, Boolean(operator.finalize));
  const { reconcileTimeout = 1, workers = 1 } = operator;
  if (!(workers > 0)) throw new TypeError(`operate: workers must be at least 1: got ${workers}`);
  if (!(Number.isFinite(reconcileTimeout) && reconcileTimeout > 0))
    throw new TypeError(
      `operate: reconcileTimeout must be a positive number of milliseconds: got ${reconcileTimeout}`,
    );
  checkArgument("operate", "reconcile", operator.reconcile, "function");
  for (const owned of operator.owns ?? []) {
    checkCollection("operate", "each entry of owns", owned);
    checkCacheLimits("owns", owned);
  }
  for (const watched of operator.watches ?? []) {
    checkCollection("operate", "watches[].of", watched.of);
    checkArgument("operate", "watches[].wakes", watched.wakes, "function");
    checkCacheLimits("watches", { ...watched.of, ...watched });
  }
}
