// The waits that programs get, from `kubun/client` and as methods of `Cluster`.
import type { KubeList, KubeObject } from "../api/object.ts";
import { StatusError } from "../api/status.ts";
import { realClock, wait } from "../platform/time/clock.ts";
import { causesOf } from "./causes.ts";
import {
  checkArgument,
  checkCollection,
  checkOptions,
  type OptionRules,
} from "./check-arguments.ts";
import { type Client, checkClient, collectionOf } from "./client.ts";
import { readLimits } from "./limits.ts";
import { warnOfMistakenName } from "./mistaken-name.ts";
import type { KindOrCollection, ObjectOf, Stored } from "./object-types.ts";
import type { Collection } from "./resources.ts";
import { editable } from "./results.ts";
import type { ApiTransport, ListOptions, Target, WatchOptions } from "./transport.ts";
import * as waits from "./wait-for.ts";

const optionRules: OptionRules<waits.WaitOptions> = {
  types: { namespace: "string", timeout: "number", signal: "object" },
  limits: readLimits,
};

/** Milliseconds between the requests of a wait that may go over a network. */
const POLL_INTERVAL = 200;

/**
 * Checks the arguments of `waitFor`, and returns its condition as a function.
 * @internal
 */
export async function checkWait(
  transport: ApiTransport,
  kind: KindOrCollection,
  name: string,
  condition: unknown,
  options: waits.WaitOptions | undefined,
): Promise<waits.Condition<KubeObject>> {
  checkCollection("waitFor", "kind", collectionOf<Collection>(kind));
  checkArgument("waitFor", "name", name, "string");
  if (typeof condition !== "string" && typeof condition !== "function")
    throw new TypeError(
      'waitFor: the argument after the name must be a condition type, such as "Ready", or a function',
    );
  checkOptions("waitFor", options, optionRules);
  if (typeof condition === "function") return condition as waits.Condition<KubeObject>;
  if (typeof kind === "string") return waits.hasCondition(condition);
  return await waits.hasCustomCondition(transport, kind, condition);
}

/**
 * Checks the arguments of `waitForDeletion`, and returns which object they mean.
 * @internal
 */
export function checkWaitForDeletion(
  of: Collection,
  given: string | KubeObject,
  options: waits.WaitOptions | undefined,
): waits.ObjectIdentity {
  checkCollection("waitForDeletion", "kind", of);
  const { name, namespace, uid }: KubeObject["metadata"] = (given as KubeObject)?.metadata ?? {
    name: given as string,
  };
  checkArgument("waitForDeletion", "name", name, "string");
  if (name!.includes("/"))
    throw new TypeError("waitForDeletion: a name has no slash; pass the namespace as an option");
  // No object has such a name, so the wait would succeed at once.
  if (/[\r\n]/.test(name!))
    throw new TypeError("waitForDeletion: the name has a line break; trim it");
  const { kind = of.kind } = given as KubeObject;
  if (kind !== of.kind && kind !== "PartialObjectMetadata")
    throw new TypeError(`waitForDeletion: the object is a ${kind}, not a ${of.kind}`);
  checkOptions("waitForDeletion", options, { ...optionRules, isClosed: true });
  return { name: name!, namespace, uid };
}

/**
 * Lets a wait outlast a restart of the API server: a watch that breaks ends after a pause, and
 * `waitFor` opens another. A list that fails repeats the last result.
 * A server that was never reached is reported at once.
 */
function reconnecting(transport: ApiTransport): Pick<ApiTransport, "get" | "watch"> & waits.Lister {
  let hasConnected = false;
  const opened = (): void => {
    hasConnected = true;
  };
  const isTemporary = (error: unknown): boolean =>
    hasConnected && !(error instanceof StatusError && error.code < 429);
  let lastList: unknown;
  let listFailure: Error | undefined;
  return {
    listFailure: () => listFailure,
    get: (target) => transport.get(target),
    async list<T>(target: Target, options?: ListOptions) {
      try {
        lastList = await transport.list(target, options);
        listFailure = undefined;
        opened();
      } catch (error) {
        if (!isTemporary(error)) throw error;
        listFailure = error as Error;
      }
      return lastList as KubeList<T>;
    },
    async *watch<T>(target: Target, options: WatchOptions, signal: AbortSignal) {
      try {
        yield* transport.watch<T>(target, { ...options, opened }, signal);
      } catch (error) {
        if (!isTemporary(error) || waits.refusesStreamingLists(error)) throw error;
        await wait(realClock, POLL_INTERVAL, signal);
      }
    },
  };
}

function withClientDefaults(
  client: Client,
  of: Collection,
  {
    namespace = of.namespaced ? client.namespace : undefined,
    timeout,
    signal,
  }: waits.WaitOptions = {},
): waits.WaitOptions {
  const closed = client.environment.signal;
  return { namespace, timeout, signal: signal ? AbortSignal.any([signal, closed]) : closed };
}

/**
 * Resolves with an object once it exists and meets a condition.
 * @param condition a status condition, such as "Available" or "Ready=False", or a predicate
 * @throws Error after the timeout, by default 30 s, with the object's status and the problems of its pods
 */
export async function waitFor<K extends KindOrCollection>(
  client: Client,
  kind: K,
  name: string,
  condition: string | waits.Condition<Stored<ObjectOf<K>>>,
  options?: waits.WaitOptions,
): Promise<Stored<ObjectOf<K>>> {
  checkClient("waitFor", client);
  const { transport } = client;
  const of = collectionOf<Collection>(kind);
  const predicate = await checkWait(transport, kind, name, condition, options);
  const object = await waits.waitFor(
    reconnecting(transport),
    of,
    name,
    predicate,
    withClientDefaults(client, of, options),
    {
      // Without a namespace, this would list every pod of the cluster.
      causesOf: async (last) =>
        of.namespaced ? await causesOf(transport, of, last, client.clock.now()) : [],
    },
  );
  return editable(object) as Stored<ObjectOf<K>>;
}

/**
 * Resolves once an object does not exist, or another has taken its name.
 * @param name or the object, such as the result of `delete`, whose replacement may already exist
 * @throws Error after the timeout, by default 30 s, with the object's finalizers
 */
export async function waitForDeletion(
  client: Client,
  kind: KindOrCollection,
  name: string | KubeObject,
  options?: waits.WaitOptions,
): Promise<void> {
  checkClient("waitForDeletion", client);
  const of = collectionOf<Collection>(kind);
  const awaited = checkWaitForDeletion(of, name, options);
  const { transport } = client;
  const full = withClientDefaults(client, of, options);
  if (await waits.waitForDeletion(reconnecting(transport), of, awaited, full, POLL_INTERVAL))
    return;
  const given = awaited.namespace || options?.namespace;
  await warnOfMistakenName(transport, of, awaited.name, given || full.namespace, Boolean(given));
}
