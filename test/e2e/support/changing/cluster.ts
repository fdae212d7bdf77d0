// Three joined machines with a pod each, and the checks of what must hold on them.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../../../src/api/gen/core/v1.ts";
import { condition, isReady } from "../../../../src/api/rules/conditions.ts";
import { bytesOf, formatAddress, parseAddress } from "../../../../src/api/rules/ip.ts";
import { MACHINE_ADDRESS_ANNOTATION } from "../../../../src/api/rules/node-join.ts";
import { allocationsOf } from "../../../../src/calico/ipam/block.ts";
import type { IpamBlock } from "../../../../src/calico/ipam/model/resources.ts";
import { inNamespace } from "../../../../src/platform/linux/netns.ts";
import { connectPeer } from "../../../../src/platform/linux/tcp-peers.ts";
import { waitAtMost } from "../../../../src/platform/time/wait.ts";
import { eventually, type WaitOptions } from "../../../../src/testing/until.ts";
import { ok } from "../cluster.ts";
import { TestNetwork } from "../hosts.ts";
import { BOX } from "../images.ts";
import { Admin, buildBoxOn, webPod } from "../joined.ts";
import { Machine } from "./machine.ts";

const names = ["one", "two", "three"];
/** Only the pod `TRUSTED` may use the guarded port of the others. */
export const ports = { open: 8080, guarded: 8081, host: 8000 } as const;
const TRUSTED = "three";

export const serviceIp = (name: string): string => `10.96.1.${names.indexOf(name) + 1}`;

/** It serves its name. */
export function servingPod(name: string, node: string, hostPort?: number): object {
  const script = `mkdir /${name}; echo ${name} | busybox tee /${name}/index.html; httpd -h /${name} -p ${ports.guarded}; exec httpd -f -p ${ports.open} -h /${name}`;
  const container = {
    name: "box",
    image: BOX,
    imagePullPolicy: "Never",
    command: ["sh", "-c", script],
  };
  return webPod(name, node, {
    containers: [{ ...container, ports: [{ containerPort: ports.open, hostPort }] }],
  });
}

/** The pods of a Node that stays deleted for 40 s are deleted too, and need a controller. */
function statefulSet(name: string): object {
  const { metadata, spec } = servingPod(name, name, ports.host) as core.Pod;
  const selector = { matchLabels: metadata.labels };
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata,
    spec: { selector, template: { metadata, spec } },
  };
}

const workload: readonly object[] = [
  ...names.flatMap((name) => [
    statefulSet(name),
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name },
      spec: { clusterIP: serviceIp(name), selector: { app: name }, ports: [{ port: ports.open }] },
    },
  ]),
  {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name: "guard" },
    spec: {
      podSelector: {},
      ingress: [
        { ports: [{ port: ports.open }] },
        { from: [{ podSelector: { matchLabels: { app: TRUSTED } } }] },
      ],
    },
  },
];

/**
 * The page that a process gets from an address, or "nothing". It starts no process, because checks
 * repeat thousands of times.
 */
export async function fetchFrom(
  proc: string,
  ip: string,
  port: number,
  timeout = 2000,
): Promise<string> {
  const closed = Promise.withResolvers<void>();
  const chunks: Buffer[] = [];
  const close = (): void => closed.resolve();
  const handler = {
    open() {},
    data: (_: unknown, chunk: Uint8Array) => void chunks.push(Buffer.from(chunk)),
    close,
    error: close,
  };
  const target = { to: bytesOf(parseAddress(ip)!), port, signal: AbortSignal.timeout(timeout) };
  const socket = await inNamespace("net", `${proc}/ns/net`, () =>
    connectPeer(target, handler),
  ).catch(() => undefined);
  if (!socket) return "nothing";
  socket.write(Buffer.from("GET / HTTP/1.0\r\n\r\n"));
  await waitAtMost(closed.promise, 3000);
  socket.end();
  return Buffer.concat(chunks).toString().split("\r\n\r\n")[1]?.trim() ?? "an empty response";
}

