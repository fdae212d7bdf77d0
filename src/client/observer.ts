// Asks for what an explanation needs beyond the objects: kubelets for sockets, the API server for the
// effect of network policies, and the history for deleted pods. Any of them may be unavailable.
import type * as batch from "../api/gen/batch/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeList } from "../api/object.ts";
import {
  controllerOf,
  Observations,
  objectsOf,
  type Snapshot,
} from "../api/rules/explain/observations.ts";
import { failureOfJob } from "../api/rules/explain/workloads.ts";
import type { PodSockets } from "../api/rules/listening-sockets.ts";
import { isSimulatedPod } from "../api/rules/simulated.ts";
import { waitAtMost } from "../platform/time/wait.ts";

/** Each function resolves with parsed JSON, or rejects with an error that has the HTTP `code`. */
export interface ObserverApi {
  raw(path: string): Promise<unknown>;
  post?(path: string, body: object): Promise<unknown>;
}

/** Milliseconds for each answer, so that a node that is down delays nothing for long. */
export const DETAIL_TIMEOUT = 5000;
const MAX_NODES = 20;
const MAX_JOBS = 10;
/** A pod changes a few times between the request for its deletion and its removal. */
const MAX_CHANGES = 10;

type Detail = "sockets" | "policies" | "history";

export class Observer {
  /** What this user may not read, and is not asked for again. */
  readonly forbidden = new Set<Detail>();
  readonly #api: ObserverApi;
  /** By the UID of their Job. */
  readonly #deletedPods = new Map<string | undefined, core.Pod[]>();

  constructor(api: ObserverApi) {
    this.#api = api;
  }

  /** @param hasPolicies false if it is known that no network policy exists */
  async observe(snapshot: Snapshot, hasPolicies: boolean): Promise<Observations> {
    const { namespace } = snapshot;
    const pods = objectsOf<core.Pod>(snapshot, "/Pod");
    const running = pods.filter((pod) => pod.status?.phase === "Running" && !isSimulatedPod(pod));
    const nodes = [...new Set(running.map(({ spec }) => spec.nodeName))].slice(0, MAX_NODES);
    const owners = new Set(pods.map((pod) => controllerOf(pod)?.uid));
    const jobs = objectsOf<batch.Job>(snapshot, "batch/Job")
      .filter((job) => failureOfJob(job) && !owners.has(job.metadata.uid))
      .slice(-MAX_JOBS);
    const readSockets = (node: string | undefined) =>
      this.#ask<PodSockets>(
        "sockets",
        `/api/v1/nodes/${node}/proxy/sockets?namespace=${namespace}`,
      );
    const [sockets, deletedPods, blocked] = await Promise.all([
      Promise.all(nodes.map(readSockets)),
      Promise.all(jobs.map((job) => this.#lastPodOf(job))),
      hasPolicies
        ? this.#ask<{ ports?: Snapshot["blockedPorts"] }>(
            "policies",
            "/kubun.cluster.v1.Cluster/ListBlockedPorts",
            { namespace },
          )
        : undefined,
    ]);
    return new Observations({
      ...snapshot,
      sockets: Object.assign({}, ...sockets),
      deletedPods: deletedPods.flat(),
      blockedPorts: blocked?.ports,
    });
  }

  /** The pod that a Job deleted last, as it was before its containers were stopped. */
  async #lastPodOf({ metadata: { uid, namespace } }: batch.Job): Promise<core.Pod[]> {
    const known = this.#deletedPods.get(uid);
    if (known) return known;
    const events = await this.#ask<KubeList<core.Event>>(
      "history",
      `/api/v1/namespaces/${namespace}/events?fieldSelector=involvedObject.uid%3D${uid},reason%3DSuccessfulCreate`,
    );
    const name = events?.items.at(-1)?.message?.split(" ").at(-1);
    const query = { resource: "pods", namespace, name, withObjects: true, limit: MAX_CHANGES };
    const history = name
      ? await this.#ask<{ changes?: { before?: string }[] }>(
          "history",
          "/kubun.cluster.v1.ObjectHistory/ListChanges",
          query,
        )
      : undefined;
    const found = (history?.changes ?? [])
      .flatMap(({ before }) => (before ? (JSON.parse(before) as core.Pod) : []))
      .filter(({ metadata }) => !metadata.deletionTimestamp)
      .slice(0, 1)
      .map((pod) => ({ ...pod, apiVersion: "v1", kind: "Pod" }));
    if (found.length > 0 || events?.items.length === 0) this.#deletedPods.set(uid, found);
    return found;
  }

  async #ask<T>(detail: Detail, path: string, body?: object): Promise<T | undefined> {
    if (this.forbidden.has(detail)) return undefined;
    try {
      const answer = body ? this.#api.post?.(path, body) : this.#api.raw(path);
      return (await waitAtMost(answer, DETAIL_TIMEOUT)) as T | undefined;
    } catch (error) {
      if ((error as { code?: number }).code === 403) this.forbidden.add(detail);
      return undefined;
    }
  }
}
