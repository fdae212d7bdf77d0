// A lab of network namespaces, which run this speaker and other BGP implementations.

import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { mustRun, run } from "../../../platform/process.ts";
import { executable } from "../../../testing/executable.ts";
import { until as untilHolds } from "../../../testing/until.ts";

/** Waits for a condition. The timeout error includes the last value seen. */
export async function until<T>(
  what: string,
  poll: () => Promise<T>,
  matches: (found: T) => boolean,
): Promise<T> {
  let found!: T;
  const isMatch = async (): Promise<boolean> => {
    found = await poll();
    return matches(found);
  };
  await untilHolds(what, isMatch, { details: () => found });
  return found;
}

export interface Ping {
  /** Returns the number of replies so far. */
  replies(): Promise<number>;
  /** Whether any packet's TTL expired. */
  sawTtlExceeded(): Promise<boolean>;
  /** Stops pinging, and returns the number of lost packets. */
  stopAndCountLost(): Promise<number>;
}

export class Host {
  readonly n: number;
  readonly address: string;
  readonly addressV6: string;
  readonly netns: string;
  /** The directory for its files and sockets. */
  readonly dir: string;
  readonly #children = new Map<string, Bun.Subprocess>();

  constructor(lab: string, dir: string, n: number) {
    this.n = n;
    this.address = `10.9.0.${n}`;
    this.addressV6 = `fd09::${n}`;
    this.netns = `${lab}-${n}`;
    this.dir = join(dir, String(n));
    mkdirSync(this.dir, { mode: 0o755 });
  }

  run(...command: string[]): Promise<string> {
    return mustRun(["nsenter", `--net=/run/netns/${this.netns}`, ...command]);
  }

  write(name: string, text: string): string {
    const path = join(this.dir, name);
    // A running speaker reloads its file, and must not find it empty.
    writeFileSync(`${path}.new`, text);
    renameSync(`${path}.new`, path);
    return path;
  }

  /** Starts a program, which is killed when the lab is disposed. Its output goes to NAME.log. */
  spawn(name: string, command: string[], env: Record<string, string> = {}): Bun.Subprocess {
    // Both streams append to the log of any earlier run.
    const log = openSync(join(this.dir, `${name}.log`), "a");
    const child = Bun.spawn(["nsenter", `--net=/run/netns/${this.netns}`, ...command], {
      env: { ...process.env, ...env },
      stdout: log,
      stderr: log,
    });
    closeSync(log);
    this.#children.set(name, child);
    return child;
  }

  log(name: string): Promise<string> {
    return Bun.file(join(this.dir, `${name}.log`)).text();
  }

  /** Starts our speaker with resources as YAML. */
  kubun(resources: string, ...flags: string[]): Bun.Subprocess {
    const config = this.write("calico.yaml", resources);
    const socket = `--control-socket=${join(this.dir, "kubun.ctl")}`;
    return this.spawn("kubun", [
      executable,
      "calico",
      "bgp",
      `--node-name=n${this.n}`,
      `--config=${config}`,
      socket,
      ...flags,
    ]);
  }

  /** Runs a birdc command. */
  birdc(command: string, socket = "kubun.ctl"): Promise<string> {
    return run(["birdc", "-s", join(this.dir, socket), ...command.split(" ")]).then(
      ({ stdout }) => stdout,
    );
  }

  bird(config: string, ...flags: string[]): Bun.Subprocess {
    const path = this.write(
      "bird.conf",
      `log stderr all;\nrouter id ${this.address};\nprotocol device {}\n${config}`,
    );
    return this.spawn("bird", [
      "bird",
      "-f",
      "-c",
      path,
      "-s",
      join(this.dir, "bird.ctl"),
      "-P",
      join(this.dir, "bird.pid"),
      ...flags,
    ]);
  }

  /** Starts FRR's bgpd, without zebra, so no routes are installed in the kernel. */
  frr(config: string): Bun.Subprocess {
    const path = this.write("bgpd.conf", config);
    const files = ["-i", join(this.dir, "bgpd.pid"), "--vty_socket", this.dir, "-P", "0"];
    return this.spawn("frr", [
      "/usr/lib/frr/bgpd",
      "-S",
      "-Z",
      "-n",
      "-f",
      path,
      ...files,
      "--log",
      "stdout",
    ]);
  }

  /** Starts zebra, bfdd and bgpd, all of which FRR needs for BFD. */
  async frrWithBfd(config: string): Promise<void> {
    const [path, none] = [this.write("frr.conf", config), this.write("none.conf", "")];
    const zebra = join(this.dir, "zserv.api");
    // zebra must run as the frr user.
    await mustRun(["chown", "frr:frr", this.dir, path, none]);
    await mustRun(["chmod", "711", dirname(this.dir)]);
    for (const name of ["zebra", "bfdd", "bgpd"]) {
      const files = [
        "-i",
        join(this.dir, `${name}.pid`),
        "--vty_socket",
        this.dir,
        "-z",
        zebra,
        "-P",
        "0",
      ];
      const extraFlags = name === "bfdd" ? ["--bfdctl", join(this.dir, "bfdd.sock")] : [];
      this.spawn(name, [
        `/usr/lib/frr/${name}`,
        ...extraFlags,
        "-f",
        name === "bgpd" ? path : none,
        ...files,
        "--log",
        "stdout",
      ]);
      await until(
        `${name}'s socket`,
        async () => existsSync(name === "zebra" ? zebra : join(this.dir, `${name}.vty`)),
        Boolean,
      );
    }
  }

