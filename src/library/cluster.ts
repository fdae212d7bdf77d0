import { checkArgument, checkOptions } from "../client/check-arguments.ts";
import { isBun, isDeno } from "../platform/runtime/runtime.ts";
import type { Backend, ClusterOptions } from "./backend.ts";
import { BaseCluster } from "./base-cluster.ts";
import {
  clusterOptionRules,
  type IngressUrlOptions,
  ingressUrlRules,
  type ServiceUrlOptions,
  serviceUrlRules,
  withOwnNames,
} from "./options.ts";
import type { RealBackend } from "./real-backend.ts";

/**
 * A cluster in this process: the API, its store, the controllers and the
 * scheduler of kubun, without root, sockets or files. It starts within
 * milliseconds, can run alongside other clusters, and leaves nothing behind when it stops.
 * On Node.js, clusters run in a child process, which exits with its parent.
 *
 * With `nodes` and without `simulated`, it is the temporary cluster of `kubun run`, whose pods run.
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
    if (options.nodes && !options.simulated)
      return new Cluster(await (await import("./real-backend.ts")).startBackend(options));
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

  /**
   * Builds an image into every node, as `kubun image build` does.
   * @param flags those of that command, such as "--target=test"
   */
  async buildImage(directory: string, tag: string, ...flags: string[]): Promise<void> {
    const { cluster } = this.#real("buildImage", { directory, tag });
    await cluster.image("build", [`--tag=${tag}`, ...flags, "--", directory]);
  }

  /** Copies an image of Docker or Podman into every node, as `kubun image load` does. */
  async loadImage(name: string): Promise<void> {
    await this.#real("loadImage", { name }).cluster.image("load", ["--", name]);
  }

  /** Copies the images of an archive into every node, as `kubun image import` does. */
  async importImage(file: string): Promise<void> {
    await this.#real("importImage", { file }).cluster.image("import", ["--", file]);
  }

  /**
   * Waits until an Ingress is served, and resolves with a URL such as "http://127.0.0.1:41234". The
   * Ingress gets the requests with its own host name. The URL works until the cluster stops.
   */
  async ingressUrl(name: string, options: IngressUrlOptions = {}): Promise<string> {
    const { urls } = this.#real("ingressUrl", { name });
    checkOptions("ingressUrl", options, ingressUrlRules);
    const { host, ...wait } = options;
    const kind = "networking.k8s.io/v1/Ingress";
    // A misspelled name fails at once.
    await this.in(kind, wait.namespace).get(name);
    const ingress = await this.waitFor(
      kind,
      name,
      ({ status }) => Boolean(status?.loadBalancer?.ingress?.length),
      wait,
    );
    return urls.ofIngress(ingress, host);
  }

  /**
   * Resolves with a URL such as "http://127.0.0.1:41234", whose port takes any protocol over TCP.
   * Each connection is forwarded to a ready pod of the Service, as by `kubectl port-forward`.
   */
  async serviceUrl(name: string, options: ServiceUrlOptions = {}): Promise<string> {
    const { urls } = this.#real("serviceUrl", { name });
    checkOptions("serviceUrl", options, serviceUrlRules);
    return urls.ofService(options.namespace || "default", name, options.port);
  }

  /** @param texts the arguments of the call that must be strings */
  #real(call: string, texts: Readonly<Record<string, string>>): RealBackend {
    for (const [name, text] of Object.entries(texts)) checkArgument(call, name, text, "string");
    if (this.backend.podAccess) return this.backend as RealBackend;
    throw new Error(
      `${call} needs real pods: use Cluster.start({ nodes: 1 }), without \`simulated\``,
    );
  }
}
