// Hosts that share nothing but a network. Each has its own network, mount, UTS, PID and cgroup
// namespaces, host name, /run, /var/lib, /var/log and home directory. The network is a namespace
// too, which switches within a subnet and routes between subnets. All of it ends with the network,
// and that with this process. Needs root.
//
//   await using network = await TestNetwork.create();
//   const [one, two] = [await network.host("one"), await network.host("two")];
//   await one.sh("kubun up --detach");
//   await two.sh(`${(await one.sh("kubun token create")).trim()} --detach`);
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Sandbox } from "../../../scripts/tests/sandbox.ts";
import { cgroups } from "../../../src/platform/linux/cgroup.ts";
import { ok, program, type Result, type RunOptions, run } from "./cluster.ts";

type Holder = Bun.Subprocess<"pipe", "pipe", "inherit">;

/**
 * Starts a command that prints a line once it is set up, and then lasts until its standard input
 * ends.
 */
async function hold(command: string[]): Promise<Holder> {
  const child = Bun.spawn(command, { stdin: "pipe", stdout: "pipe", stderr: "inherit" });
  const { value } = await child.stdout.getReader().read();
  if (!value) throw new Error(`namespaces could not be created: exit code ${await child.exited}`);
  return child;
}

async function release(child: Holder): Promise<void> {
  await child.stdin.end();
  await child.exited;
}

/**
 * $1 is the host's name, $2 its directory. Sandbox has mounted /sys before there was this network
 * namespace.
 */
const HOST_INIT = `set -e
hostname "$1"
ip link set lo up
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/cgroup
mount --rbind /sys/fs/cgroup /run/cgroup
mount -t sysfs sysfs /sys
mount --rbind /run/cgroup /sys/fs/cgroup
umount -l /run/cgroup
rmdir /run/cgroup
mount --bind "$2/lib" /var/lib
mount --bind "$2/log" /var/log
echo up
exec cat`;

export interface HostOptions {
  /** Hosts of different subnets reach each other through a router. 0 to 9; 0 by default. */
  subnet?: number;
  /** The router masquerades the host's connections, and lets none in. */
  behindNat?: boolean;
  /** The last part of its addresses. By default, hosts count from 11. */
  number?: number;
}

export class TestHost implements AsyncDisposable {
  readonly name: string;
  /** Of eth0. */
  readonly address: string;
  readonly addressV6: string;
  /**
   * Holds `home` (also the working directory), `lib` (/var/lib), `log` and `bin`; the test sees the
   * same path.
   */
  readonly dir: string;
  /** The shell that is the host's PID 1, as the test sees it. */
  readonly pid: number;
  /** The process in the host's network namespace. */
  readonly networkPid: number;
  readonly #end: () => Promise<void>;

  constructor(
    names: Record<"name" | "address" | "addressV6" | "dir", string>,
    pids: [number, number],
    end: () => Promise<void>,
  ) {
    ({ name: this.name, address: this.address, addressV6: this.addressV6, dir: this.dir } = names);
    [this.pid, this.networkPid] = pids;
    this.#end = end;
    this.install(program);
  }

  get home(): string {
    return join(this.dir, "home");
  }

  /** Makes this command the host's `kubun`. */
  install(command: readonly string[]): void {
    writeFileSync(
      join(this.dir, "bin/kubun"),
      `#!/bin/sh\nexec ${command.map((word) => `'${word}'`).join(" ")} "$@"\n`,
      { mode: 0o755 },
    );
  }

  /** The command that runs this one on the host. */
  inside(command: readonly string[]): string[] {
    const namespaces = ["--mount", "--net", "--pid", "--uts", "--ipc"];
    const environment = [
      "--unset=KUBUN_HOME",
      `HOME=${this.home}`,
      `PATH=${this.dir}/bin:${process.env.PATH}`,
    ];
    // Entering a cgroup namespace does not move a process into its cgroups, and with v2's
    // nsdelegate it cannot move afterwards.
    const cgroup = cgroups().version === 2 ? "init" : "*";
    const enter = `for procs in /sys/fs/cgroup/${cgroup}/cgroup.procs; do echo 0 >"$procs"; done 2>/dev/null; exec nsenter --target=1 --cgroup -- "$@"`;
    return [
      "nsenter",
      `--target=${this.networkPid}`,
      ...namespaces,
      `--wdns=${this.home}`,
      "--",
      "env",
      ...environment,
      "sh",
      "-c",
      enter,
      "sh",
      ...command,
    ];
  }

