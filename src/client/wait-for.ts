// Watches an object until it meets a condition.
import type { APIResourceList } from "../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject } from "../api/object.ts";
import { isGone, isNotFound, StatusError } from "../api/status.ts";
import { stringifyJson } from "../platform/bigint-json.ts";
import { MAX_TIMER_DELAY } from "../platform/time/clock.ts";
import { pollUntil, unlessAborted, waitAtMost } from "../platform/time/wait.ts";
import { checkedVerdict, warnOnce } from "./check-arguments.ts";
import { type Collection, keyOf } from "./resources.ts";
import type { ApiTransport, Target, WatchEvent } from "./transport.ts";

/** The options of `waitFor`. */
export interface WaitOptions {
  /** The object's namespace. The default is the client's. */
  namespace?: string;
  /** Milliseconds. Default 30,000. With 0, the object is checked once. */
  timeout?: number;
  /** Aborts the wait, which then throws the signal's reason. */
  signal?: AbortSignal;
}

/** Tells a user why a wait takes long. */
export interface Explainer {
  causesOf(object: KubeObject): Promise<string[]>;
  warn?(message: string): void;
}

/**
 * Milliseconds. The test runners of Bun, Vitest and Jest end a test after 5 s, and would hide the
 * error.
 */
const WARN_AFTER = 3000;

/** Milliseconds for the request that finds out whether an object exists. */
const LOOKUP_TIMEOUT = 1000;

/** A predicate on an object. It is not called while the object does not exist. */
export type Condition<T> = (object: T) => boolean;

interface StatusCondition {
  type: string;
  status: string;
  reason?: string;
  message?: string;
  observedGeneration?: number;
}

const conditionsOf = (object: KubeObject): readonly StatusCondition[] =>
  (object as { status?: { conditions?: StatusCondition[] } }).status?.conditions ?? [];

/** Whether the condition describes an earlier spec, by the rule of `kubectl wait`. */
function isOutdated(object: KubeObject, condition: StatusCondition): boolean {
  const { status } = object as { status?: { observedGeneration?: number } };
  const observed = condition.observedGeneration ?? status?.observedGeneration;
  return observed !== undefined && observed < (object.metadata.generation ?? 0);
}

/**
 * The object's condition if it is "TYPE=STATUS", or "TYPE" and True. As in `kubectl wait`, case does
 * not matter, and only the first of a type counts.
 */
function matchingCondition(object: KubeObject, wanted: string): StatusCondition | undefined {
  const [type, status = "true"] = wanted.toLowerCase().split(/=(.*)/);
  const found = conditionsOf(object).find((each) => each.type?.toLowerCase?.() === type);
  return String(found?.status).toLowerCase() === status ? found : undefined;
}

/** Tests that a status condition, such as "Available" or "Ready=False", holds for the current spec. */
export const hasCondition =
  (wanted: string): Condition<KubeObject> =>
  (object) => {
    const found = matchingCondition(object, wanted);
    return found !== undefined && !isOutdated(object, found);
  };

/** The names of some kinds, such as Roles, can have a selector's special characters. */
const selectorFor = (name: string): string => `metadata.name=${name.replace(/[\\,=]/g, "\\$&")}`;

/**
 * Like `hasCondition`, for a custom resource. Without a status subresource, writing the status
 * raises the generation, so `observedGeneration` can never catch up and is ignored.
 */
export async function hasCustomCondition(
  transport: ApiTransport,
  of: Collection,
  type: string,
): Promise<Condition<KubeObject>> {
  const isCurrent = hasCondition(type);
  // The watch reports a resource that is not served.
  const list = await transport.raw(`/apis/${apiVersion(of)}`).catch(() => undefined);
  const served = (list as APIResourceList | undefined)?.resources.map(({ name }) => name) ?? [];
  if (!served.includes(of.resource) || served.includes(`${of.resource}/status`)) return isCurrent;
  return (object) => {
    const isTrue = matchingCondition(object, type) !== undefined;
    if (isTrue && !isCurrent(object))
      warnOnce(
        `waitFor: a ${of.kind} has no status subresource, so its condition ${type} may describe an earlier spec: add \`subresources: {status: {}}\` to the CRD`,
      );
    return isTrue;
  };
}

/**
 * Returns a function that yields the current state of the selected objects, and then their changes.
 * A watch without a resourceVersion does that in one request, but upstream's API server refuses one
 * if its etcd is too old for streaming lists.
 */
function follower<T extends KubeObject>(
  transport: Pick<ApiTransport, "list" | "watch">,
  target: Target,
  fieldSelector: string,
): (stop: AbortSignal) => AsyncGenerator<WatchEvent<T>> {
  let mustList = false;
  return async function* (stop) {
    try {
      if (!mustList) return yield* transport.watch<T>(target, { fieldSelector }, stop);
    } catch (error) {
      if (!refusesStreamingLists(error)) throw error;
      mustList = true;
    }
    const { items, metadata } = await unlessAborted(
      transport.list<T>(target, { fieldSelector }),
      stop,
    );
    for (const object of items) yield { type: "ADDED", object };
    yield* transport.watch<T>(
      target,
      { fieldSelector, resourceVersion: metadata.resourceVersion },
      stop,
    );
  };
}

/** Whether an API server cannot start a watch with the current state. */
export const refusesStreamingLists = (error: unknown): boolean =>
  error instanceof StatusError && error.message.includes("a watch stream was requested");

/**
 * Resolves with the object once it exists and meets the condition.
 * @throws Error with the object's status after the timeout, or StatusError if the server rejects
 *   the watch
 */
