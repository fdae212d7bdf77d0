// Test helpers for flannel: hosts with one pod each, in network namespaces.
import { randomBytes } from "node:crypto";
import { parseNetwork } from "../api/rules/ip.ts";
import { IpRoute } from "../network/iproute.ts";
import { mustRun, run } from "../platform/process.ts";
import type {
  Backend,
  BackendConfig,
  ExternalInterface,
  Lease,
  SubnetRange,
} from "./model/types.ts";

/**
 * A host with the subnets 10.244.N.0/24 and fd44:N::/64, and one pod with the addresses 10.244.N.10
 * and fd44:N::10.
 */
export class TestHost {
  readonly n: number;
  readonly link: number;
  readonly #name: string;
  /** The path of the host's network namespace. */
  readonly netns: string;
  readonly podNetns: string;
  readonly address: string;
  readonly addressV6: string;
  readonly ip: IpRoute;

  constructor(network: string, n: number, link: number) {
    this.n = n;
    this.link = link;
    this.#name = `${network}-${n}`;
    this.netns = `/run/netns/${this.#name}`;
    this.podNetns = `/run/netns/${this.#name}p`;
    this.address = `10.9.${link}.${n}`;
    this.addressV6 = `fd09:${link}::${n}`;
    this.ip = new IpRoute([...this.prefix]);
  }
  get prefix(): string[] {
    return ["nsenter", `--net=${this.netns}`];
  }
  get subnets(): Pick<Required<Lease>, "ipv4" | "ipv6"> {
    return {
      ipv4: parseNetwork(`10.244.${this.n}.0/24`),
      ipv6: parseNetwork(`fd44:${this.n}::/64`),
    };
  }
  get external(): ExternalInterface {
    return { name: "eth0", index: 2, mtu: 1500, address: this.address, addressV6: this.addressV6 };
  }
  run(...command: string[]): Promise<string> {
    return mustRun([...this.prefix, ...command]);
  }
  runInPod(...command: string[]): Promise<string> {
    return mustRun(["nsenter", `--net=${this.podNetns}`, ...command]);
  }
  /** Whether this host's pod can ping the other host's pod. */
  async canPing(other: TestHost, family: 4 | 6 = 4, seconds = 1): Promise<boolean> {
    const to = family === 4 ? `10.244.${other.n}.10` : `fd44:${other.n}::10`;
    const ping = ["busybox", family === 4 ? "ping" : "ping6", "-c", "1", "-W", String(seconds), to];
    return (await run(["nsenter", `--net=${this.podNetns}`, ...ping])).code === 0;
  }

  /** Like `canPing`, for a single ping that must be answered: a late reply counts too. */
  getsReply(other: TestHost, family: 4 | 6 = 4): Promise<boolean> {
    return this.canPing(other, family, 30);
  }
}

export const range = (network: string, subnetLen: number): SubnetRange => ({
  network: parseNetwork(network),
  subnetLen,
  subnetMin: 0n,
  subnetMax: 0n,
});

/** A dual-stack network configuration that contains the subnets of every TestHost. */
export const dualStack = <B extends BackendConfig>(backend: B) => ({
  enableIPv4: true,
  enableIPv6: true,
  enableNFTables: true,
  ipv4: range("10.244.0.0/16", 24),
  ipv6: range("fd44::/16", 64),
  backend,
});

/** Connects the hosts' backends with static leases. */
export async function connect(
  hosts: readonly TestHost[],
  make: (host: TestHost) => Backend | Promise<Backend>,
) {
  const backends = await Promise.all(hosts.map(make));
  const leases = hosts.map(
    (h, i): Lease => ({ ...h.subnets, attributes: backends[i]!.attributes }),
  );
  await Promise.all(backends.map((b, i) => b.configure(leases[i]!)));
  return {
    leases,
    /** Returns each host's changes. */
    apply: () => Promise.all(backends.map((b, i) => b.syncPeers(leases.filter((_, j) => i !== j)))),
  };
}

/**
 * Hosts on the same link reach each other directly. A router, which has no routes to pods, connects
 * the links.
 */
export class TestNetwork implements AsyncDisposable {
  readonly hosts: readonly TestHost[];
  readonly #name = `kbfl-${randomBytes(3).toString("hex")}`;
  readonly #namespaces: string[] = [];

