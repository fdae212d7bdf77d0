import type { Hono } from "hono";
import { checkOptions, type OptionRules } from "../client/check-arguments.ts";
import { BaseCluster } from "./base-cluster.ts";
import { type AppOptions, apiServerApp } from "./hono-app.ts";
import { startWebBackend, type WebBackend, type WebClusterOptions } from "./web-backend.ts";

/**
 * A cluster that needs only Web APIs: the API server, the controllers, the scheduler and simulated nodes.
 *
 * ```ts
 * import { Cluster, indexedDbStorage } from "kubun/web";
 *
 * const cluster = await Cluster.start({ nodes: 3, simulated: true, storage: indexedDbStorage("demo") });
 * await cluster.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "settings" } });
 * ```
 */
export class Cluster extends BaseCluster<WebBackend> {
  private constructor(backend: WebBackend) {
    super(backend);
  }

  /**
   * Resolves when the cluster is ready.
   * @throws RangeError for invalid options, and StorageInUseError if another cluster has the storage open
   */
  static async start(options: WebClusterOptions = {}): Promise<Cluster> {
    return new Cluster(await startWebBackend(options));
  }

  /** Starts an independent copy in memory, with the same objects, settings and time. It has its own keys, and no injected faults. */
  async clone(): Promise<Cluster> {
    return new Cluster(await this.cloneBackend());
  }
}

// With `token: false` and a misspelled `user`, every client would be the admin.
const appRules: OptionRules<AppOptions> = { types: { token: ["string", "boolean"], user: "function" }, critical: ["token", "user"] };

/**
 * Returns a Hono app that serves a cluster's Kubernetes API and gRPC-Web services. Export it from a worker, or mount it with
 * `app.route("/k8s", createApp(cluster, { token }))`.
 * @param cluster a cluster, or a function that starts one at the first request. After a failed start, the next request calls it again.
 * @throws TypeError without a valid `token` option
 */
export function createApp(cluster: Cluster | (() => Promise<Cluster>), options: AppOptions): Hono {
  if (typeof cluster !== "function" && !cluster?.backend)
    throw new TypeError("createApp: the first argument must be a started Cluster, or a function that starts one");
  checkOptions("createApp", options, options?.token === false ? { ...appRules, isClosed: true } : appRules);
  return apiServerApp(async () => (await (typeof cluster === "function" ? cluster() : cluster)).backend, options);
}