export const podIpOf = (proc: string): string =>
  /(10\.[\d.]+)\n +\/32 host LOCAL/.exec(readFileSync(`${proc}/net/fib_trie`, "utf8"))![1]!;

export function must(what: string, found: unknown, expected: unknown): void {
  if (!Bun.deepEquals(found, expected))
    throw new Error(`${what}: ${JSON.stringify(found)} instead of ${JSON.stringify(expected)}`);
}

export interface Shape {
  /** Of `up`. */
  flags?: string;
  /** Of `token create`. */
  tokenFlags?: string;
  joinFlags?: string;
  /** Runs on the first machine once all have joined. */
  setup?: string;
}

export class ChangingCluster implements AsyncDisposable {
  readonly network: TestNetwork;
  readonly machines: readonly [Machine, Machine, Machine];

  private constructor(network: TestNetwork, machines: readonly Machine[]) {
    this.network = network;
    this.machines = machines as typeof this.machines;
  }

  static async create({
    flags = "",
    tokenFlags,
    joinFlags = "",
    setup = "",
  }: Shape = {}): Promise<ChangingCluster> {
    await using undo = new AsyncDisposableStack();
    const network = undo.use(await TestNetwork.create());
    const hosts = await Promise.all(names.map((name) => network.host(name)));
    const cluster = new ChangingCluster(
      network,
      hosts.map((host, i) => new Machine(network, host, i === 0)),
    );
    const { admin } = cluster;
    await admin.host.sh(`kubun up --name test --detach ${flags}`);
    const line = await admin.joinLine(tokenFlags);
    for (const host of hosts.slice(1)) await host.sh(`${line} ${joinFlags}`);
    await Promise.all([admin.host.sh(setup), ...hosts.map(buildBoxOn)]);
    await admin.apply(...workload);
    await cluster.healed({ productDelay: 80_000 });
    // No registry has the pods' image, so a power cut must not come before it is on disk.
    for (const machine of cluster.machines)
      await cluster.eventually(() =>
        must(`unsynced layers on ${machine.name}`, machine.unsyncedLayers, []),
      );
    undo.move();
    return cluster;
  }

  get admin(): Admin {
    return new Admin(this.machines[0].host);
  }

  /**
   * A request to the first machine's API server, at its current address. kubectl would take ten
   * times the CPU.
   */
  request(path: string, ...options: string[]): Promise<string> {
    const [{ dataDir, address, host }] = this.machines;
    const pki = join(dataDir, "pki");
    const tls = [
      "--cacert",
      `${pki}/ca.crt`,
      "--cert",
      `${pki}/admin.crt`,
      "--key",
      `${pki}/admin.key`,
    ];
    return ok([
      "nsenter",
      `--target=${host.networkPid}`,
      "--net",
      "curl",
      "-sS",
      "--fail-with-body",
      "--noproxy",
      "*",
      "-m",
      "10",
      ...tls,
      ...options,
      `https://${address}:6443${path}`,
    ]);
  }

  async list<T>(path: string): Promise<T[]> {
    return (JSON.parse(await this.request(path)) as { items: T[] }).items;
  }

  /** Repeats a check until it passes. The error has the ends of the machines' logs. */
  eventually<T>(check: () => Promise<T> | T, options?: WaitOptions): Promise<T> {
    return eventually(check, options).catch(({ message }: Error) => {
      const logs = this.machines.map(
        ({ name, log }) =>
          `${name}:\n${log
            .split("\n")
            .filter((line) => !/Failed (watch|list) of/.test(line))
            .slice(-40)
            .join("\n")}`,
      );
      throw new Error(`${message}\n${new Date().toISOString()}\n${logs.join("\n")}`);
    });
  }

  /** Resolves once everything holds at the same time. */
  healed(options?: WaitOptions): Promise<void> {
    return this.eventually(async () => {
      await this.checkTraffic();
      for (const machine of this.machines) {
        const { ready, problems = [] } = await machine.status();
        must(
          `status on ${machine.name}`,
          [ready, problems.filter(({ code }) => code !== "DiskNearlyFull")],
          [true, []],
        );
      }
      await this.#checkObjects();
      await this.#checkDnsAndLogs();
    }, options);
  }

