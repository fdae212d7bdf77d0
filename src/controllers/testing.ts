// Runs controllers under injected faults: stale caches, writes that fail before or after they are
// stored, concurrent writers, and crashes between any two writes. Time is simulated, so a seed
// reproduces a run.
import { onTestFinished } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { timestamp } from "../api/rules/time.ts";
import { isNotFound } from "../api/status.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { type Collection, coreEvents, cronJobs, pods, resource } from "../client/resources.ts";
import type { ApiTransport, Target } from "../client/transport.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { CheckedManager } from "../testing/checked-manager.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import type { ManagerSettings } from "./framework/settings.ts";

const quietLog = { info() {}, warn() {}, error() {} };
/** The cluster has settled after this many milliseconds without a write. */
const QUIET_PERIOD = 1_800_000;

const nextMacrotask = () => new Promise<void>((resolve) => setImmediate(resolve));

/** A connection failure before or after the write is stored. */
interface Fault {
  when: "before" | "after";
}

export class Cluster {
  readonly clock = new SimulatedClock();
  readonly api = new MemoryApi(this.clock);
  readonly #controllers: readonly string[];
  readonly #settings: Partial<ManagerSettings>;
  /** The resources whose watch events are held back. */
  readonly #pausedResources = new Set<string>();
  readonly #check: (cluster: Cluster) => string | undefined;
  /** The messages that `check` returned. */
  readonly violations: string[] = [];
  #manager: CheckedManager | undefined;
  /** Increases with each start. Requests from earlier incarnations fail. */
  #incarnation = 0;
  #writesUntilCrash = Number.POSITIVE_INFINITY;
  #faults: Fault[] = [];
  /** The number of the controllers' stored writes, excluding events. */
  writes = 0;

  /** `check` runs after each write, and returns a message if an invariant is violated. */
  constructor(
    controllers: readonly string[],
    settings: Partial<ManagerSettings> = {},
    check: (cluster: Cluster) => string | undefined = () => undefined,
  ) {
    this.#controllers = controllers;
    this.#settings = settings;
    this.#check = check;
  }

  /** Starts the controllers, which crash after `writesUntilCrash` writes. */
  async start(writesUntilCrash = Number.POSITIVE_INFINITY): Promise<void> {
    this.#writesUntilCrash = writesUntilCrash;
    const incarnation = ++this.#incarnation;
    const transport = this.#transport(incarnation);
    this.#manager = new CheckedManager({
      kubernetesVersion: DEFAULT_VERSION,
      transport,
      clock: this.clock,
      controllers: this.#controllers,
      log: quietLog,
      ...this.#settings,
    });
    await this.#manager.start();
  }

  get hasCrashed(): boolean {
    return this.#writesUntilCrash <= 0;
  }

  /** Simulates a kill and a restart of the controller manager. */
  async restart(writesUntilCrash?: number): Promise<void> {
    const manager = this.#manager;
    this.#incarnation++;
    this.#pausedResources.clear();
    this.#faults = [];
    await manager?.kill();
    await this.start(writesUntilCrash);
  }

  /** Throws if the controllers have left work undone. */
  async stop(): Promise<void> {
    this.#pausedResources.clear();
    this.#faults = [];
    await this.#manager?.stop();
  }

  pauseWatch(resourceName: string): void {
    this.#pausedResources.add(resourceName);
  }

  resumeWatches(): void {
    this.#pausedResources.clear();
  }

  /** Makes the next write fail, either before or after it is stored. */
  failNextWrite(fault: Fault): void {
    this.#faults.push(fault);
  }

  #transport(incarnation: number): ApiTransport {
    const { api } = this;
    const write = async <T>(target: Target, work: () => Promise<T>): Promise<T> => {
      if (target.resource === "events") return work();
      if (this.#incarnation !== incarnation || this.hasCrashed)
        throw new Error("this process is dead");
      const fault = this.#faults.shift();
      if (fault?.when === "before") throw new Error("the connection was refused");
      const response = await work();
      this.writes++;
      this.#writesUntilCrash--;
      const violation = this.#check(this);
      if (violation) this.violations.push(violation);
      if (fault || this.hasCrashed) throw new Error("the connection was lost");
      return response;
    };
    const read = async <T>(work: () => Promise<T>): Promise<T> => {
      if (this.#incarnation !== incarnation || this.hasCrashed)
        throw new Error("this process is dead");
      return work();
    };
    const isPaused = (target: Target) =>
      this.#pausedResources.has(target.resource) && this.#incarnation === incarnation;
    return {
      get: (target) => read(() => api.get(target)),
      list: (target, options) => read(() => api.list(target, options)),
      raw: (path) => read(() => api.raw(path)),
      create: (target, object) => write(target, () => api.create(target, object)),
      update: (target, object) => write(target, () => api.update(target, object)),
      patch: (target, type, body) => write(target, () => api.patch(target, type, body)),
      delete: (target, options) => write(target, () => api.delete(target, options)),
      deleteCollection: (target, options) =>
        write(target, () => api.deleteCollection(target, options)),
      async *watch(target, options, signal) {
        for await (const event of api.watch<never>(target, options, signal)) {
          while (isPaused(target) && !signal.aborted) await nextMacrotask();
          yield event;
        }
      },
    };
  }

  async runMacrotasks(tasks: number): Promise<void> {
    for (let i = 0; i < tasks; i++) await nextMacrotask();
  }

  /**
   * Runs until no work or timer is left, or the controllers have crashed. `others` simulates other
   * actors, such as the kubelet.
   */
  async settle(others: (cluster: Cluster) => Promise<void> = async () => {}): Promise<void> {
    this.resumeWatches();
    this.#faults = [];
    const count = () => this.api.writes.filter((w) => w.target.resource !== "events").length;
    for (let since = this.clock.elapsed(), seen = -1; ;) {
      for (let quiet = 0; quiet < 4; quiet++) {
        if (this.hasCrashed) return;
        await others(this);
        await this.runMacrotasks(3);
        if (count() !== seen || !this.api.drained) {
          quiet = -1;
          since = this.clock.elapsed();
        }
        seen = count();
      }
      const { nextTimerDelay } = this.clock;
      if (
        nextTimerDelay === undefined ||
        this.clock.elapsed() + nextTimerDelay - since > QUIET_PERIOD
      )
        return;
      this.clock.advance(Math.max(nextTimerDelay, 1));
    }
  }

  list<T extends KubeObject>(of: Collection<T>): T[] {
    return this.api.all<T>(of);
  }

  /** Updates the current version of an object, if it exists. */
  async edit<T extends KubeObject>(
    of: Collection<T>,
    name: string,
    change: (object: T) => T,
  ): Promise<void> {
    const found = this.list(of).find((o) => o.metadata.name === name);
    if (found) await resource(this.api, of, found.metadata.namespace).update(change(found));
  }
}

