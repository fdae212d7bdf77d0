import { checkArgument, checkOptions } from "../client/check-arguments.ts";
import { isBun, isDeno } from "../platform/runtime/runtime.ts";
import type { Backend, ClusterOptions } from "./backend.ts";
import { BaseCluster } from "./base-cluster.ts";
import { clusterOptionRules, withOwnNames } from "./options.ts";

/**
 * A cluster in this process: the API, its store, the controllers and the
 * scheduler of kubun, without root, sockets or files. It starts within
 * milliseconds, can run alongside other clusters, and leaves nothing behind when it stops.
 * On Node.js, clusters run in a child process, which exits with its parent.
 *
 * ```ts
 * import { expect, test } from "bun:test";
 * import { Cluster } from "kubun";
 *
 * test("a deployment runs", async () => {
 *   await using cluster = await Cluster.start({ nodes: 3, simulated: true });
 *   await cluster.apply(`
 *     apiVersion: apps/v1
 *     kind: Deployment
 *     metadata: {name: web}
 *     spec:
 *       replicas: 3
 *       selector: {matchLabels: {app: web}}
 *       template:
 *         metadata: {labels: {app: web}}
 *         spec: {containers: [{name: web, image: web}]}
 *   `);
 *   await cluster.waitFor("apps/v1/Deployment", "web", "Available");
 *   const { items } = await cluster.in("v1/Pod").list();
 *   expect(items.length).toBe(3);
 * });
 * ```
 */
export class Cluster extends BaseCluster<Backend> {
  private constructor(backend: Backend) {
    super(backend);
  }

  /** Resolves when the cluster is ready. Throws a RangeError for invalid options. */
  static async start(given: ClusterOptions | { from: Cluster } = {}): Promise<Cluster> {
    checkArgument("Cluster.start", "options", given, "object");
    if (given.from instanceof Cluster) {
      const other = Object.keys(given).find((key) => key !== "from");
      if (other)
        throw new RangeError(
          `${other} can't be used with from: a clone has the settings of its source`,
        );
      return given.from.clone();
    }
    if ((given as { storage?: unknown }).storage)
      throw new TypeError(
        'Cluster.start: storage needs the Cluster of "kubun/web"; this one keeps its data only in memory',
      );
    const options = withOwnNames(given as ClusterOptions);
    checkOptions("Cluster.start", options, clusterOptionRules);
    const { startBackend } = await (isBun || isDeno
      ? import("./in-process.ts")
      : import("./child-backend.ts"));
    return new Cluster(await startBackend(options));
  }

  /**
   * Starts an independent copy with the same objects, settings and time. It has its own keys, and
   * no injected faults.
   */
  async clone(): Promise<Cluster> {
    return new Cluster(await this.cloneBackend());
  }

  /**
   * Opens a port for other programs, such as kubectl, and resolves with the path of a kubeconfig.
   * Both are removed when the cluster stops.
   */
  kubeconfig(): Promise<string> {
    return this.backend.kubeconfig();
  }
}