  /** Runs a command in FRR's shell. */
  vtysh(command: string): Promise<string> {
    return run(["vtysh", "--vty_socket", this.dir, "-c", command]).then(({ stdout }) => stdout);
  }

  gobgp(config: string): Bun.Subprocess {
    return this.spawn("gobgpd", ["gobgpd", "-f", this.write("gobgpd.toml", config)]);
  }

  /**
   * Pings an address 100 times a second until stopAndCountLost() is called. Resolves after the
   * first reply.
   */
  async ping(to: string, from = `10.${this.n}.0.1`): Promise<Ping> {
    const name = `ping ${this.#children.size}`;
    const ping = this.spawn(name, ["ping", "-i", "0.01", "-I", from, to]);
    const replies = async () =>
      Array.from((await this.log(name)).matchAll(/icmp_seq=(\d+) ttl/g), ([, n]) => Number(n));
    await until("an answer", replies, (found) => found.length > 0);
    return {
      replies: async () => (await replies()).length,
      sawTtlExceeded: async () => (await this.log(name)).includes("Time to live exceeded"),
      stopAndCountLost: async () => {
        // Wait for one more reply, to distinguish lost packets from pending ones.
        const before = (await replies()).length;
        await until("one more answer", replies, (found) => found.length > before);
        ping.kill("SIGINT");
        await ping.exited;
        const found = await replies();
        return found.at(-1)! - found[0]! + 1 - found.length;
      },
    };
  }

  /** Kills a program with SIGKILL to simulate a crash. */
  async kill(name: string): Promise<void> {
    const child = this.#children.get(name)!;
    child.kill("SIGKILL");
    await child.exited;
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#children.keys()].map((name) => this.kill(name)));
  }
}

/** A test network of hosts, each in its own network namespace, connected by one bridge. */
export class Lab implements AsyncDisposable {
  readonly hosts: readonly Host[];
  readonly #name = `kbgp-${randomBytes(3).toString("hex")}`;
  readonly #dir = mkdtempSync(join(tmpdir(), "kubun-bgp-"));

  private constructor(count: number) {
    this.hosts = Array.from({ length: count }, (_, i) => new Host(this.#name, this.#dir, i + 1));
  }

  static async make(count: number): Promise<Lab> {
    const lab = new Lab(count);
    try {
      await lab.#setUp();
    } catch (error) {
      await lab[Symbol.asyncDispose]();
      throw error;
    }
    return lab;
  }

  async #setUp(): Promise<void> {
    const batch = (namespace: string, ...commands: string[]) =>
      mustRun(["ip", "-n", namespace, "-batch", "-"], { input: `${commands.join("\n")}\n` });
    const namespaces = [this.#name, ...this.hosts.map((h) => h.netns)];
    for (const namespace of namespaces) await mustRun(["ip", "netns", "add", namespace]);
    const enableForwarding =
      "echo 1 > /proc/sys/net/ipv4/ip_forward; echo 1 > /proc/sys/net/ipv6/conf/all/forwarding";
    const disableDad =
      "for f in all default; do echo 0 > /proc/sys/net/ipv6/conf/$f/accept_dad; done";
    for (const namespace of namespaces)
      await mustRun([
        "ip",
        "netns",
        "exec",
        namespace,
        "sh",
        "-ec",
        `${enableForwarding}; ${disableDad}`,
      ]);
    await batch(this.#name, "link add br0 type bridge", "link set br0 up");
    for (const { n, netns, address, addressV6 } of this.hosts) {
      await batch(
        this.#name,
        `link add h${n} type veth peer name eth0 netns ${netns}`,
        `link set h${n} master br0 up`,
      );
      await batch(
        netns,
        ...[
          "link set lo up",
          `address add ${address}/24 dev eth0`,
          `address add ${addressV6}/64 dev eth0 nodad`,
          "link set eth0 up",
        ],
      );
    }
  }

  /** Runs `ip` commands in the bridge's namespace. Host N's port is hN. */
  async link(...commands: string[]): Promise<void> {
    await mustRun(["ip", "-n", this.#name, "-batch", "-"], { input: `${commands.join("\n")}\n` });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const host of this.hosts) await host.killAll();
    for (const namespace of [this.#name, ...this.hosts.map((h) => h.netns)])
      await run(["ip", "netns", "delete", namespace]);
    if (!process.env.KUBUN_KEEP) rmSync(this.#dir, { recursive: true, force: true });
  }
}

/** Returns a Node manifest. */
export const node = (
  host: Host,
  podCidrs: readonly string[],
  annotations: Readonly<Record<string, string>> = {},
  labels = {},
): string =>
  JSON.stringify({
    apiVersion: "v1",
    kind: "Node",
    metadata: {
      name: `n${host.n}`,
      labels,
      annotations: {
        "projectcalico.org/IPv4Address": `${host.address}/24`,
        "projectcalico.org/IPv6Address": `${host.addressV6}/64`,
        ...annotations,
      },
    },
    spec: { podCIDRs: podCidrs },
  });

/** Returns the manifest of a Calico resource. */
export const calico = (kind: string, name: string, spec: object): string =>
  JSON.stringify({ apiVersion: "projectcalico.org/v3", kind, metadata: { name }, spec });

export const documents = (...each: string[]): string => each.join("\n---\n");