/**
 * Binds and runs pods, and completes their deletion. `end` returns a pod's terminal phase, or
 * undefined to keep it running.
 */
export const fakeKubelet =
  (end: (pod: core.Pod) => "Succeeded" | "Failed" | undefined = () => undefined) =>
  async ({ api, clock }: Cluster): Promise<void> => {
    for (const pod of api.all<core.Pod>(pods)) {
      const { namespace, name = "", deletionTimestamp } = pod.metadata;
      const podClient = resource(api, pods, namespace);
      const time = timestamp(clock.now());
      const status = (phase: core.PodPhase, ready: "True" | "False"): core.Pod => ({
        ...pod,
        status: {
          ...pod.status,
          phase,
          podIP: "10.0.0.1",
          conditions: [{ type: "Ready", status: ready, lastTransitionTime: time }],
        },
      });
      const hasFinished = pod.status?.phase === "Succeeded" || pod.status?.phase === "Failed";
      try {
        if (deletionTimestamp) {
          if (!hasFinished && pod.spec.nodeName)
            await podClient.updateStatus(status("Failed", "False"));
          await podClient.delete(name, { gracePeriodSeconds: 0 });
        } else if (!pod.spec.nodeName)
          await podClient.update({ ...pod, spec: { ...pod.spec, nodeName: nodeFor(pod) } });
        else if (!pod.status?.phase) await podClient.updateStatus(status("Running", "True"));
        else if (!hasFinished && end(pod)) await podClient.updateStatus(status(end(pod)!, "False"));
      } catch (error) {
        if (!isNotFound(error)) throw error;
      }
    }
  };

const nodeFor = ({ spec }: core.Pod): string =>
  spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms[0]
    ?.matchFields?.[0]?.values?.[0] ?? "n1";

const TASKS = 60;
const required = { rootCaPem: "PEM", clusterCidr: "10.0.0.0/22" };
export const labels = { app: "a" };
export const containers = [{ name: "c", image: "v1" }];
export const workload = {
  selector: { matchLabels: labels },
  template: { metadata: { labels }, spec: { containers } },
};

/** Starts the controllers until the test ends, and returns short steps for it. */
export const start = (...controllers: string[]) => startWith({}, ...controllers);

export async function startWith(settings: Partial<ManagerSettings>, ...controllers: string[]) {
  const cluster = new Cluster(controllers, { ...required, ...settings });
  onTestFinished(async () => {
    cluster.api.beforeWrite = undefined;
    for (const { metadata } of cluster.list(cronJobs))
      await client(cronJobs).patch(metadata.name!, "merge", { spec: { suspend: true } });
    await cluster.settle();
    await cluster.stop();
  });
  await cluster.start();
  const client = <T extends KubeObject>(of: Collection<T>) =>
    resource(cluster.api, of, of.namespaced ? "default" : undefined);
  return {
    cluster,
    client,
    create: <T extends KubeObject>(of: Collection<T>, name: string, fields: object = {}) =>
      client(of).create({
        ...fields,
        metadata: { name, ...(fields as Partial<KubeObject>).metadata },
      } as T),
    names: <T extends KubeObject>(of: Collection<T>) =>
      cluster.list(of).map(({ metadata }) => metadata.name),
    /** Each as "REASON: MESSAGE". */
    events: () => cluster.list(coreEvents).map(({ reason, message }) => `${reason}: ${message}`),
    /** Refuses the writes whose "VERB RESOURCE NAME" matches. */
    refuse(pattern: RegExp): void {
      cluster.api.beforeWrite = (verb, target, object) => {
        const name = target.name ?? object?.metadata.name;
        if (pattern.test(`${verb} ${target.resource} ${name}`)) throw new Error("refused");
      };
    },
    async pass(seconds: number): Promise<void> {
      await cluster.runMacrotasks(TASKS);
      for (let i = 0; i < 4; i++) {
        cluster.clock.advance(seconds * 250);
        await cluster.runMacrotasks(TASKS);
      }
    },
  };
}
