// Asks kubelets on which sockets pods listen: those behind Services, and those that are not ready.
import type * as core from "../../../api/gen/core/v1.ts";
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import type { PodSockets } from "../../../api/rules/listening-sockets.ts";
import { isSimulatedPod } from "../../../api/rules/simulated.ts";
import { ENDPOINT_SLICE, objectsOf, type Snapshot } from "../model/applications/snapshot.ts";
import { readyEndpoints } from "../model/endpoints.ts";
import { conditionOf } from "../model/health.ts";
import { startOfContainers } from "../model/settling.ts";
import { type ApiError, request } from "./api.ts";

/** Milliseconds. */
const PERIOD = 4000;
const TIMEOUT = 5000;
/** Milliseconds that a container without a readiness probe gets to open its port. */
const STARTUP_TIME = 5000;
const MAX_NODES = 20;

const hasSettled = ({ status }: core.Pod, now: number): boolean =>
  (status?.containerStatuses ?? []).every(
    ({ state }) => now - Date.parse(state?.running?.startedAt ?? "") > STARTUP_TIME,
  );

const isUnready = (pod: core.Pod): boolean =>
  pod.status?.phase === "Running" && !conditionOf(pod, "Ready");

/** A pod's sockets from before it restarted, or before it was ready, say nothing about it now. */
const stageOf = (pod: core.Pod): string => `${startOfContainers(pod)} ${isUnready(pod)}`;

function podsToRead(snapshot: Snapshot): core.Pod[] {
  const endpoints = objectsOf<discovery.EndpointSlice>(snapshot, ENDPOINT_SLICE).flatMap(
    readyEndpoints,
  );
  const uids = new Set(endpoints.map(({ targetRef }) => targetRef?.uid));
  return objectsOf<core.Pod>(snapshot, "/Pod").filter(
    (pod) =>
      (uids.has(pod.metadata.uid) || isUnready(pod)) &&
      !isSimulatedPod(pod) &&
      hasSettled(pod, snapshot.now),
  );
}

/** Reads in the background, so that a slow node does not delay the diagram. */
export class SocketReader {
  #sockets: PodSockets = {};
  /** The stage in which each pod was read, by its UID. */
  #stages = new Map<string | undefined, string>();
  /** The nodes that this user may not ask, or whose kubelet has no such endpoint. */
  readonly #refusing = new Set<string>();
  /** Whether the user lacks the permission for a node. */
  isForbidden = false;
  #nextReadAt = 0;

  /** Leaves out the pods that have reached another stage since they were read. */
  socketsOf(pods: readonly core.Pod[]): PodSockets {
    return Object.fromEntries(
      pods.flatMap((pod) => {
        const { uid = "" } = pod.metadata;
        const sockets = this.#sockets[uid];
        return sockets && this.#stages.get(uid) === stageOf(pod) ? [[uid, sockets]] : [];
      }),
    );
  }

  /** Resolves with whether anything has changed. */
  async refresh(snapshot: Snapshot, signal: AbortSignal): Promise<boolean> {
    if (performance.now() < this.#nextReadAt) return false;
    this.#nextReadAt = Number.POSITIVE_INFINITY;
    const before = this.#state();
    const pods = podsToRead(snapshot);
    const nodes = [...new Set(pods.map(({ spec }) => spec.nodeName!))].slice(0, MAX_NODES);
    const answers = await Promise.all(
      nodes.map((node) => this.#read(node, snapshot.namespace, signal)),
    );
    this.#nextReadAt = performance.now() + PERIOD;
    this.#stages = new Map(pods.map((pod) => [pod.metadata.uid, stageOf(pod)]));
    this.#sockets = Object.assign({}, ...answers);
    return this.#state() !== before;
  }

  #state(): string {
    return JSON.stringify([this.#sockets, [...this.#stages], this.isForbidden]);
  }

  async #read(node: string, namespace: string, signal: AbortSignal): Promise<PodSockets> {
    if (this.#refusing.has(node)) return {};
    try {
      const response = await request(`/api/v1/nodes/${node}/proxy/sockets?namespace=${namespace}`, {
        signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT)]),
      });
      return (await response.json()) as PodSockets;
    } catch (error) {
      const { code } = error as ApiError;
      if ([401, 403, 404, 405].includes(code)) this.#refusing.add(node);
      this.isForbidden ||= code === 403;
      return {};
    }
  }
}
