// Runs a controller manager process against kubun's API server with simulated nodes.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as apps from "../../src/api/gen/apps/v1.ts";
import type * as discovery from "../../src/api/gen/discovery/v1.ts";
import { isNotFound } from "../../src/api/status.ts";
import {
  configMaps,
  deployments,
  endpointSlices,
  namespaces,
  pods,
  resource,
  services,
} from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { freePorts } from "../../src/testing/ports.ts";
import { Server } from "../api/servers.ts";
import { cpuSecondsOf, settledMemory, until } from "../processes.ts";
import { SimulatedNodes } from "./nodes.ts";

const NAMESPACE = "bench";
const TIMEOUT = 600;
/** The simulated nodes send no heartbeats and need no pod CIDRs. */
const CONTROLLERS = "--controllers=*,-node-lifecycle-controller,-node-ipam-controller";

export class Manager implements AsyncDisposable {
  readonly #server: Server;
  readonly #nodes: SimulatedNodes;
  readonly #process: Bun.Subprocess;
  readonly #dir: string;
  readonly #api: ApiTransport;

  private constructor(
    server: Server,
    api: ApiTransport,
    nodes: SimulatedNodes,
    process: Bun.Subprocess,
    dir: string,
  ) {
    this.#server = server;
    this.#nodes = nodes;
    this.#process = process;
    this.#dir = dir;
    this.#api = api;
  }

