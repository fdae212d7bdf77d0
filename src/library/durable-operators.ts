// The operators of a DurableCluster, from one wake until it sleeps.
import type { KubeObject } from "../api/object.ts";
import { isNotFound } from "../api/status.ts";
import { type Client, type Operator, operate } from "../client/mod.ts";
import { checkOperator, isPlain } from "../client/operator/definition.ts";
import { isInWritePath } from "../client/operator/layout.ts";
import { logger } from "../platform/log.ts";
import { pollUntil } from "../platform/time/wait.ts";

/** Milliseconds between checks for a missing CRD. */
const CRD_INTERVAL = 250;

const log = logger("kubun");

/** An informer would back off, and might still be waiting when the cluster sleeps. */
async function waitForKinds(client: Client, operator: Operator<KubeObject>): Promise<void> {
  const { of, owns = [], watches = [] } = operator;
  const { signal } = client.environment;
  for (const kind of [of, ...owns, ...watches.map((watched) => watched.of)]) {
    const isServed = (): Promise<boolean> =>
      client.transport.list(kind, { limit: 1 }).then(
        () => true,
        (error: unknown) => !isNotFound(error),
      );
    if (await isServed()) continue;
    log.warn("An operator waits for the CRD of a kind", { kind: kind.kind });
    await pollUntil(isServed, { interval: CRD_INTERVAL, signal });
  }
}

/** Throws a TypeError now, because a failure at a wake would only be logged. */
export function checkDurableOperators(operators: readonly Operator<KubeObject>[]): void {
  const finalizers = new Set<string>();
  for (const operator of operators) {
    checkOperator(operator);
    const { of, finalize, finalizer, healthAddress } = operator;
    if (healthAddress !== undefined)
      throw new TypeError(
        "DurableCluster: an operator cannot have a healthAddress, because a worker has no ports",
      );
    if (isPlain(operator) && isInWritePath(operator))
      throw new TypeError("DurableCluster: an operator cannot have webhooks or several versions");
    if (!finalize) continue;
    // They share a client, and so its default finalizer.
    const key = [of.group, of.resource, finalizer].join();
    if (finalizers.has(key))
      throw new TypeError(
        `DurableCluster: two operators finalize each ${of.kind}: give each its own finalizer`,
      );
    finalizers.add(key);
  }
}

export class DurableOperators {
  readonly #client: Client;
  readonly #keepAwake: (call: unknown) => void;
  /** For each operator, the UIDs of the objects whose last call has failed or still runs. */
  readonly #unfinished: Set<string | undefined>[] = [];

  /** @param keepAwake keeps the cluster running until the result of a call has settled */
  constructor(client: Client, keepAwake: (call: unknown) => void) {
    this.#client = client;
    this.#keepAwake = keepAwake;
  }

  get needsRetry(): boolean {
    return this.#unfinished.some((uids) => uids.size > 0);
  }

  /** Runs an operator until the cluster stops. Never rejects. */
  async run(operator: Operator<KubeObject>): Promise<void> {
    try {
      await waitForKinds(this.#client, operator);
      await operate(this.#client, this.#tracked(operator));
    } catch (error) {
      log.error("Failed to run an operator", error, { kind: operator.of.kind });
    }
  }

  /** A proxy and not a copy, because an operator can be an instance with private fields. */
  #tracked(operator: Operator<KubeObject>): Operator<KubeObject> {
    const unfinished = new Set<string | undefined>();
    this.#unfinished.push(unfinished);
    // The target is another object, because a proxy cannot replace the methods of a frozen one.
    return new Proxy(Object.create(operator), {
      get: (_, name) => {
        const member = Reflect.get(operator, name);
        if (typeof member !== "function") return member;
        if (name !== "reconcile" && name !== "finalize") return member.bind(operator);
        return async (object: KubeObject, tools: unknown): Promise<unknown> => {
          unfinished.add(object.metadata.uid);
          const call = member.call(operator, object, tools);
          this.#keepAwake(call);
          const outcome = await call;
          unfinished.delete(object.metadata.uid);
          return outcome;
        };
      },
    });
  }
}
