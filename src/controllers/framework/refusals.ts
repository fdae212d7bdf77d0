// Wakes the workloads whose pods were refused by admission, after a change that may have removed the
// cause. Their retry delay grows to 1000 s, which upstream waits out. Admission runs once for each
// pod, so the change has to be complete.
import { deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { isForbidden, isReason } from "../../api/status.ts";
import {
  builtin,
  type Collection,
  keyOf,
  namespaces,
  priorityClasses,
  resourceQuotas,
  runtimeClasses,
  serviceAccounts,
} from "../../client/resources.ts";
import { QUIET_PERIOD, QuietPeriods } from "../../platform/time/quiet-period.ts";
import type { ControllerContext } from "./context.ts";

interface Refusal {
  readonly error: unknown;
  readonly generation: number | undefined;
  /** When this generation was first refused. */
  readonly since: number;
  retry(): void;
}

export class Refusals {
  readonly #ctx: ControllerContext;
  /** By the workload's namespace and key. */
  readonly #waiting = new Map<string, Map<string, Refusal>>();
  readonly #quiet: QuietPeriods;
  #isWatching = false;

  constructor(ctx: ControllerContext) {
    this.#ctx = ctx;
    this.#quiet = new QuietPeriods(ctx.clock, (namespace) => this.#retryIn(namespace));
  }

  /** If `error` is a refusal, calls `retry` once, after the next change that may lift it. */
  record(owner: KubeObject, error: unknown, retry: () => void): void {
    // The defaults of a LimitRange can make a pod invalid.
    if (!isForbidden(error) && !isReason(error, "Invalid")) return;
    const { namespace = "", generation } = owner.metadata;
    const since = this.#refusalOf(owner)?.since ?? this.#ctx.clock.elapsed();
    this.#waiting
      .getOrInsertComputed(namespace, () => new Map())
      .set(keyOf(owner), { error, generation, since, retry });
    if (!this.#isWatching) this.#watchCauses();
  }

  /**
   * Returns the last refusal while a change is under way, so that no other sync retries in its
   * middle. A recent refusal does not wait, because upstream's backoff is then short too.
   */
  standing(owner: KubeObject): unknown {
    const refusal = this.#refusalOf(owner);
    if (!refusal || !this.#quiet.isPending(owner.metadata.namespace ?? "")) return undefined;
    return this.#ctx.clock.elapsed() - refusal.since >= QUIET_PERIOD ? refusal.error : undefined;
  }

  #refusalOf(owner: KubeObject): Refusal | undefined {
    const refusal = this.#waiting.get(owner.metadata.namespace ?? "")?.get(keyOf(owner));
    return refusal?.generation === owner.metadata.generation ? refusal : undefined;
  }

  forget(key: string): void {
    const [namespace = ""] = key.split("/");
    const refusals = this.#waiting.get(namespace);
    refusals?.delete(key);
    if (refusals?.size === 0) this.#waiting.delete(namespace);
  }

  stop(): void {
    this.#quiet.stop();
    this.#waiting.clear();
  }

  #watchCauses(): void {
    this.#isWatching = true;
    this.#watch(serviceAccounts);
    this.#watch(priorityClasses);
    this.#watch(runtimeClasses);
    this.#watch(builtin("v1/LimitRange"));
    // A quota's usage is left out: each deleted pod would retry all workloads of its namespace.
    this.#watch(resourceQuotas, ({ spec, status }) => [spec, status?.hard]);
    this.#ctx.informers.for(namespaces).on({
      update: (before, { metadata }) => {
        if (!deepEqual(before.metadata.labels, metadata.labels)) this.#changedIn(metadata.name);
      },
    });
  }

  #watch<T extends KubeObject>(
    of: Collection<T>,
    inputsOf: (object: T) => unknown = (object) => object,
  ): void {
    const onChange = ({ metadata }: T): void => this.#changedIn(metadata.namespace);
    this.#ctx.informers.for(of).on({
      add: onChange,
      update: (before, after) => {
        if (!deepEqual(inputsOf(before), inputsOf(after))) onChange(after);
      },
      delete: onChange,
    });
  }

  /** @param namespace undefined for all */
  #changedIn(namespace: string | undefined): void {
    if (!namespace) for (const each of this.#waiting.keys()) this.#quiet.changed(each);
    else if (this.#waiting.has(namespace)) this.#quiet.changed(namespace);
  }

  #retryIn(namespace: string): void {
    const refusals = this.#waiting.get(namespace)?.values() ?? [];
    this.#waiting.delete(namespace);
    for (const { retry } of refusals) retry();
  }
}
