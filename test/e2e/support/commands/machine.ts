// A test host that records what is done on it as lines of a shell script, which continues
// prelude.sh.
import { constants } from "node:os";
import { dirname, join } from "node:path";
import { readText } from "../../../../src/platform/files.ts";
import { shellQuote } from "../../../../src/platform/shell-word.ts";
import { executable } from "../../../../src/testing/executable.ts";
import type { Result } from "../cluster.ts";
import type { TestHost, TestNetwork } from "../hosts.ts";
import type { Calls, Kill } from "./agent.ts";

const program = process.env.KUBUN_PROGRAM ?? executable;

/**
 * The working directory of all commands. One that leaves out its cluster finds the unnamed one
 * there.
 */
export const PROJECT = "/var/lib/project";
const DISK_SIZE = "16g";

/**
 * Lists the processes of kubun's own: their command lines name a data directory, or are detached.
 */
const PROCESSES =
  "grep -lasE -e '-[-]data-dir=|-[-]detached-child' /proc/[0-9]*/cmdline | cut -d/ -f3";

/** Prints all that a cluster may leave behind. */
const TRACES = `ip -o link | cut -d: -f2; ip route; nft list tables; cat /proc/sys/net/ipv4/ip_forward
cut -d' ' -f5 /proc/self/mountinfo | grep -vx /run/netns; ${PROCESSES}
grep -lasE 'forward-port[s]|slirp4netn[s]|214748364[7]' /proc/[0-9]*/cmdline || true
find /sys/fs/cgroup -maxdepth 2 -name 'kubun*'
find /var/lib /run/kubun -type f -size +0 ! -name '*.backup*' 2>/dev/null || true
grep -hs -e kubun- -e kind- ~/.kube/config || true`;

export class Machine {
  readonly name: string;
  readonly address: string;
  /** A directory that all machines see, as $SHARED. */
  readonly shared: string;
  isOff = false;
  readonly #host: TestHost;
  readonly #network: TestNetwork;
  readonly #script: string[];
  #initialTraces: string[] = [];

  private constructor(network: TestNetwork, host: TestHost, script: string[]) {
    ({ name: this.name, address: this.address } = host);
    this.shared = dirname(host.dir);
    [this.#network, this.#host, this.#script] = [network, host, script];
  }

  static async boot(network: TestNetwork, name: string, script: string[]): Promise<Machine> {
    const host = await network.host(name);
    host.install([program]);
    const machine = new Machine(network, host, script);
    const command = host.inside([
      process.execPath,
      join(import.meta.dirname, "agent.ts"),
      machine.#socket,
    ]);
    const agent = Bun.spawn(command, {
      env: { ...process.env, KUBECONFIG: undefined, SHARED: machine.shared },
      stderr: "inherit",
    });
    await agent.stdout.getReader().read();
    script.push(`boot ${name} ${host.address} ${shellQuote(program)}`);
    await machine.ok(
      `mount -t tmpfs -o mode=755,size=${DISK_SIZE} tmpfs /var/lib; mkdir ${PROJECT}`,
      "/",
    );
    machine.#initialTraces = await machine.#traces();
    return machine;
  }

  /** Runs a command that changes something. */
  async run(line: string, cwd = PROJECT, kill?: Kill): Promise<Result> {
    const started = performance.now();
    const result = await this.#call("sh", line, cwd, kill);
    const seconds = ((performance.now() - started) / 1000).toFixed(2);
    this.record(kill && result.code > 128 ? `timeout -s KILL ${seconds} ${line}` : line, cwd);
    if (result.code !== 0)
      this.#script.push(
        `#   exit code ${result.code}: ${result.stderr.trim().replaceAll("\n", " ")}`,
      );
    if (result.code === 128 + constants.signals.SIGTERM)
      throw new Error(`${line} hangs on ${this.name}`);
    return result;
  }

  async ok(line: string, cwd = PROJECT): Promise<void> {
    const { code, stderr } = await this.run(line, cwd);
    if (code !== 0) throw new Error(`${line} failed on ${this.name}: ${stderr}`);
  }

  /** Runs a command that only reads, and is left out of the script. */
  look(line: string): Promise<Result> {
    return this.#call("sh", line, PROJECT);
  }

  request(...args: Parameters<Calls["request"]>): ReturnType<Calls["request"]> {
    return this.#call("request", ...args);
  }

  /** Adds the equivalent of what the test has done in another way. */
  record(line: string, cwd = PROJECT): void {
    this.#script.push(
      `on ${this.name} ${cwd} ${shellQuote(line.replaceAll(this.shared, "$SHARED"))}`,
    );
  }

  /** A path of this machine, as the test sees it. */
  path(path: string): string {
    return `/proc/${this.#host.pid}/root${path}`;
  }

  read(path: string): string | undefined {
    return readText(this.path(path));
  }

  async occupy(port: number): Promise<AsyncDisposable> {
    await this.#call("occupy", port);
    this.record(`busybox nc -ll -p ${port} -e true & echo $! >/run/listener`);
    return {
      [Symbol.asyncDispose]: async () => {
        await this.#call("occupy");
        this.record("kill $(cat /run/listener)");
      },
    };
  }

  /** @param free KiB that stay free */
  async fillDisk(free: number): Promise<AsyncDisposable> {
    const shrink =
      "mount -o remount,size=$(($(df --output=used /var/lib | tail -1) + 2048))k /var/lib";
    await this.ok(
      `${shrink}; cat /dev/zero >/var/lib/filler 2>/dev/null || truncate -s -${free}K /var/lib/filler`,
    );
    return {
      [Symbol.asyncDispose]: () =>
        this.ok(`rm /var/lib/filler; mount -o remount,size=${DISK_SIZE} /var/lib`),
    };
  }

  /** Disconnects it, and kills kubun's processes at once. */
  async switchOff(): Promise<void> {
    await this.#network.sh(`ip link set dev ${this.name} nomaster`);
    this.#script.push(`ip link set dev ${this.name} nomaster`);
    await this.ok(`for signal in STOP KILL; do kill -$signal $(${PROCESSES}) || true; done`);
    this.isOff = true;
  }

  async switchOn(): Promise<void> {
    if (!this.isOff) return;
    await this.#network.sh(`ip link set dev ${this.name} master subnet0`);
    this.#script.push(`ip link set dev ${this.name} master switch`);
    await this.ok("ip neighbour flush dev eth0");
    this.isOff = false;
  }

  /** How it differs from the machine that was booted. */
  async changes(): Promise<string[]> {
    return [...new Set(await this.#traces()).symmetricDifference(new Set(this.#initialTraces))];
  }

  async #traces(): Promise<string[]> {
    const { code, stdout, stderr } = await this.look(TRACES);
    if (code !== 0) throw new Error(stderr);
    return stdout.split("\n");
  }

  get #socket(): string {
    return join(this.#host.dir, "agent.sock");
  }

  async #call<K extends keyof Calls>(
    name: K,
    ...args: Parameters<Calls[K]>
  ): Promise<Awaited<ReturnType<Calls[K]>>> {
    const body = JSON.stringify([name, ...args]);
    const response = await fetch("http://agent/", {
      unix: this.#socket,
      method: "POST",
      body,
      keepalive: false,
      proxy: false,
    });
    return (await response.json()) as Awaited<ReturnType<Calls[K]>>;
  }
}