  run(command: readonly string[], options: RunOptions = {}): Promise<Result> {
    return run(this.inside(command), options);
  }

  /** Runs a program that has to succeed; returns what it printed. */
  ok(command: readonly string[], options: RunOptions = {}): Promise<string> {
    return ok(this.inside(command), options);
  }

  /** Runs a shell command that has to succeed; returns what it printed. */
  sh(script: string, options: RunOptions = {}): Promise<string> {
    return this.ok(["sh", "-ec", script], { timeout: 180_000, ...options });
  }

  /** Kills all its processes, as a power cut does. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#end();
  }
}

const childOf = async (pid: number): Promise<number> =>
  Number(await Bun.file(`/proc/${pid}/task/${pid}/children`).text());

export class TestNetwork implements AsyncDisposable {
  readonly #router: Holder;
  readonly #dir = mkdtempSync(join(tmpdir(), "kubun-hosts-"));
  readonly #hosts: TestHost[] = [];
  readonly #subnets = new Map<number, Promise<unknown>>();
  #count = 0;

  private constructor(router: Holder) {
    this.#router = router;
  }

  static async create(): Promise<TestNetwork> {
    const setup =
      "echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding; echo up; exec cat";
    return new TestNetwork(await hold(["unshare", "--net", "sh", "-ec", setup]));
  }

  /** The file of the network's own namespace. */
  get netns(): string {
    return `/proc/${this.#router.pid}/ns/net`;
  }

  /**
   * Runs a shell command in the network's own namespace, where each host's link is named like the
   * host.
   */
  sh(script: string): Promise<string> {
    return ok(["nsenter", `--target=${this.#router.pid}`, "--net", "--", "sh", "-ec", script]);
  }

  /**
   * Boots a host at 198.19.SUBNET.N and 2001:db8:SUBNET::N, with default routes. Its name has at
   * most 15 characters, and keeps its disk.
   */
  async host(
    name: string,
    { subnet = 0, behindNat, number = 11 + this.#count++ }: HostOptions = {},
  ): Promise<TestHost> {
    const [v4, v6] = [`198.19.${subnet}.`, `2001:db8:${subnet + 1}::`];
    const dir = join(this.#dir, name);
    for (const part of ["home", "lib", "log", "bin"])
      mkdirSync(join(dir, part), { recursive: true });
    const sandbox = new Sandbox(1);
    const holder = await hold(
      sandbox.wrap(["unshare", "--net", "sh", "-c", HOST_INIT, "sh", name, dir], true),
    );
    const init = await childOf(holder.pid);
    const inner = await childOf(init);
    const host = new TestHost(
      { name, address: v4 + number, addressV6: v6 + number, dir },
      [init, inner],
      async () => {
        await release(holder);
        await sandbox[Symbol.asyncDispose]();
      },
    );
    this.#hosts.push(host);
    const bridge = `subnet${subnet}`;
    if (!this.#subnets.has(subnet))
      this.#subnets.set(
        subnet,
        this.sh(`ip link add ${bridge} address 02:00:00:00:00:0${subnet} type bridge; ip link set ${bridge} up
          ip addr add ${v4}1/24 dev ${bridge}; ip addr add ${v6}1/64 dev ${bridge} nodad`),
      );
    await this.#subnets.get(subnet);
    await this.sh(
      `ip link add name ${name} type veth peer name eth0 netns ${inner}; ip link set dev ${name} master ${bridge} up`,
    );
    await host.sh(`ip addr add ${host.address}/24 dev eth0; ip addr add ${host.addressV6}/64 dev eth0 nodad; ip link set eth0 up
      ip route add default via ${v4}1; ip route add ::/0 via ${v6}1
      echo 0 >/proc/sys/net/ipv4/ip_forward`);
    if (behindNat)
      await this.sh(`nft -f - <<EOF
        table ip nat-${name} {
          chain outgoing { type nat hook postrouting priority srcnat; ip saddr ${host.address} masquerade; }
          chain incoming { type filter hook forward priority filter; ip daddr ${host.address} ct state new drop; }
        }\nEOF`);
    return host;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#hosts.map((host) => host[Symbol.asyncDispose]()));
    await release(this.#router);
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
