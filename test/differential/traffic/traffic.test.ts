// Keeps TCP connections, UDP flows, sessions and DNS sockets open while Services, endpoints, policies
// and the daemons change. kube-proxy runs in both modes beside upstream's, and the DNS server beside
// CoreDNS. KUBUN_CASES is the number of rounds, and KUBUN_PROGRAM tests another executable.
//
// @long
// @peers upstream coredns
// @seeds 2 3
// @reads src/proxy/ src/dns/ src/network/ src/calico/felix/ src/testing/traffic/
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { until } from "../../../src/testing/until.ts";
import { Lab } from "../../e2e/support/flannel/hosts.ts";
import { cases, upstreamProgram } from "../setup.ts";
import { Cluster } from "./cluster.ts";
import { Comparison } from "./comparison.ts";
import {
  hasServingEndpoint,
  newService,
  nextChange,
  type Pick,
  type ServiceState,
} from "./model.ts";
import { coredns, families } from "./sides.ts";

const SERVICES = 8;
/** Changes of each Service between two events of the daemons. */
const CHANGES = 3;

const random = seeded();
const pick: Pick = (choices) => choices[Math.floor(random() * choices.length)]!;

function describeChange(state: ServiceState, change: Partial<ServiceState>): string {
  if (change.exists !== undefined) return state.exists ? "a creation" : "a deletion";
  return hasServingEndpoint(state) ? `a change of ${Object.keys(change)}` : "the last endpoint";
}

class Scenario {
  readonly #cluster: Cluster;
  readonly #comparison: Comparison;
  #marks = 0;

  constructor(cluster: Cluster, comparison: Comparison) {
    this.#cluster = cluster;
    this.#comparison = comparison;
  }

  async changeServices(): Promise<void> {
    await this.#cluster.awaitUpstreamCleanup();
    const events = new Map<ServiceState, string>();
    for (const state of this.#comparison.services) {
      const change = nextChange(state, pick);
      Object.assign(state, change);
      events.set(state, describeChange(state, change));
      await this.#cluster.write(state);
    }
    await this.#cluster.synced();
    await this.#comparison.compareFlows((state) => events.get(state)!);
    await this.#comparison.compareHealth("a change");
  }

  async restartProxies(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const event = `a ${signal === "SIGTERM" ? "restart" : "crash"} of kube-proxy`;
    await this.#comparison.streaming(event, async () => {
      await this.#replaceProxies(signal);
      await this.#cluster.synced();
    });
    await this.compareAll(event);
  }

  async restartDns(): Promise<void> {
    await this.#replaceDns();
    await this.compareAll("a restart of DNS");
  }

  /** Upstream's side has no policies, and Calico leaves established connections alone. */
  async applyTwoPolicies(): Promise<void> {
    const cluster = this.#cluster;
    const tables = () => cluster.sides[1]!.host.ok(["nft", "list", "tables"]);
    const policy = (name: string, ingress: object[]) =>
      cluster.put("policies", { metadata: { name }, spec: { podSelector: {}, ingress } });
    await policy("deny", []);
    await until("the policy's table", async () => /calico/.test(await tables()));
    // As long as the next kubectl command takes.
    await Bun.sleep(300);
    await policy("allow", [{}]);
    await cluster.synced();
    await this.#comparison.compareFlows(() => "a default-deny policy and its allow policy");
    for (const name of ["deny", "allow"]) await cluster.delete("policies", name);
    await until("the end of the policies", async () => !/calico/.test(await tables()));
  }

  async stopApiServer(): Promise<void> {
    const { api, sides } = this.#cluster;
    await this.#dnsSynced();
    await this.#comparison.streaming("an outage of the API server", async () => {
      await api.kill();
      for (const { client } of sides.slice(1))
        await until(
          "a stale view to show",
          async () => (await client.call("http", "http://10.98.0.1:10256/readyz")).status === 503,
        );
    });
    await this.#compare("an outage of the API server");
    await this.#replaceDns();
    await this.#comparison.awaitDns("www.example.test", /^\d/);
    await this.#comparison.compareDns("a restart of DNS without the API server");
    await this.#replaceProxies("SIGTERM");
    for (const { client } of sides.slice(1))
      await until(
        "kube-proxy to listen",
        async () => (await client.call("http", "http://10.98.0.1:10256/readyz")).status === 503,
      );
    await this.#comparison.compareFlows(() => "a restart of kube-proxy without the API server");
    await this.#comparison.compareHealth("a restart of kube-proxy without the API server");
    await api.startServer();
    await this.compareAll("the API server's return");
  }

  async compareAll(event: string): Promise<void> {
    await this.#cluster.synced();
    await this.#dnsSynced();
    await this.#compare(event);
  }

  async #compare(event: string): Promise<void> {
    await this.#comparison.compareFlows(() => event);
    await this.#comparison.compareHealth(event);
    await this.#comparison.compareDns(event);
  }

  async #dnsSynced(): Promise<void> {
    const name = `mark-${this.#marks++}`;
    await this.#cluster.put("services", { metadata: { name }, spec: { ports: [{ port: 1 }] } });
    await this.#comparison.awaitDns(`${name}.default.svc.cluster.local`, /^\d/);
    await this.#comparison.awaitDns("missing.default.svc.cluster.local", /NXDOMAIN/);
    await this.#cluster.delete("services", name);
  }

  async #replaceProxies(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    for (const side of this.#cluster.sides) {
      await side.stop("kube-proxy", signal);
      side.startProxy();
    }
  }

  async #replaceDns(): Promise<void> {
    for (const side of this.#cluster.dnsSides) {
      await side.stop("dns", "SIGTERM");
      side.startDns();
    }
  }
}

const isSkipped = lacks(
  "root",
  "ip",
  "nft",
  "conntrack",
  "etcdctl",
  upstreamProgram("kube-proxy"),
  ["the peer coredns", existsSync(coredns)],
);

test.skipIf(isSkipped)(
  `open traffic fares as with upstream's kube-proxy and CoreDNS (seed ${seed})`,
  async () => {
    await using lab = await Lab.open();
    const cluster = await Cluster.start(lab);
    const services = Array.from({ length: SERVICES }, (_, i) => ({
      ...newService(10 + i, families[i % 2]!),
      affinity: i < 2 ? 10_800 : 0,
    }));
    const comparison = new Comparison(cluster, services);
    const scenario = new Scenario(cluster, comparison);
    for (const state of [...services, ...comparison.steady]) await cluster.write(state);
    await scenario.compareAll("the start");
    const events = [
      () => scenario.restartProxies("SIGTERM"),
      () => scenario.restartProxies("SIGKILL"),
      () => scenario.restartDns(),
      () => scenario.applyTwoPolicies(),
      () => scenario.stopApiServer(),
    ];
    for (let round = 0; round < cases(1, 3); round++) {
      const remaining = new Set(events);
      while (remaining.size > 0) {
        for (let i = 0; i < CHANGES; i++) await scenario.changeServices();
        const event = pick([...remaining]);
        remaining.delete(event);
        await event();
      }
    }
    console.log(
      Array.from(comparison.counts, (entry) => entry.join(" × "))
        .sort()
        .join("\n"),
    );
    expect(comparison.findings.summary()).toEqual([]);
    for (const mode of ["nftables", "userspace"])
      for (const seen of ["tcp: kept", "udp: kept", "udp: moved", "session: kept"])
        expect([...comparison.counts.keys()]).toContain(`${mode} ${seen}`);
  },
  1_800_000,
);
