// Compares the sides after each event: their flows, health checks and DNS answers.
import { joinHostPort } from "../../../src/api/rules/ip.ts";
import { ANSWER_TIMEOUT } from "../../../src/testing/traffic/agent.ts";
import type { FlowTarget } from "../../../src/testing/traffic/flows.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type Difference, Findings } from "../findings.ts";
import { isAccepted } from "./accepted.ts";
import type { Cluster } from "./cluster.ts";
import {
  addressIn,
  clusterIpOf,
  healthPortOf,
  isBackend,
  nameOf,
  newService,
  type ServiceState,
} from "./model.ts";
import { Flows, type Mismatch, mismatches } from "./observe.ts";
import { families, type Side } from "./sides.ts";

const streamOptions = { period: 20, timeout: ANSWER_TIMEOUT / 2, isFresh: true };

export class Comparison {
  readonly findings = new Findings();
  /** How many observations both sides had, by outcome on ours. */
  readonly counts = new Map<string, number>();
  readonly services: readonly ServiceState[];
  /** Never changed, so that streams of new connections have a target. */
  readonly steady = families.map((family, i) => newService(96 + i, family));
  readonly #cluster: Cluster;
  readonly #flows: ReadonlyMap<ServiceState, readonly Flows[]>;

  constructor(cluster: Cluster, services: readonly ServiceState[]) {
    this.#cluster = cluster;
    this.services = services;
    this.#flows = new Map(services.map((s) => [s, cluster.sides.map((side) => new Flows(side))]));
  }

  /** Opens a connection every 20 ms during `work`, and compares how they fare. */
  async streaming(event: string, work: () => Promise<void>): Promise<void> {
    const { sides } = this.#cluster;
    const targets = this.steady.map(
      (s): FlowTarget => ({
        protocol: "tcp",
        ip: clusterIpOf(s),
        port: s.port,
        from: addressIn("pod", s.family, 100),
      }),
    );
    for (const { client } of sides)
      for (const target of targets)
        await client.call("startStream", target.ip, target, streamOptions);
    await work();
    const tallies = await Promise.all(
      sides.map(({ client }) =>
        Promise.all(targets.map(({ ip }) => client.call("stopStream", ip))),
      ),
    );
    const failuresOf = (i: number): string[] =>
      tallies[i]!.flatMap(Object.keys).filter((outcome) => !isBackend(outcome));
    for (const [i, side] of sides.entries()) {
      for (const tally of tallies[i]!)
        for (const [outcome, count] of Object.entries(tally))
          this.#count(`${side.name} stream: ${isBackend(outcome) ? "answered" : outcome}`, count);
      const extra = new Set(failuresOf(i)).difference(new Set(failuresOf(0)));
      const found = Array.from(extra, (ours) => ({ key: "stream", ours, upstream: "none" }));
      this.#report(side, event, tallies[i], found);
    }
  }

  /** @param eventOf describes what has happened to a Service */
  async compareFlows(eventOf: (service: ServiceState) => string): Promise<void> {
    await Promise.all(this.services.map((state) => this.#compareService(state, eventOf(state))));
  }

  async compareHealth(event: string): Promise<void> {
    const node = addressIn("outside", "IPv4", 1);
    const urls = new Map([
      ["/healthz", `http://${node}:10256/healthz`],
      ["/livez", `http://${node}:10256/livez`],
    ]);
    for (const s of this.services)
      if (s.isExternalLocal) {
        const address = joinHostPort(addressIn("outside", s.family, 1), healthPortOf(s));
        urls.set(`healthCheckNodePort ${s.id}`, `http://${address}/healthz`);
      }
    for (const [key, url] of urls)
      await this.#compareAnswers(this.#cluster.sides, event, key, async ({ client }) =>
        (await client.call("http", url)).status === 200 ? "passes" : "fails",
      );
  }

  /** The queries use sockets that stay open throughout. */
  async compareDns(event: string): Promise<void> {
    const names = [
      ...this.services.map((s) => `${nameOf(s)}.default.svc.cluster.local`),
      "missing.default.svc.cluster.local",
      "www.example.test",
      "after-1700.example.test",
    ];
    const queries = families.flatMap((family) =>
      names.map((name): FlowTarget => {
        const from = addressIn("pod", family, 100);
        return { protocol: "dns", ip: addressIn("pod", family, 1), port: 53, from, name };
      }),
    );
    await Promise.all(
      queries.map((query) =>
        this.#compareAnswers(this.#cluster.dnsSides, event, `DNS ${query.name}`, ({ client }) =>
          client.call("ask", JSON.stringify(query), query, ANSWER_TIMEOUT),
        ),
      ),
    );
  }

