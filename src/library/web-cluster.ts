import { BaseCluster } from "./base-cluster.ts";
import type { StorageLimits } from "./stored-cluster.ts";
import { startWebBackend, type WebBackend, type WebClusterOptions } from "./web-backend.ts";

/**
 * A cluster that needs only Web APIs: the API server, the controllers, the scheduler and simulated
 * nodes.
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
   * @throws RangeError for invalid options, and StorageInUseError if another cluster has the
   *   storage open
   */
  static async start(options: WebClusterOptions = {}): Promise<Cluster> {
    return new Cluster(await startWebBackend(options));
  }

  /** @internal */
  static async startWith(options: WebClusterOptions, limits: StorageLimits): Promise<Cluster> {
    return new Cluster(await startWebBackend(options, limits));
  }

  /**
   * Starts an independent copy in memory, with the same objects, settings and time. It has its own
   * keys, and no injected faults.
   */
  async clone(): Promise<Cluster> {
    return new Cluster(await this.cloneBackend());
  }
}
