// Invariants that must hold under every fault, checked from outside through /proc and network
// probes.
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import type * as core from "../../src/api/gen/core/v1.ts";
import type * as discovery from "../../src/api/gen/discovery/v1.ts";
import type { HttpTransport } from "../../src/client/http.ts";
import { run, type TestCluster } from "../e2e/support/cluster.ts";
import { MAX_SURGE, NAMESPACE, PORT, pods, WEB_REPLICAS } from "./workload.ts";

class Outages {
  /** The start of each current outage, in milliseconds. */
  readonly #since = new Map<string, number>();
  /** Seconds. */
  longest = 0;

  /** Records a probe's result, and returns the length of the current outage in seconds. */
  record(key: string, isFailing: boolean, now: number): number {
    if (!isFailing) this.#since.delete(key);
    else if (!this.#since.has(key)) this.#since.set(key, now);
    const seconds = (now - (this.#since.get(key) ?? now)) / 1000;
    this.longest = Math.max(this.longest, seconds);
    return seconds;
  }

  /** Call when probing was impossible, because an outage may have ended unobserved. */
  reset(): void {
    this.#since.clear();
  }
}

/** A process of one of our pods. */
interface PodProcess {
  pid: number;
  app: string;
  pod: string;
  uid: string;
  /** The network namespace. */
  network: string;
}

/**
 * Seconds for which a Service may be unreachable while a backend is reachable. A ready endpoint
 * depends only on the proxy. A pod may also wait for several controller failovers.
 */
const maxOutage = { endpoint: 20, pod: 60 };

const slices = {
  group: "discovery.k8s.io",
  version: "v1",
  resource: "endpointslices",
  namespace: NAMESPACE,
};

function podProcesses(): PodProcess[] {
  return readdirSync("/proc").flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const environment = readFileSync(`/proc/${name}/environ`, "utf8").split("\0");
      const [app, pod, uid] = ["APP", "POD", "POD_UID"].map((key) =>
        environment.find((e) => e.startsWith(`${key}=`))?.slice(key.length + 1),
      );
      if (!app || !pod || !uid) return [];
      return [{ pid: Number(name), app, pod, uid, network: readlinkSync(`/proc/${name}/ns/net`) }];
    } catch (error) {
      // The process exited, or belongs to another user.
      if (["ENOENT", "ESRCH", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? ""))
        return [];
      throw error;
    }
  });
}

/** Returns the IP addresses of a process's network namespace. */
function addressesOf(pid: number): string[] {
  try {
    const trie = readFileSync(`/proc/${pid}/net/fib_trie`, "utf8");
    return [...trie.matchAll(/\|-- (\S+)\n\s+\/32 host LOCAL/g)]
      .map(([, address]) => address!)
      .filter((a) => !a.startsWith("127."));
  } catch (error) {
    if (["ENOENT", "ESRCH", "EINVAL"].includes((error as NodeJS.ErrnoException).code ?? ""))
      return [];
    throw error;
  }
}

/** The keys that have several different values. */
function conflicts(pairs: Iterable<readonly [key: string, value: string]>): string[] {
  const values = new Map<string, Set<string>>();
  for (const [key, value] of pairs) values.set(key, (values.get(key) ?? new Set()).add(value));
  return [...values].flatMap(([key, set]) =>
    set.size > 1 ? [`${key}: ${[...set].join(", ")}`] : [],
  );
}

export class Invariants {
  readonly #api: HttpTransport;
  /** Command prefixes that enter each host's network namespace. */
  readonly #hosts: Record<string, string[]>;
  /** Outages of the Service while a backend was reachable. */
  readonly outages = new Outages();
  readonly #violations: string[] = [];
  /** Counts observations, to prove that the checks did not pass vacuously. */
  readonly seen = { samples: 0, reached: 0, refused: 0 };
  readonly #running: Promise<void>;
  #service = "";
  #stopped = false;