  /** From every pod to every pod, Service and host port. Needs no API server. */
  async checkTraffic(machines: readonly Machine[] = this.machines): Promise<void> {
    const pods = machines.map((machine) => ({
      name: machine.name,
      hostIp: machine.address,
      proc: machine.processOf(machine.name),
    }));
    const probes = pods.flatMap((from) =>
      pods.flatMap((to) => [
        { from, ip: podIpOf(to.proc), port: ports.open, page: to.name },
        { from, ip: serviceIp(to.name), port: ports.open, page: to.name },
        { from, ip: to.hostIp, port: ports.host, page: to.name },
        {
          from,
          ip: podIpOf(to.proc),
          port: ports.guarded,
          page: from === to || from.name === TRUSTED ? to.name : "nothing",
        },
      ]),
    );
    const run = async ({ from, ip, port, page }: (typeof probes)[number]): Promise<void> =>
      must(
        `from pod ${from.name} to ${ip}:${port}`,
        await fetchFrom(from.proc, ip, port, page === "nothing" ? 500 : 1500),
        page,
      );
    for (const probe of probes.filter(({ page }) => page !== "nothing")) await run(probe);
    await Promise.all(probes.filter(({ page }) => page === "nothing").map(run));
  }

  async #checkDnsAndLogs(): Promise<void> {
    for (const machine of this.machines) {
      const { name } = machine;
      const lookup = [
        "busybox",
        "nslookup",
        "-type=a",
        "-timeout=2",
        `${name}.default.svc.cluster.local`,
        "10.96.0.10",
      ];
      const answer = await ok(["nsenter", `--net=${machine.processOf(name)}/ns/net`, ...lookup]);
      must(`DNS in pod ${name}`, answer.trim().split(" ").at(-1), serviceIp(name));
      must(
        `the log of pod ${name}`,
        await this.request(`/api/v1/namespaces/default/pods/${name}-0/log`),
        `${name}\n`,
      );
    }
  }

  async #checkObjects(): Promise<void> {
    const [nodes, pods] = await Promise.all([
      this.list<core.Node>("/api/v1/nodes"),
      this.list<core.Pod>("/api/v1/pods"),
    ]);
    for (const [i, machine] of this.machines.entries()) {
      const { name, address } = machine;
      const node = nodes.find(({ metadata }) => metadata.name === name)!;
      must(
        `whether node ${name} is healthy`,
        node && [isReady(node), condition(node, "NetworkUnavailable")?.status ?? "False"],
        [true, "False"],
      );
      must(
        `the address of machine ${name}`,
        node.metadata.annotations?.[MACHINE_ADDRESS_ANNOTATION]?.split(",")[0],
        address,
      );
      must(
        `the InternalIP of node ${name}`,
        node.status?.addresses?.[0]?.address,
        i === 0 ? "10.244.0.1" : address,
      );
      must(
        `the IP of pod ${name}`,
        pods.find(({ metadata }) => metadata.name === `${name}-0`)?.status?.podIP,
        podIpOf(machine.processOf(name)),
      );
    }
    must("distinct pod CIDRs", new Set(nodes.map(({ spec }) => spec.podCIDR)).size, nodes.length);
    const used = pods.map(({ status }) => status?.podIP).sort();
    must("distinct pod IPs", [...new Set(used)], used);
    must("allocated addresses", (await this.#allocated()).sort(), used);
  }

  async #allocated(): Promise<string[]> {
    if (this.machines[0].record.network?.name !== "calico")
      return this.machines.flatMap(({ dataDir }) =>
        readdirSync(join(dataDir, "node/cni/ipam/kubun")).filter((name) => parseAddress(name)),
      );
    const allocations = (
      await this.list<IpamBlock>("/apis/projectcalico.org/v3/ipamblocks")
    ).flatMap(({ spec }) => allocationsOf(spec));
    return allocations
      .filter(({ attribute }) => attribute.secondary?.pod)
      .map(({ address }) => formatAddress(address));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.network[Symbol.asyncDispose]();
  }
}