  /** @param podCount the number of unowned pods to create before it starts */
  static async start(command: readonly string[], podCount = 0): Promise<Manager> {
    // The servers are processes, which would outlive a start that fails.
    await using onFailure = new AsyncDisposableStack();
    const server = onFailure.use(
      await Server.startOurs(["--disable-admission-plugins=ServiceAccount,TaintNodesByCondition"]),
    );
    const api = await server.transport();
    await api.create(namespaces, { metadata: { name: NAMESPACE }, spec: {} });
    const nodes = await SimulatedNodes.start(api, 100);
    const spec = { nodeName: "node-0", containers: [{ name: "c", image: "pause" }] };
    for (let i = 0; i < podCount; i++)
      await api.create({ ...pods, namespace: NAMESPACE }, { metadata: { name: `pod-${i}` }, spec });
    const dir = mkdtempSync(join(tmpdir(), "kubun-bench-controllers-"));
    const [port] = freePorts(1);
    const flags = [
      `--kubeconfig=${server.writeKubeconfig()}`,
      `--secure-port=${port}`,
      "--bind-address=127.0.0.1",
      `--cert-dir=${dir}`,
      // On a slow machine, the saturated API server would let the Lease expire.
      "--leader-elect=false",
      CONTROLLERS,
    ];
    const process = Bun.spawn([...command, ...flags], { stdout: "ignore", stderr: "ignore" });
    const manager = new Manager(server, api, nodes, process, dir);
    await manager.#until("it makes no service account", async () => {
      const { items } = await api.list({
        group: "",
        version: "v1",
        resource: "serviceaccounts",
        namespace: NAMESPACE,
      });
      return items.length > 0 || undefined;
    });
    onFailure.move();
    return manager;
  }

  #until<T>(what: string, condition: () => Promise<T | undefined>, pause = 20): Promise<T> {
    return until(
      what,
      TIMEOUT,
      async () => {
        if (this.#process.exitCode !== null)
          throw new Error(`the controller manager ended with ${this.#process.exitCode}`);
        return condition();
      },
      pause,
    );
  }

  #deployment(name: string): apps.Deployment {
    const labels = { app: name };
    const template = { metadata: { labels }, spec: { containers: [{ name: "c", image: "v1" }] } };
    return {
      metadata: { name, namespace: NAMESPACE },
      spec: { selector: { matchLabels: labels }, template },
    };
  }

  /** Pods per second, from creating a Deployment to its last endpoint. */
  async rollOut(name: string, replicas: number): Promise<number> {
    await resource(this.#api, services, NAMESPACE).create({
      metadata: { name },
      spec: { selector: { app: name }, ports: [{ port: 80 }] },
    });
    const startedAt = performance.now();
    const deployment = this.#deployment(name);
    await resource(this.#api, deployments, NAMESPACE).create({
      ...deployment,
      spec: { ...deployment.spec, replicas },
    });
    const labelSelector = `kubernetes.io/service-name=${name}`;
    await this.#until("pods are missing", async () => {
      const { status } = await resource(this.#api, deployments, NAMESPACE).get(name);
      return status?.readyReplicas === replicas || undefined;
    });
    await this.#until("endpoints are missing", async () => {
      const { items } = await this.#api.list<discovery.EndpointSlice>(
        { ...endpointSlices, namespace: NAMESPACE },
        { labelSelector },
      );
      const ready = items.reduce(
        (n, slice) => n + (slice.endpoints ?? []).filter((e) => e.conditions?.ready).length,
        0,
      );
      return ready === replicas || undefined;
    });
    return (1000 * replicas) / (performance.now() - startedAt);
  }

  /** Pods per second in a rolling update. */
  async update(name: string): Promise<number> {
    const all = resource(this.#api, deployments, NAMESPACE);
    const { spec } = await all.get(name);
    const startedAt = performance.now();
    const containers = [{ name: "c", image: "v2" }];
    const { metadata } = await all.patch(name, "strategic", {
      spec: { template: { spec: { containers } } },
    });
    await this.#until("the rollout does not end", async () => {
      const { status } = await all.get(name);
      const numbers = [status?.updatedReplicas, status?.replicas, status?.availableReplicas];
      return (
        (status?.observedGeneration === metadata.generation &&
          numbers.every((n) => n === spec.replicas)) ||
        undefined
      );
    });
    return (1000 * spec.replicas!) / (performance.now() - startedAt);
  }

  /** Creates a namespace with this many ConfigMaps. */
  async fillNamespace(name: string, objects: number): Promise<void> {
    await this.#api.create(namespaces, { metadata: { name }, spec: {} });
    for (let i = 0; i < objects; i++)
      await this.#api.create(
        { ...configMaps, namespace: name },
        { metadata: { name: `c-${i}` }, data: { a: "b" } },
      );
  }

  /** Returns the seconds until the namespace is gone. */
  async deleteNamespace(name: string): Promise<number> {
    const startedAt = performance.now();
    await resource(this.#api, namespaces).delete(name);
    await this.#until("the namespace stays", () =>
      resource(this.#api, namespaces)
        .get(name)
        .then(
          () => undefined,
          (error: unknown) => (isNotFound(error) ? true : Promise.reject(error)),
        ),
    );
    return (performance.now() - startedAt) / 1000;
  }

  async metricsText(): Promise<string> {
    return (await this.#server.request("/metrics")).text();
  }

  async #requests(): Promise<number> {
    const text = await this.metricsText();
    let total = 0;
    for (const [, labels = "", n] of text.matchAll(/^apiserver_request_total\{(.*)\} (\d+)/gm))
      if (!labels.includes('verb="WATCH"') && !/,resource=""/.test(labels)) total += Number(n);
    return total;
  }

  /** Requests per second while nothing changes, excluding watches. */
  async idleRequests(seconds: number): Promise<number> {
    // Wait until the effects of the last change have died down.
    for (
      let i = 0, before = -1, now = await this.#requests();
      i < 15 && now - before > 2;
      i++, now = await this.#requests()
    ) {
      before = now;
      await Bun.sleep(2000);
    }
    const before = await this.#requests();
    await Bun.sleep(seconds * 1000);
    return ((await this.#requests()) - before) / seconds;
  }

  get cpuSeconds(): number {
    return cpuSecondsOf([this.#process.pid]);
  }

  /** MiB. */
  async memory(): Promise<number> {
    return (await settledMemory([this.#process.pid])).pss;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#process.kill("SIGTERM");
    await this.#process.exited;
    await this.#nodes[Symbol.asyncDispose]();
    await this.#server[Symbol.asyncDispose]();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