  /** Resolves when each DNS server gives the answer, or has had ample time for that. */
  async awaitDns(name: string, expected: RegExp): Promise<void> {
    const query = { protocol: "dns", ip: addressIn("pod", "IPv4", 1), port: 53, name } as const;
    await Promise.allSettled(
      this.#cluster.dnsSides.map(({ client }) =>
        eventually(async () => {
          const answer = await client.call("askOnce", query, 500);
          if (!expected.test(answer)) throw new Error(answer);
        }),
      ),
    );
  }

  async #compareAnswers(
    sides: readonly Side[],
    event: string,
    key: string,
    ask: (side: Side) => Promise<string>,
  ): Promise<void> {
    const [upstream, ...answers] = await Promise.all(sides.map(ask));
    for (const [i, ours] of answers.entries()) {
      this.#count(`${key.split(" ")[0]}: ${ours.replace(/^[\d.]+$/, "an address")}`);
      if (ours !== upstream)
        this.#report(sides[i + 1]!, event, key, [{ key, ours, upstream: upstream! }]);
    }
  }

  async #compareService(state: ServiceState, event: string): Promise<void> {
    const all = this.#flows.get(state)!;
    const [theirs, ...ours] = all as [Flows, ...Flows[]];
    const unexplained = (flows: Flows, upstream = theirs.observations): Mismatch[] =>
      mismatches(flows.observations, upstream).filter(
        (found) => !isAccepted(this.#pathOf(flows.side, event, found), found.ours),
      );
    await Promise.all(all.map((flows) => flows.ask(state)));
    // New flows differ by chance, which a larger sample settles.
    const isSuspect = ({ key, ours, upstream }: Mismatch): boolean =>
      key.startsWith("open") || (ours + upstream).includes("fails");
    if (ours.some((flows) => unexplained(flows).some(isSuspect)))
      await Promise.all(all.map((flows) => flows.askAgain()));
    const upstream = theirs.observations;
    for (const key of new Set(ours.flatMap((flows) => unexplained(flows)).map(({ key }) => key)))
      if (key.startsWith("new")) upstream.set(key, await theirs.sample(state, key));
    for (const flows of ours) {
      for (const [key, outcomes] of flows.observations)
        if (upstream.has(key) && key.startsWith("open"))
          for (const outcome of outcomes)
            this.#count(`${flows.side.name} ${key.split(/[ ,]/)[1]}: ${outcome}`);
      this.#report(flows.side, event, state, unexplained(flows, upstream));
    }
    await Promise.all(all.map((flows) => flows.advance(state)));
  }

  #count(what: string, by = 1): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + by);
  }

  #pathOf(side: Side, event: string, { key }: Mismatch): string {
    return `${side.name}, after ${event}: ${key.replace(/, on \w$| \d+$| s\d+\./, "")}`;
  }

  #report(side: Side, event: string, input: unknown, found: readonly Mismatch[]): void {
    const differences = found
      .map((each) => ({ ...each, path: this.#pathOf(side, event, each) }))
      .filter(({ path, ours }) => !isAccepted(path, ours))
      .map(
        ({ path, key, ours, upstream }): Difference => ({
          path,
          ours: `${key}: ${ours}`,
          upstream,
        }),
      );
    if (differences.length > 0) this.findings.add(side.name, input, differences);
  }
}
