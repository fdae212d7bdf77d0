// One temporary cluster under test: reads its state, and runs its clock until it is at rest.
import type * as apps from "../../api/gen/apps/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import * as resources from "../../client/resources.ts";
import { isTerminating } from "../judge/deletions.ts";
import { shortfallOf } from "../judge/readiness.ts";
import type { ClusterState } from "../model/state.ts";
import { Kinds } from "../plan/kinds.ts";
import type { CheckCluster } from "./cluster.ts";
import { Recorder } from "./recorder.ts";
import { StandIns } from "./stand-ins.ts";

const SECOND = 1000;
/** Node leases expire if the clock jumps much further. */
const MAX_STEP = 8 * SECOND;
/** Longer than the period of the HorizontalPodAutoscaler, which may still scale up. */
const SHORT_PAUSE = 16 * SECOND;
/** Longer than the controllers' and the scheduler's retries, and a Job's longest backoff. */
const LONG_PAUSE = 660 * SECOND;

export const isReady = ({ objects, daemonSets }: ClusterState): boolean =>
  objects.every((object) => !isTerminating(object) && shortfallOf(object) === undefined) &&
  daemonSets.every(({ status }) => status?.desiredNumberScheduled !== 0);

const longestMinReady = ({ objects }: ClusterState): number =>
  objects.reduce(
    (longest, object) =>
      Math.max(longest, Number((object as apps.Deployment).spec?.minReadySeconds) || 0),
    0,
  );

export class Trial {
  readonly cluster: CheckCluster;
  readonly recorder: Recorder;
  readonly standIns: StandIns;
  /** Runs whenever the cluster is idle, before its clock moves on. */
  onIdle: () => Promise<void> = async () => {};
  /** The IDs of the objects whose absence a problem explains. */
  readonly explained = new Set<string>();
  readonly #signal: AbortSignal;
  readonly #seenPods = new Set<string | undefined>();
  #foreignPods = 0;

  constructor(cluster: CheckCluster, signal: AbortSignal) {
    this.cluster = cluster;
    this.recorder = new Recorder(cluster);
    this.standIns = new StandIns(cluster, this.recorder);
    this.#signal = signal;
  }

  kinds(): Kinds {
    return new Kinds(this.cluster.kinds());
  }

  /** The IDs of the objects that are known to be missing. What needs one is not judged. */
  absent(): Set<string> {
    return new Set([...this.explained, ...this.standIns.refused.keys()]);
  }

  /** How many of the input's pods have reached a node. */
  get podCount(): number {
    return this.#seenPods.size - this.#foreignPods;
  }

  async ignorePresentPods(): Promise<void> {
    await this.state();
    this.#foreignPods = this.#seenPods.size;
  }

  async list<T>(collection: resources.Collection<T>): Promise<T[]> {
    return (await this.cluster.api.list<T>(collection)).items;
  }

  async state(): Promise<ClusterState> {
    const objects: KubeObject[] = [];
    for (const [id, target] of this.recorder.written) {
      const object = await this.recorder.get(target);
      if (object) objects.push(object);
      else this.recorder.written.delete(id);
    }
    const pods = await this.list(resources.pods);
    for (const { metadata, spec } of pods) if (spec.nodeName) this.#seenPods.add(metadata.uid);
    return {
      objects,
      pods,
      replicaSets: await this.list(resources.replicaSets),
      daemonSets: await this.list(resources.daemonSets),
      events: await this.list(resources.coreEvents),
      nodes: await this.list(resources.nodes),
      claims: await this.list(resources.persistentVolumeClaims),
      volumes: await this.list(resources.persistentVolumes),
      storageClasses: await this.list(resources.storageClasses),
      slices: await this.list(resources.endpointSlices),
      budgets: await this.list(resources.podDisruptionBudgets),
    };
  }

  /** Runs the clock for a duration. Returns true as soon as an object is created or deleted. */
  async #progressesWithin(duration: number): Promise<boolean> {
    const before = this.cluster.progress;
    for (let waited = 0; ;) {
      this.#signal.throwIfAborted();
      await this.cluster.idle();
      await this.onIdle();
      if (this.cluster.progress !== before) return true;
      if (waited >= duration) return false;
      const step = Math.min(Math.max(waited, SECOND), MAX_STEP);
      this.cluster.advance(step);
      waited += step;
    }
  }

  /** Runs the clock until the controllers have nothing to do right away. */
  async pause(): Promise<void> {
    while (await this.#progressesWithin(SHORT_PAUSE));
  }

  /** Runs the clock until the goal is reached, or until nothing can change any more. */
  async settle(isDone: (state: ClusterState) => boolean = isReady): Promise<ClusterState> {
    for (;;) {
      await this.pause();
      const state = await this.state();
      if (isDone(state)) return state;
      if (await this.standIns.unblock(state)) continue;
      const pause = LONG_PAUSE + longestMinReady(state) * SECOND;
      if (!(await this.#progressesWithin(pause))) return this.state();
    }
  }
}
