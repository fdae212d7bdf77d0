// Test helpers for the proxy: objects, and a node in a network namespace.
import { randomBytes } from "node:crypto";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import { run } from "../platform/process.ts";
import { until } from "../testing/until.ts";

export function service(name: string, spec: Partial<coreV1.ServiceSpec>): coreV1.Service {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace: "default" },
    spec: { type: "ClusterIP", ...spec },
  } as coreV1.Service;
}

export interface Backend {
  ip: string;
  node?: string;
  ready?: boolean;
  serving?: boolean;
  terminating?: boolean;
}

export function slice(
  serviceName: string,
  backends: Backend[],
  ports: discoveryV1.EndpointPort[],
): discoveryV1.EndpointSlice {
  return {
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: {
      name: `${serviceName}-1`,
      namespace: "default",
      labels: { "kubernetes.io/service-name": serviceName },
    },
    addressType: backends[0]?.ip.includes(":") ? "IPv6" : "IPv4",
    endpoints: backends.map(({ ip, node = "n1", ...conditions }) => ({
      addresses: [ip],
      nodeName: node,
      conditions: { ready: true, ...conditions },
    })),
    ports,
  };
}

/** Runs a command, and throws with its output if it fails. */
export async function sh(...command: string[]): Promise<string> {
  const child = Bun.spawn(command, { stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [out, err, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  if (code !== 0) throw new Error(`${command.join(" ")}: ${err || out || `exit code ${code}`}`);
  return out;
}

/**
 * A node and its pods, each in a network namespace. The pods are 10.99.0.2, .3, … on the node's
 * bridge (10.99.0.1). The node is 10.98.0.1 on the link to `outside` (10.98.0.2). For IPv6, fd99::
 * replaces 10.99.0., and fd98:: replaces 10.98.0.
 */
export class TestNode implements AsyncDisposable {
  readonly name = `kbpx-${randomBytes(3).toString("hex")}`;
  readonly ip = "10.98.0.1";
  readonly podCidr = "10.99.0.0/24";
  readonly ipv6 = "fd98::1";
  readonly podCidrV6 = "fd99::/64";
  readonly #namespaces: string[] = [];
  readonly #children: Bun.Subprocess[] = [];

  static async make(pods: number): Promise<TestNode> {
    const node = new TestNode();
    try {
      await node.#setUp(pods);
    } catch (e) {
      await node[Symbol.asyncDispose]();
      throw e;
    }
    return node;
  }

  netns(pod: number | "node" | "outside"): string {
    return pod === "node" ? this.name : `${this.name}-${pod}`;
  }
  podIP(pod: number): string {
    return `10.99.0.${pod + 2}`;
  }
  podIPv6(pod: number): string {
    return `fd99::${pod + 2}`;
  }
  prefix(where: number | "node" | "outside"): string[] {
    return ["ip", "netns", "exec", this.netns(where)];
  }
  in(where: number | "node" | "outside", ...command: string[]): Promise<string> {
    return sh(...this.prefix(where), ...command);
  }

  /** Sets a kernel setting of the node. */
  sysctl(key: string, value: string): void {
    Bun.spawnSync([...this.prefix("node"), "sh", "-c", `echo ${value} > /proc/sys/${key}`]);
  }

  /** Answers on TCP (HTTP) and UDP with `name client-address`. */
  async serve(where: number | "node" | "outside", port: number, name: string): Promise<void> {
    const code = `
      const plain = (address) => address.replace("::ffff:", "");
      Bun.serve({ port: ${port}, hostname: "::", fetch: (r, s) => new Response("${name} " + plain(s.requestIP(r).address)) });
      await Bun.udpSocket({ port: ${port}, hostname: "::", socket: { data(s, d, p, a) { s.send("${name} " + plain(a), p, a); } } });`;
    await this.start(where, code);
  }

  /** Runs a server's code until the node is disposed of. Resolves when it has run to its end. */
  async start(where: number | "node" | "outside", code: string): Promise<Bun.Subprocess> {
    const command = [process.execPath, "-e", `${code}\nconsole.log("up");`];
    const child = Bun.spawn([...this.prefix(where), ...command], {
      stdout: "pipe",
      stderr: "inherit",
    });
    this.#children.push(child);
    await child.stdout.getReader().read();
    return child;
  }

  /** Returns the HTTP response "name client-address". Throws after `seconds`. */
  get(where: number | "node" | "outside", address: string, seconds = 20): Promise<string> {
    return this.in(where, "curl", "-sS", "--max-time", String(seconds), `http://${address}/`);
  }

  /**
   * Whether an HTTP request is answered, on a connection that opens within `seconds`. A policy that
   * takes effect during a request would leave it hanging, so such a request is repeated.
   */
  async reaches(
    where: number | "node" | "outside",
    address: string,
    seconds: number,
  ): Promise<boolean> {
    const limits = ["--connect-timeout", String(seconds), "--max-time", String(seconds + 3)];
    const curl = ["curl", "-s", ...limits, "-o", "/dev/null", "-w", "%{time_connect}"];
    const { code } = await until(`a request to ${address} that is not cut off`, async () => {
      const result = await run([...this.prefix(where), ...curl, `http://${address}/`]);
      const hasConnected = Number(result.stdout) > 0;
      return (result.code === 0 || !hasConnected) && result;
    });
    return code === 0;
  }

  /**
   * Sends a UDP datagram, and returns the reply "name client-address", or "no answer" after 20
   * seconds.
   */
  queryUdp(
    where: number | "node" | "outside",
    ip: string,
    port: number,
    options: { from?: number } = {},
  ): Promise<string> {
    const code = `
      const s = await Bun.udpSocket({ port: ${options.from ?? 0}, hostname: "${ip.includes(":") ? "::" : "0.0.0.0"}", socket: { data(_, d) { console.log(d.toString()); process.exit(0); } } });
      s.send("?", ${port}, "${ip}");
      setTimeout(() => { console.log("no answer"); process.exit(0); }, 20_000);`;
    return this.in(where, process.execPath, "-e", code).then((t) => t.trim());
  }

  async #setUp(pods: number): Promise<void> {
    const add = async (netns: string) => {
      await sh("ip", "netns", "add", netns);
      this.#namespaces.push(netns);
      // Neighbor discovery for a forwarded packet fails while the link-local address is tentative.
      const noDad = "for f in all default; do echo 0 >/proc/sys/net/ipv6/conf/$f/accept_dad; done";
      await sh("ip", "netns", "exec", netns, "sh", "-ec", `${noDad}; ip link set lo up`);
    };
    await add(this.netns("node"));
    await sh("ip", "-n", this.name, "link", "add", "cni0", "type", "bridge");
    await sh("ip", "-n", this.name, "addr", "add", "10.99.0.1/24", "dev", "cni0");
    await sh("ip", "-n", this.name, "addr", "add", "fd99::1/64", "dev", "cni0", "nodad");
    await sh("ip", "-n", this.name, "link", "set", "cni0", "up");
    for (let i = 0; i < pods; i++) {
      await add(this.netns(i));
      await this.#wire(
        this.netns(i),
        `p${i}`,
        [`${this.podIP(i)}/24`, `${this.podIPv6(i)}/64`],
        ["10.99.0.1", "fd99::1"],
        async () => {
          // As the bridge CNI plugin does with hairpinMode: a pod may reach itself through its
          // service.
          await sh("ip", "-n", this.name, "link", "set", `p${i}`, "master", "cni0");
          await sh(
            "ip",
            "-n",
            this.name,
            "link",
            "set",
            `p${i}`,
            "type",
            "bridge_slave",
            "hairpin",
            "on",
          );
        },
      );
    }
    await add(this.netns("outside"));
    await this.#wire(
      this.netns("outside"),
      "up0",
      ["10.98.0.2/24", "fd98::2/64"],
      [this.ip, this.ipv6],
      async () => {
        await sh("ip", "-n", this.name, "addr", "add", `${this.ip}/24`, "dev", "up0");
        await sh("ip", "-n", this.name, "addr", "add", `${this.ipv6}/64`, "dev", "up0", "nodad");
      },
    );
    await sh("ip", "-n", this.name, "route", "add", "default", "via", "10.98.0.2");
    await sh("ip", "-n", this.name, "route", "add", "default", "via", "fd98::2");
    this.sysctl("net/ipv4/ip_forward", "1");
    this.sysctl("net/ipv6/conf/all/forwarding", "1");
    this.sysctl("net/bridge/bridge-nf-call-iptables", "1");
    this.sysctl("net/bridge/bridge-nf-call-ip6tables", "1");
  }

  async #wire(
    netns: string,
    device: string,
    addresses: string[],
    gateways: string[],
    attach: () => Promise<void>,
  ): Promise<void> {
    await sh(
      "ip",
      "link",
      "add",
      device,
      "netns",
      this.name,
      "type",
      "veth",
      "peer",
      "name",
      "eth0",
      "netns",
      netns,
    );
    await attach();
    await sh("ip", "-n", this.name, "link", "set", device, "up");
    for (const address of addresses)
      await sh(
        "ip",
        "-n",
        netns,
        "addr",
        "add",
        address,
        "dev",
        "eth0",
        ...(address.includes(":") ? ["nodad"] : []),
      );
    await sh("ip", "-n", netns, "link", "set", "eth0", "up");
    for (const gateway of gateways)
      await sh("ip", "-n", netns, "route", "add", "default", "via", gateway);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const child of this.#children) child.kill("SIGKILL");
    await Promise.all(this.#children.map((c) => c.exited));
    for (const netns of this.#namespaces) Bun.spawnSync(["ip", "netns", "del", netns]);
  }
}
