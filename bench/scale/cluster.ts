// A control plane with simulated nodes, and a client that adds and replaces pods while it measures
// API and startup latency.
import { lstatSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../src/api/gen/core/v1.ts";
import { isNotFound } from "../../src/api/status.ts";
import { HttpTransport } from "../../src/client/http.ts";
import { loadKubeconfig } from "../../src/client/kubeconfig.ts";
import { deployments, namespaces, pods, resource } from "../../src/client/resources.ts";
import { residentMiB } from "../cluster.ts";
import { cpuSecondsOf, until } from "../processes.ts";
import { quantile } from "../report.ts";

const NAMESPACE = "scale";
const PER_DEPLOYMENT = 500;
const TIMEOUT = 7200;
/** Milliseconds between latency probes. */
const PAUSE = 50;

const bytesIn = (path: string): number => {
  const found = lstatSync(path);
  // Count blocks, because files are preallocated.
  return found.isDirectory()
    ? readdirSync(path).reduce((sum, name) => sum + bytesIn(join(path, name)), 0)
    : found.blocks * 512;
};

export interface ChurnResult {
  /** The p99 of API latency, in milliseconds. */
  calls: number;
  /** The p99 from a pod's ADDED event to Running, in seconds. */
  start: number;
  /** The number of CPUs in use. */
  cpu: number;
  /** Pods started per second. */
  rate: number;
}

export class ScaledCluster implements AsyncDisposable {
  readonly #dir: string;
  readonly #api: HttpTransport;
  readonly #process: Bun.Subprocess;
  #deployments = 0;

  private constructor(dir: string, api: HttpTransport, process: Bun.Subprocess) {
    this.#dir = dir;
    this.#api = api;
    this.#process = process;
  }

  get #pid(): number {
    return this.#process.pid;
  }

  static async start(nodes: number): Promise<ScaledCluster> {
    const dir = mkdtempSync(join(tmpdir(), "kubun-bench-scale-"));
    const command = [process.execPath, join(import.meta.dirname, "process.ts"), dir, String(nodes)];
    const child = Bun.spawn(command, { stdout: "pipe", stderr: "inherit" });
    const { value } = await child.stdout.getReader().read();
    if (!value) throw new Error(`the control plane ended with ${await child.exited}`);
    const kubeconfig = Buffer.from(value).toString().trim();
    const api = new HttpTransport(await loadKubeconfig(kubeconfig), { userAgent: "bench" });
    await api.create(namespaces, { metadata: { name: NAMESPACE } });
    // Pods need the namespace's service account.
    const account = {
      group: "",
      version: "v1",
      resource: "serviceaccounts",
      namespace: NAMESPACE,
      name: "default",
    };
    await until(
      "there is no service account",
      TIMEOUT,
      () => api.get(account).catch(() => undefined),
      100,
    );
    return new ScaledCluster(dir, api, child);
  }

  /**
   * Adds Deployments until `count` pods are running. Returns the cluster's CPU milliseconds per
   * pod.
   */
  async grow(count: number): Promise<number> {
    const all = resource(this.#api, deployments, NAMESPACE);
    const [before, start] = [this.#deployments, cpuSecondsOf([this.#pid])];
    for (; this.#deployments * PER_DEPLOYMENT < count; this.#deployments++) {
      const labels = { app: `web-${this.#deployments}` };
      const containers = [
        { name: "c", image: "any", resources: { requests: { cpu: "10m", memory: "10Mi" } } },
      ];
      const spec = {
        replicas: PER_DEPLOYMENT,
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers } },
      };
      await all.create({ metadata: { name: labels.app }, spec });
      await this.#running(labels.app);
    }
    return (
      (1000 * (cpuSecondsOf([this.#pid]) - start)) / ((this.#deployments - before) * PER_DEPLOYMENT)
    );
  }

  #running(name: string): Promise<true> {
    const all = resource(this.#api, deployments, NAMESPACE);
    const isReady = async () =>
      (await all.get(name)).status?.readyReplicas === PER_DEPLOYMENT || undefined;
    return until(`the pods of ${name} do not run`, TIMEOUT, isReady, 100);
  }

  /** Deletes pods at a fixed rate, and measures their replacement. */
  async replace(perSecond: number, seconds: number): Promise<ChurnResult> {
    const target = { ...pods, namespace: NAMESPACE };
    const { items, metadata } = await this.#api.list<core.Pod>(target, {
      limit: perSecond * seconds,
    });
    const stop = new AbortController();
    const [calls, starts] = [[] as number[], [] as number[]];
    const following = this.#follow(metadata.resourceVersion, starts, stop.signal);
    const calling = this.#call(calls, items.at(-1)!.metadata.name!, stop.signal);
    const [start, cpu] = [performance.now(), cpuSecondsOf([this.#pid])];
    for (let i = 0; i < seconds; i++) {
      const part = items.slice(i * perSecond, (i + 1) * perSecond - (i === seconds - 1 ? 1 : 0));
      await Promise.all(
        part.map((pod) => this.#api.delete({ ...target, name: pod.metadata.name! })),
      );
      await Bun.sleep(Math.max(0, start + 1000 * (i + 1) - performance.now()));
    }
    await until(
      "replaced pods do not run",
      TIMEOUT,
      async () => starts.length >= items.length - 1 || undefined,
      20,
    );
    const took = (performance.now() - start) / 1000;
    const used = cpuSecondsOf([this.#pid]) - cpu;
    stop.abort();
    await Promise.all([following, calling]);
    return {
      calls: quantile(calls, 0.99),
      start: quantile(starts, 0.99) / 1000,
      cpu: used / took,
      rate: starts.length / took,
    };
  }

  async #follow(
    resourceVersion: string | undefined,
    starts: number[],
    signal: AbortSignal,
  ): Promise<void> {
    const addedAt = new Map<string, number>();
    for await (const { type, object } of this.#api.watch<core.Pod>(
      { ...pods, namespace: NAMESPACE },
      { resourceVersion },
      signal,
    )) {
      const { metadata, status } = object as core.Pod;
      const { uid = "" } = metadata;
      if (type === "ADDED") addedAt.set(uid, performance.now());
      const since = status?.phase === "Running" ? addedAt.get(uid) : undefined;
      if (since === undefined) continue;
      starts.push(performance.now() - since);
      addedAt.delete(uid);
    }
  }

  /** Alternately gets and patches a pod, recording the latencies. */
  async #call(times: number[], pod: string, signal: AbortSignal): Promise<void> {
    const target = { ...pods, namespace: NAMESPACE, name: pod };
    for (let i = 0; !signal.aborted; i++) {
      const start = performance.now();
      try {
        if (i % 2 === 0) await this.#api.get(target);
        else
          await this.#api.patch(target, "merge", {
            metadata: { annotations: { look: String(i) } },
          });
      } catch (error) {
        if (!isNotFound(error)) throw error;
      }
      times.push(performance.now() - start);
      await Bun.sleep(PAUSE);
    }
  }

  /** MiB. */
  get memory(): number {
    return residentMiB(this.#pid);
  }

  /** MiB on the disk. */
  get stored(): number {
    return bytesIn(this.#dir) / 2 ** 20;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#api.close();
    this.#process.kill("SIGTERM");
    await this.#process.exited;
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
