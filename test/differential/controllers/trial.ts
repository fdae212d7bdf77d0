// One run of a user's change in one cluster, with a namespace of its own.
import type * as appsV1 from "../../../src/api/gen/apps/v1.ts";
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import type { KubeObject } from "../../../src/api/object.ts";
import { builtin, type Collection, resource } from "../../../src/client/resources.ts";
import type { Cluster } from "../../../src/library/cluster.ts";
import { until } from "../../../src/testing/until.ts";

type Kind = Parameters<typeof builtin>[0] | Collection;

/** The steps of a change, by name, and how to tell what came of it. */
export interface Prepared {
  steps: Record<string, () => Promise<unknown>>;
  /** Waits until the outcome is final, and describes it. */
  outcome(): Promise<string>;
}

export interface Change {
  name: string;
  /** Each has the names of the steps, separated by spaces. */
  orders: readonly string[];
  /** Creates what exists before the change. */
  prepare(trial: Trial): Promise<Prepared>;
  /** For a drill, which repeats its steps, and waits for their results however long that takes. */
  rounds?: number;
  /**
   * Milliseconds across which the trials start, if upstream has a periodic sync. One sync could
   * otherwise fall into all of them.
   */
  spread?: number;
  /** Milliseconds by which a busy machine may lengthen a pause. The default is 400. */
  maxLateness?: number;
}

/** Only this many trials take their steps at once, so that they do not make each other late. */
const lanes: Promise<unknown>[] = Array.from({ length: 4 }, () => Promise.resolve());

function inNextLane<T>(work: () => Promise<T>): Promise<T> {
  const result = lanes.shift()!.then(work);
  lanes.push(Promise.allSettled([result]));
  return result;
}

export class Trial {
  readonly #cluster: Cluster;
  /** The namespace, and the prefix of cluster-scoped names. */
  readonly scope: string;
  readonly #pause: number;

  /** @param pause milliseconds from the start of a step to the next */
  constructor(cluster: Cluster, scope: string, pause: number) {
    this.#pause = pause;
    this.#cluster = cluster;
    this.scope = scope;
  }

  /** Returns the outcome, or undefined if the machine was too busy to keep the pauses. */
  async run(change: Change, order: string): Promise<string | undefined> {
    const { rounds, maxLateness = 400 } = change;
    await this.create("v1/Namespace", this.scope);
    await until("the default ServiceAccount", () => this.get("v1/ServiceAccount", "default"));
    const { steps, outcome } = await change.prepare(this);
    const keepsPauses = async (): Promise<boolean> => {
      for (const name of order.split(" ")) {
        const startedAt = performance.now();
        await steps[name]!();
        const left = startedAt + this.#pause - performance.now();
        if (left > 0) await Bun.sleep(left);
        if (!rounds && performance.now() - startedAt > this.#pause + maxLateness) return false;
      }
      return true;
    };
    if (!rounds) return (await inNextLane(keepsPauses)) ? outcome() : undefined;
    for (let round = 0; round < rounds; round++) await keepsPauses();
    return outcome();
  }

  /**
   * An idle controller sees a step within any pause. This waits for that, so that a busy machine has
   * the same outcomes.
   */
  async untilSeen(isSeen: () => Promise<boolean>): Promise<void> {
    if (this.#pause > 0) await until("a controller to see the step", isSeen);
  }

  async hasEvent(name: string): Promise<boolean> {
    const events = await this.list<coreV1.Event>("v1/Event");
    return events.some(({ involvedObject }) => involvedObject.name === name);
  }

  create(kind: Kind, name: string, body: { metadata?: object; [field: string]: unknown } = {}) {
    return this.#in(kind).create({ ...body, metadata: { ...body.metadata, name } });
  }

  patch(kind: Kind, name: string, patch: object, subresource?: string): Promise<KubeObject> {
    return this.#in(kind).patch(name, "merge", patch, { subresource });
  }

  delete(kind: Kind, name: string): Promise<unknown> {
    return this.#in(kind).delete(name);
  }

  async get<T extends KubeObject>(kind: Kind, name: string): Promise<T> {
    return (await this.#in(kind).get(name)) as T;
  }

  async list<T extends KubeObject>(kind: Kind): Promise<T[]> {
    return (await this.#in(kind).list()).items as T[];
  }

  pods(): Promise<coreV1.Pod[]> {
    return this.list("v1/Pod");
  }

  /** Has the controller sync the ReplicaSet "app", as the end of its backoff would. */
  async syncReplicaSet(): Promise<void> {
    const current = () => this.get<appsV1.ReplicaSet>("apps/v1/ReplicaSet", "app");
    const spec = { minReadySeconds: (await current()).metadata.generation };
    const { generation } = (await this.patch("apps/v1/ReplicaSet", "app", { spec })).metadata;
    await until("a sync", async () => (await current()).status?.observedGeneration === generation);
  }

  #in(kind: Kind) {
    const of = (typeof kind === "string" ? builtin(kind) : kind) as Collection<KubeObject>;
    return resource(this.#cluster.client.transport, of, of.namespaced ? this.scope : undefined);
  }
}
