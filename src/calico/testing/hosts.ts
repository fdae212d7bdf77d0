// Hosts on one subnet, each with its own network, host name, /run, /var/lib and processes.
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "../../platform/process.ts";
import { executable } from "../../testing/executable.ts";

export const ETCD_ENDPOINTS = "http://192.0.2.1:2379";

/** The shell blocks of a page of the manual, from a heading on. */
export function recipe(page: string, heading = "# "): string[] {
  const text = readFileSync(join(import.meta.dir, "../../../docs", page), "utf8");
  return Array.from(
    text.slice(text.indexOf(heading)).matchAll(/^```sh\n(.*?)^```/gms),
    ([, block]) => block!,
  );
}

export class TestHost implements AsyncDisposable {
  readonly dir: string = mkdtempSync(join(tmpdir(), "kubun-calico-"));
  readonly name: string;
  /** The variables of all scripts. */
  env: Record<string, string> = { ETCD_ENDPOINTS };
  readonly #holder: Bun.Subprocess<"pipe", "pipe">;

  constructor(name: string) {
    this.name = name;
    symlinkSync(executable, join(this.dir, "kubun"));
    const init = `hostname ${name}; mount -t tmpfs run /run; mount -t tmpfs lib /var/lib; ip link set lo up; echo 0 > /proc/sys/net/ipv4/ip_forward; echo; cat; exit`;
    // All processes of the host end with the first, which ends with its input.
    this.#holder = Bun.spawn(
      ["unshare", "--net", "--uts", "--pid", "--fork", "--mount-proc", "sh", "-ec", init],
      { stdin: "pipe", stdout: "pipe" },
    );
  }

  async started(): Promise<void> {
    await this.#holder.stdout.getReader().read();
  }

  get pid(): number {
    return this.#holder.pid;
  }

  get log(): string {
    return readFileSync(join(this.dir, "log"), "utf8");
  }

  /** The command prefix that runs a program on the host. */
  get enter(): string[] {
    return [
      "nsenter",
      `--target=${this.pid}`,
      "--net",
      "--uts",
      "--mount",
      `--pid=/proc/${this.pid}/ns/pid_for_children`,
    ];
  }

  run(script: string, input?: string): ReturnType<typeof run> {
    const env = { PATH: `${this.dir}:${process.env.PATH}`, HOME: this.dir, ...this.env };
    return run([...this.enter, "sh", "-ec", `cd; ${script}`], { env, input, timeout: 100_000 });
  }

  /** Returns the output. Throws if the script fails. */
  async sh(script: string, input?: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(script, input);
    if (code !== 0) throw new Error(`${script}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Runs a script that leaves a process in the background, and returns its ID on the host. */
  async start(script: string): Promise<number> {
    const { code, stdout } = await this.run(`{ ${script}\n} >> log 2>&1; echo $!`);
    if (code !== 0) throw new Error(`${script}: ${this.log}`);
    return Number(stdout);
  }

  /** Kills a process that `start` has returned, and waits for its end. */
  async kill(pid: number): Promise<void> {
    await this.sh(`kill -KILL ${pid}; while kill -0 ${pid}; do sleep 0.05; done`);
  }

  /** @param netns a network namespace of the host, or "" for its own */
  async pings(netns: string, address: string): Promise<boolean> {
    return (
      (await this.run(`${netns && `ip netns exec ${netns}`} busybox ping -c 1 -W 1 ${address}`))
        .code === 0
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#holder.stdin.end();
    await this.#holder.exited;
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/** Starts host-1 to host-3, at 192.0.2.1 to 192.0.2.3. */
export async function startHosts(
  stack: AsyncDisposableStack,
): Promise<[TestHost, TestHost, TestHost]> {
  const [hub, ...hosts] = ["switch", "host-1", "host-2", "host-3"].map((name) =>
    stack.use(new TestHost(name)),
  );
  await Promise.all([hub!, ...hosts].map((host) => host.started()));
  await hub!.sh("ip link add lan up type bridge");
  for (const [i, host] of hosts.entries()) {
    await run([
      "ip",
      ...`link add port${i} netns ${hub!.pid} type veth peer name eth0 netns ${host.pid}`.split(
        " ",
      ),
    ]);
    await hub!.sh(`ip link set port${i} master lan up`);
    await host.sh(`ip address add 192.0.2.${i + 1}/24 dev eth0; ip link set eth0 up`);
  }
  return hosts as [TestHost, TestHost, TestHost];
}

/** The first address in a CNI result. */
export const addressIn = (result: string): string =>
  JSON.parse(result).ips[0].address.split("/")[0];

/** Starts upstream's Felix on the host's etcd, and returns its process ID. */
export const startUpstreamFelix = (
  host: TestHost,
  programs: string,
  nftablesMode: "Enabled" | "Disabled" = "Enabled",
): Promise<number> =>
  host.start(`FELIX_DATASTORETYPE=etcdv3 FELIX_ETCDENDPOINTS=$ETCD_ENDPOINTS FELIX_NFTABLESMODE=${nftablesMode} \\
    FELIX_USAGEREPORTINGENABLED=false FELIX_IPV6SUPPORT=false FELIX_LOGFILEPATH=none FELIX_LOGSEVERITYSYS=none \\
    FELIX_DebugSkipCTLBCleanup=true FELIX_XDPENABLED=false FELIX_IPTABLESBACKEND=nft ${programs}/calico-felix &`);
