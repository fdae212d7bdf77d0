// The API server, the three sides and the resolver of the traffic comparison.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { KubeObject } from "../../../src/api/object.ts";
import type { TrafficAgent } from "../../../src/testing/traffic/agent.ts";
import { until } from "../../../src/testing/until.ts";
import { LabApi } from "../../e2e/support/flannel/api.ts";
import type { Lab } from "../../e2e/support/flannel/hosts.ts";
import { LabStore } from "../../e2e/support/flannel/store.ts";
import {
  addressIn,
  backendAddress,
  backends,
  clusterIpOf,
  isBackend,
  NODE,
  nameOf,
  newService,
  type ServiceState,
  serviceOf,
  sliceOf,
} from "./model.ts";
import { families, RESOLVER_PORT, Side, sideNames } from "./sides.ts";

const paths = {
  nodes: "/api/v1/nodes",
  pods: "/api/v1/namespaces/default/pods",
  serviceaccounts: "/api/v1/namespaces/default/serviceaccounts",
  services: "/api/v1/namespaces/default/services",
  slices: "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
  policies: "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies",
} as const;

export class Cluster {
  readonly lab: Lab;
  readonly api: LabApi;
  /** Upstream's comes first. */
  readonly sides: readonly Side[];
  /** Upstream's side and one of ours. */
  readonly dnsSides: readonly Side[];
  readonly #agent: TrafficAgent;
  readonly #sentinels = families.map((family, i) => newService(98 + i, family));

  private constructor(lab: Lab, api: LabApi, sides: readonly Side[]) {
    this.lab = lab;
    this.api = api;
    this.sides = sides;
    this.dnsSides = sides.slice(0, 2);
    this.#agent = lab.agent();
  }

  static async start(lab: Lab): Promise<Cluster> {
    const store = new LabStore(lab, "kubun");
    await store.start();
    const api = await LabApi.start(lab, store, {}, {});
    const sides: Side[] = [];
    for (const name of sideNames) sides.push(await Side.create(lab, name, api.kubeconfig));
    const cluster = new Cluster(lab, api, sides);
    await cluster.#agent.call("resolve", lab.address, RESOLVER_PORT);
    await cluster.#createNodeAndPods();
    for (const side of sides) side.startProxy();
    for (const side of cluster.dnsSides) side.startDns();
    sides[1]!.startFelix();
    return cluster;
  }

  /** Creates or replaces an object. */
  async put(kind: keyof typeof paths, object: KubeObject & Record<string, unknown>): Promise<void> {
    const path = `${paths[kind]}/${object.metadata.name}`;
    let response = await this.#request("PUT", path, object);
    if (response.status === 404) response = await this.#request("POST", paths[kind], object);
    if (response.status !== 200 && response.status !== 201)
      throw new Error(`failed to write ${path}: ${response.text}`);
  }

  async delete(kind: keyof typeof paths, name: string): Promise<void> {
    const { status, text } = await this.#request("DELETE", `${paths[kind]}/${name}`);
    if (status !== 200) throw new Error(`failed to delete ${name}: ${text}`);
  }

  async write(state: ServiceState): Promise<void> {
    if (!state.exists) return this.delete("services", nameOf(state));
    await this.put("slices", { ...sliceOf(state) });
    await this.put("services", { ...serviceOf(state) });
  }

  /** Resolves when every proxy has applied all changes, and cleared stale flows. */
  async synced(): Promise<void> {
    // The second sync begins after the first one's clean-up.
    for (let i = 0; i < 2; i++)
      await Promise.all(this.#sentinels.map((sentinel) => this.#replaceSentinel(sentinel)));
  }

  /**
   * Upstream 1.34 empties the chain of a removed endpoint, and deletes it in a later sync. If the
   * endpoint returns before that, its chain stays empty.
   */
  async awaitUpstreamCleanup(): Promise<void> {
    await until("upstream to delete its stale chains", async () => {
      const rules = await this.sides[0]!.host.ok(["nft", "list", "ruleset"]);
      const isClean = !/chain endpoint-\S+\/s\d+\/\S+ \{\n\t\}/.test(rules);
      if (!isClean) await this.synced();
      return isClean;
    });
  }

  /** Creates a Service and its slice, and waits until they work on every side. */
  async #replaceSentinel(sentinel: ServiceState): Promise<void> {
    if (sentinel.name) {
      await this.delete("services", sentinel.name);
      await this.delete("slices", sentinel.name);
    }
    sentinel.port++;
    sentinel.name = `sentinel-${sentinel.id}-${sentinel.port}`;
    await this.write(sentinel);
    const target = { protocol: "tcp", ip: clusterIpOf(sentinel), port: sentinel.port } as const;
    for (const { name, client } of this.sides)
      await until(
        `the sync of ${name} for ${sentinel.family}`,
        async () => isBackend(await client.call("askOnce", target, 200)),
        { details: () => this.lab.logs() },
      );
  }

  #request(method: string, path: string, body?: object) {
    const read = (name: string): string => readFileSync(join(this.lab.dir, "pki", name), "utf8");
    return this.#agent.call("http", this.api.server + path, {
      method,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
      tls: { ca: read("ca.crt"), cert: read("admin.crt"), key: read("admin.key") },
    });
  }

  async #createNodeAndPods(): Promise<void> {
    const addresses = families.map((family) => ({
      type: "InternalIP",
      address: addressIn("outside", family, 1),
    }));
    const labels = { "topology.kubernetes.io/zone": "near" };
    await this.put("nodes", { metadata: { name: NODE, labels }, status: { addresses } });
    await this.put("serviceaccounts", { metadata: { name: "default" } });
    for (const name of backends) {
      const spec = { nodeName: NODE, containers: [{ name: "c", image: "backend" }] };
      const podIPs = families.map((family) => ({ ip: backendAddress(name, family) }));
      const pod = { metadata: { name }, spec, status: { phase: "Running", podIPs } };
      await this.put("pods", pod);
      await this.#request("PUT", `${paths.pods}/${name}/status`, pod);
    }
  }
}