  constructor(cluster: TestCluster, api: HttpTransport) {
    this.#api = api;
    const namespaces = readdirSync("/run/netns").filter((name) =>
      name.startsWith(`kubun-${cluster.state.id}-node`),
    );
    this.#hosts = {
      machine: [],
      ...Object.fromEntries(
        namespaces.map((name) => [name, ["nsenter", `--net=/run/netns/${name}`, "--"]]),
      ),
    };
    this.#running = this.#run();
  }

  /** Throws if there has been a violation. */
  check(): void {
    if (this.#violations.length > 0) throw new Error(this.#violations.slice(0, 10).join("\n"));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
    this.check();
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      try {
        this.#checkProcesses();
        const { items } = await this.#api.list<core.Pod>(pods);
        this.#checkSurge(items);
        const backends = await this.#backends(items);
        await Promise.all([
          this.#checkPolicy(items),
          ...Object.keys(this.#hosts).map((host) => this.#checkService(host, backends)),
        ]);
      } catch (error) {
        this.outages.reset();
        // API errors are expected. Report only bugs in this test.
        if (error instanceof TypeError && !("code" in error))
          this.#violations.push(`${error.stack}`);
      }
      await Bun.sleep(1000);
    }
  }

  #reportViolation(what: string): void {
    this.#violations.push(`${new Date().toISOString()} ${what}`);
  }

  #checkProcesses(): void {
    const running = podProcesses();
    if (running.length > 0) this.seen.samples++;
    // A StatefulSet guarantees at most one pod per name.
    const named = running.filter((p) => ["single", "counter"].includes(p.app));
    for (const conflict of conflicts(named.map((p) => [p.pod, p.uid])))
      this.#reportViolation(`two pods of one name run: ${conflict}`);
    for (const conflict of conflicts(running.map((p) => [`${p.pod} ${p.uid}`, p.network])))
      this.#reportViolation(`a pod runs twice: ${conflict}`);
    const owners = new Map(running.map((p) => [p.network, p]));
    const addresses = [...owners].flatMap(([network, p]) =>
      addressesOf(p.pid).map((address) => [address, `${p.pod} (${network})`] as const),
    );
    for (const shared of conflicts(addresses))
      this.#reportViolation(`an address has several owners: ${shared}`);
  }

  #checkSurge(items: readonly core.Pod[]): void {
    const web = items.filter(
      (p) =>
        p.metadata?.labels?.app === "web" &&
        !p.metadata.deletionTimestamp &&
        p.status?.phase !== "Failed",
    );
    if (web.length > WEB_REPLICAS + MAX_SURGE)
      this.#reportViolation(
        `the Deployment has ${web.length} pods: ${web.map((p) => p.metadata!.name).join(", ")}`,
      );
  }

  /** Sends an HTTP request, and returns the responding app and pod. */
  async #probe(from: readonly string[], address: string): Promise<string | undefined> {
    const { code, stdout } = await run([
      ...from,
      "curl",
      "-sS",
      "--noproxy",
      "*",
      "--max-time",
      "2",
      `http://${address}/`,
    ]);
    return code === 0 ? stdout.trim() : undefined;
  }

  async #checkPolicy(items: readonly core.Pod[]): Promise<void> {
    const strangers = podProcesses().filter((p) => p.app === "stranger");
    const vaults = items.flatMap((p) =>
      p.metadata?.labels?.app === "vault" && p.status?.podIP ? [p.status.podIP] : [],
    );
    for (const { pid, pod } of strangers.slice(0, 2))
      for (const ip of vaults) {
        const response = await this.#probe(
          ["nsenter", `--target=${pid}`, "--net", "--"],
          `${ip}:${PORT}`,
        );
        this.seen.refused += response === undefined ? 1 : 0;
        // Another pod may have the address by now.
        if (response?.startsWith("vault "))
          this.#reportViolation(`${pod} reached ${response}, which a policy forbids`);
      }
  }

  /** Returns the Service's backend addresses. */
  async #backends(items: readonly core.Pod[]): Promise<Record<keyof typeof maxOutage, string[]>> {
    this.#service ||= (
      await this.#api.get<core.Service>({
        group: "",
        version: "v1",
        resource: "services",
        namespace: NAMESPACE,
        name: "web",
      })
    ).spec!.clusterIP!;
    const sliceList = await this.#api.list<discovery.EndpointSlice>(slices, {
      labelSelector: "kubernetes.io/service-name=web",
    });
    const web = items.filter(
      (p) => p.metadata?.labels?.app === "web" && !p.metadata.deletionTimestamp,
    );
    return {
      endpoint: sliceList.items.flatMap((slice) =>
        (slice.endpoints ?? []).flatMap((e) => (e.conditions?.ready ? e.addresses : [])),
      ),
      pod: web.flatMap((p) => p.status?.podIP ?? []),
    };
  }

  async #checkService(
    host: string,
    backends: Record<keyof typeof maxOutage, string[]>,
  ): Promise<void> {
    const from = this.#hosts[host]!;
    const responses = (
      await Promise.all([1, 2, 3].map(() => this.#probe(from, this.#service)))
    ).filter((a) => a !== undefined);
    this.seen.reached += responses.length;
    const probed =
      responses.length > 0 ? [] : [...new Set([...backends.endpoint, ...backends.pod])];
    const direct = await Promise.all(probed.map((ip) => this.#probe(from, `${ip}:${PORT}`)));
    const reached = probed.filter((_, i) => direct[i]?.startsWith("web "));
    for (const what of ["endpoint", "pod"] as const) {
      const ip = backends[what].find((address) => reached.includes(address));
      const seconds = this.outages.record(`${host} ${what}`, ip !== undefined, performance.now());
      if (seconds > maxOutage[what])
        this.#reportViolation(
          `${host} does not reach the Service for ${seconds.toFixed(0)} s, though it reaches its ${what} ${ip}`,
        );
    }
  }
}