  private constructor(links: readonly number[]) {
    this.hosts = links.map((link, i) => new TestHost(this.#name, i + 1, link));
  }

  /** Maps each network to its setup, which may still be running after a test's timeout. */
  static readonly #instances = new Map<TestNetwork, Promise<void>>();

  /**
   * @param links each host's L2 segment: [0, 0, 1] puts two hosts on the same segment, and a third
   *   behind the router
   */
  static async make(links: readonly number[]): Promise<TestNetwork> {
    const network = new TestNetwork(links);
    const ready = network.#setUp(links);
    TestNetwork.#instances.set(network, ready);
    try {
      await ready;
    } catch (error) {
      await network[Symbol.asyncDispose]();
      throw error;
    }
    return network;
  }

  /** Removes all networks, including partly created ones. */
  static async disposeAll(): Promise<void> {
    for (const network of [...TestNetwork.#instances.keys()]) await network[Symbol.asyncDispose]();
  }

  /** The router's namespace. */
  get netns(): string {
    return `/run/netns/${this.#name}`;
  }

  /** Runs a program on the router. */
  run(...command: string[]): Promise<string> {
    return mustRun(["nsenter", `--net=${this.netns}`, ...command]);
  }

  /** Runs commands of `ip` on the router. */
  async runIpOnRouter(...commands: string[]): Promise<void> {
    await batch(this.#name, commands);
  }

  /** Removes a host's interface. */
  async unplug(host: TestHost): Promise<void> {
    await this.runIpOnRouter(`link delete h${host.n}`);
  }

  /** Creates a host's interface, always with the same addresses. */
  async plug({ n, link, address, addressV6 }: TestHost): Promise<void> {
    const host = `${this.#name}-${n}`;
    await this.runIpOnRouter(
      `link add h${n} type veth peer name eth0 address 02:00:00:00:01:0${n} netns ${host}`,
      `link set h${n} master br${link} up`,
    );
    await batch(host, [
      `address add ${address}/24 dev eth0`,
      `address add ${addressV6}/64 dev eth0 nodad`,
      "link set eth0 up",
      `route add default via 10.9.${link}.254`,
      `route add ::/0 via fd09:${link}::fe`,
    ]);
  }

  async #setUp(links: readonly number[]): Promise<void> {
    const router = this.#name;
    await this.#add(router);
    await enableForwarding(router);
    await batch(
      router,
      [...new Set(links)].flatMap((l) => [
        // An explicit MAC address does not change as ports are added and removed.
        `link add br${l} address 02:00:00:00:00:f${l} type bridge`,
        `address add 10.9.${l}.254/24 dev br${l}`,
        `address add fd09:${l}::fe/64 dev br${l} nodad`,
        `link set br${l} up`,
      ]),
    );
    for (const host of this.hosts) {
      const { n } = host;
      const [netns, pod] = [`${router}-${n}`, `${router}-${n}p`];
      await this.#add(netns);
      await this.#add(pod);
      await enableForwarding(netns);
      await this.plug(host);
      await batch(netns, [
        `link add cni0 type veth peer name eth0 netns ${pod}`,
        `address add 10.244.${n}.1/24 dev cni0`,
        `address add fd44:${n}::1/64 dev cni0 nodad`,
        "link set cni0 up",
      ]);
      await batch(pod, [
        `address add 10.244.${n}.10/24 dev eth0`,
        `address add fd44:${n}::10/64 dev eth0 nodad`,
        "link set eth0 up",
        `route add default via 10.244.${n}.1`,
        `route add ::/0 via fd44:${n}::1`,
      ]);
    }
  }

  async #add(netns: string): Promise<void> {
    await mustRun(["ip", "netns", "add", netns]);
    this.#namespaces.push(netns);
    await batch(netns, ["link set lo up"]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await TestNetwork.#instances.get(this)?.catch(() => {});
    TestNetwork.#instances.delete(this);
    for (const netns of this.#namespaces) await run(["ip", "netns", "delete", netns]);
  }
}

const batch = (netns: string, commands: readonly string[]) =>
  mustRun(["ip", "-n", netns, "-batch", "-"], { input: `${commands.join("\n")}\n` });

/**
 * Enables forwarding, and disables duplicate address detection so that addresses are usable at
 * once.
 */
const enableForwarding = (netns: string) => {
  const settings = {
    "ipv4/ip_forward": 1,
    "ipv6/conf/all/forwarding": 1,
    "ipv6/conf/all/accept_dad": 0,
    "ipv6/conf/default/accept_dad": 0,
  };
  const script = Object.entries(settings).map(
    ([key, value]) => `echo ${value} > /proc/sys/net/${key}`,
  );
  return mustRun(["ip", "netns", "exec", netns, "sh", "-ec", script.join("; ")]);
};