export async function waitFor<T extends KubeObject>(
  transport: Pick<ApiTransport, "get" | "list" | "watch">,
  of: Collection<T>,
  name: string,
  condition: Condition<T>,
  { namespace = of.namespaced ? "default" : undefined, timeout = 30_000, signal }: WaitOptions = {},
  explainer?: Explainer,
): Promise<T> {
  const { group, version, resource } = of;
  const target = { group, version, resource, ...(namespace ? { namespace } : {}) };
  const end = new AbortController();
  const stop = signal ? AbortSignal.any([end.signal, signal]) : end.signal;
  const timer = setTimeout(() => end.abort(), Math.min(timeout, MAX_TIMER_DELAY));
  let last: T | undefined;
  const explain = async (waited: number): Promise<string> => {
    const start = `waited ${waited / 1000} s for ${of.kind} ${namespace ? `${namespace}/` : ""}${name}, which`;
    if (!last) return `${start} ${await describeUnseen(transport, { ...target, name })}`;
    const summary = `${start} does not meet the condition: ${statusSummary(last)}`;
    // The summary is still worth showing if the causes cannot be read.
    const causes = await explainer
      ?.causesOf(last)
      .catch((error: Error) => [`its causes could not be read: ${error.message}`]);
    return [summary, ...(causes ?? [])].join("\n  ");
  };
  const warn = async (): Promise<void> => {
    const message = await explain(WARN_AFTER);
    if (!stop.aborted) explainer?.warn?.(message);
  };
  const warningTimer = explainer?.warn && setTimeout(warn, WARN_AFTER);
  const isMet = (object: T): boolean => checkedVerdict("waitFor: the condition", condition(object));
  try {
    if (timeout === 0) {
      end.abort();
      // `explain` reports why it cannot be read.
      last = await transport.get<T>({ ...target, name }).catch(() => undefined);
      if (last && isMet(last)) return last;
    }
    const follow = follower<T>(transport, target, selectorFor(name));
    while (!stop.aborted) {
      last = undefined;
      try {
        for await (const { type, object } of follow(stop)) {
          if (type === "BOOKMARK") continue;
          last = type === "DELETED" ? undefined : (object as T);
          if (last && isMet(last)) return last;
        }
      } catch (error) {
        if (!stop.aborted && !isGone(error)) throw error;
      }
    }
  } finally {
    clearTimeout(timer);
    clearTimeout(warningTimer);
    end.abort();
  }
  signal?.throwIfAborted();
  throw new Error(await explain(timeout));
}

export interface ObjectIdentity {
  name: string;
  namespace?: string | undefined;
  /** The default is that of the first object that is seen with the name. */
  uid?: string | undefined;
}

export interface Lister extends Pick<ApiTransport, "list"> {
  /** Why the last result of `list` is an earlier one, if it is. */
  listFailure?(): Error | undefined;
}

/**
 * Resolves once the object does not exist, with whether it is known to have existed.
 * @throws Error with its finalizers after the timeout
 */
export async function waitForDeletion(
  transport: Lister,
  of: Collection,
  awaited: ObjectIdentity,
  { namespace = of.namespaced ? "default" : undefined, timeout = 30_000, signal }: WaitOptions = {},
  interval = 10,
): Promise<boolean> {
  let { uid } = awaited;
  let last: KubeObject | undefined;
  const isDeleted = async (): Promise<boolean> => {
    // A get would also report NotFound for a misspelled resource.
    const { items } = await transport.list(
      { ...of, namespace: awaited.namespace || namespace },
      { fieldSelector: selectorFor(awaited.name) },
    );
    last = items[0];
    uid ||= last?.metadata.uid;
    // A StatefulSet's pod is replaced at once, under the same name.
    return !last || last.metadata.uid !== uid;
  };
  if (await pollUntil(isDeleted, { interval, timeout, signal })) return Boolean(uid);
  signal?.throwIfAborted();
  const { deletionTimestamp, finalizers = [] } = last!.metadata;
  const failure = transport.listFailure?.();
  const lastState = deletionTimestamp
    ? `is terminating with the finalizers [${finalizers.join(", ")}]`
    : "nothing has deleted";
  const state = failure ? `cannot be read: ${failure.message}` : lastState;
  throw new Error(
    `waited ${timeout / 1000} s for the deletion of ${of.kind} ${keyOf(last!)}, which ${state}`,
  );
}

/** A watch that has shown nothing may still be opening, so this asks for the object. */
async function describeUnseen(
  transport: Pick<ApiTransport, "get">,
  target: Parameters<ApiTransport["get"]>[0],
): Promise<string> {
  const answer = transport.get(target).then(
    () => "exists, but the API server has not started to send its watch",
    (error: Error) => (isNotFound(error) ? "does not exist" : `cannot be read: ${error.message}`),
  );
  const description = await waitAtMost(answer, LOOKUP_TIMEOUT);
  return description ?? "cannot be read: the API server has not answered";
}

/** Summarizes an object's status in one line. */
function statusSummary(object: KubeObject): string {
  const conditions = conditionsOf(object).map((condition) => {
    const { type, status, reason, message } = condition;
    const age = isOutdated(object, condition) && "for an earlier generation";
    return [`${type}=${status}`, reason && `(${reason})`, age, message].filter(Boolean).join(" ");
  });
  return (
    conditions.join("; ") ||
    stringifyJson((object as { status?: object }).status ?? {}).slice(0, 500)
  );
}
